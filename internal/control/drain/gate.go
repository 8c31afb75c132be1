package drain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/evidence"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/ownercheck"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/tableview/ownership"
	"github.com/ballast-lb/ballast/topics/event"
)

// Why the next broker may not be restarted yet.
var (
	GateFewBrokers = plan.Code{ID: "GATE_BROKERS_MISSING", Template: "{count} brokers are registered, {want} are expected"}
	GateOnlyOne    = plan.Code{ID: "GATE_LAST_BROKER",
		Template: "{count} brokers are registered, so none would serve during the restart"}
	GateSilent = plan.Code{ID: "GATE_BROKER_SILENT",
		Template: "the broker is registered but not responding: {error}"}
	GateNotReady  = plan.Code{ID: "GATE_BROKER_NOT_READY", Template: "the broker is not ready: {error}"}
	GateUnhealthy = plan.Code{ID: "GATE_BROKER_UNHEALTHY", Template: "the broker is unhealthy: {error}"}
	GateNotHeard  = plan.Code{ID: "GATE_BROKER_NOT_REPORTING", Template: "the broker has no load data: {why}"}
	GateUnclear   = plan.Code{ID: "GATE_FROZEN",
		Template: "the cluster's state is uncertain: {code}: {text}"}
	GateInFlight = plan.Code{ID: "GATE_IN_FLIGHT",
		Template: "{count} bundles are in flight, including {bundle} ({state})"}
	GateAnomaly = plan.Code{ID: "GATE_ANOMALY", Template: "{code}: {text}"}
	GateNoRoom  = plan.Code{ID: "GATE_NO_ROOM",
		Template: "the other brokers lack the headroom to replace {next}: {text}"}
	GateUnderstated = plan.Code{ID: "GATE_DEMAND_UNKNOWN",
		Template: "the broker was saturated when last measured, so its clients may need more headroom than there is"}
	GateNoLeader  = plan.Code{ID: "GATE_NO_LEADER", Template: "the load manager has no leader"}
	GateNotCaught = plan.Code{ID: "GATE_LOG_NOT_READ",
		Template: "the service unit state channel has not been fully read"}
	GateUnread = plan.Code{ID: "GATE_UNREADABLE", Template: "cannot read {what}: {error}"}
)

// Opening says whether the next broker may be restarted.
type Opening struct {
	Open    bool           `json:"open"`
	Brokers int            `json:"brokers"` // that are registered
	Want    int            `json:"want"`    // so many must be; 0 = that is not known
	Why     []plan.LeftOut `json:"why,omitempty"`

	// Unexplained says how much usage the headroom check assumed to move with the bundles, if that is enough to matter.
	Unexplained plan.Reason `json:"unexplained,omitzero"`
	// Unverified names a condition that could not be told either way, and does not close the gate.
	Unverified plan.Reason `json:"unverified,omitzero"`
}

// String is the answer and what it assumes; Why has the reasons.
func (o *Opening) String() string {
	text := o.answer()
	for _, caveat := range []plan.Reason{o.Unexplained, o.Unverified} {
		if !caveat.IsZero() {
			text += " Caution: " + caveat.Readable() + "."
		}
	}
	return text
}

func (o *Opening) answer() string {
	switch {
	case !o.Open:
		return "It is not safe to restart a broker now."
	case o.Want == 0:
		return fmt.Sprintf("It is safe to restart a broker: %d are registered, and no bundle is in flight. "+
			"The expected broker count is unknown; set it with --brokers.", o.Brokers)
	}
	return fmt.Sprintf("It is safe to restart a broker: all %d are registered, and no bundle is in flight.", o.Brokers)
}

// Lately is how long a broker that was there is wanted after it has gone.
const Lately = time.Hour

// Facts is what the gate judges.
type Facts struct {
	Snapshot *balance.Snapshot
	Silent   map[string]string // broker id -> why it did not answer
	NotReady map[string]string // broker id -> why it is not ready
	Missing  []string          // brokers of which no load was heard yet, and none can be read from their metrics
	// why nothing may be decided from the snapshot, besides what the fields above and CaughtUp say
	Frozen    []plan.Reason
	Unread    map[string]string // input of the gate -> why it could not be read
	Want      int               // brokers that must be registered; 0 = at least two
	Owners    *ownership.Snapshot
	CaughtUp  bool
	Anomalies []ownercheck.Anomaly
	Room      bool         // the others must have room for what the broker serves that is restarted
	Next      string       // that broker; "" = any
	Drained   []string     // brokers that will take none of its load
	Policies  *policy.View // where its bundles may go; nil = anywhere
}

// Gate is why the next broker may not be restarted now; nothing means that it may. A broker that is down is not in the
// registry: only Want can tell that one is missing.
func Gate(f Facts) []plan.LeftOut {
	var out []plan.LeftOut
	add := func(bundle, broker string, why plan.Reason) {
		out = append(out, plan.LeftOut{Bundle: bundle, Broker: broker, Why: why})
	}
	switch n := len(f.Snapshot.Brokers); {
	case f.Want > 0 && n < f.Want:
		add("", "", GateFewBrokers.Because(plan.N("count", n), plan.N("want", f.Want)))
	case n < 2:
		add("", "", GateOnlyOne.Because(plan.N("count", n)))
	}
	for _, list := range []struct {
		code plan.Code
		of   map[string]string
	}{{GateSilent, f.Silent}, {GateNotReady, f.NotReady}} {
		for _, id := range slices.Sorted(maps.Keys(list.of)) {
			add("", id, list.code.Because(plan.S("error", list.of[id])))
		}
	}
	out = append(out, f.unhealthy()...)
	out = append(out, f.delayed()...)
	out = append(out, f.leftStuck()...)
	for _, id := range f.Missing {
		add("", id, GateNotHeard.Because(plan.S("why",
			"it has not reported its load, and nothing can be read from its metrics")))
	}
	for i := range f.Snapshot.Brokers {
		b := &f.Snapshot.Brokers[i]
		if _, silent := f.Silent[b.ID]; !b.Stale.IsZero() && !silent && !slices.Contains(f.Missing, b.ID) {
			add("", b.ID, GateNotHeard.Because(plan.S("why", b.Stale.String())))
		}
	}
	for _, why := range f.Frozen {
		add("", "", GateUnclear.Because(plan.S("code", why.Code), plan.S("text", why.String())))
	}
	for _, what := range slices.Sorted(maps.Keys(f.Unread)) {
		add("", "", GateUnread.Because(plan.S("what", what), plan.S("error", f.Unread[what])))
	}
	if why := f.Snapshot.Policies.Definition().Unread[""]; f.Room && why != "" { // no bundle could be placed
		add("", "", GateUnread.Because(plan.S("what", "the policies"), plan.S("error", why)))
	}
	if f.Snapshot.Leader == "" {
		add("", "", GateNoLeader.Because())
	}
	if !f.CaughtUp {
		add("", "", GateNotCaught.Because())
	}
	if f.Owners != nil {
		for bundle, r := range f.Owners.InFlight() {
			add(bundle, "", GateInFlight.Because(plan.N("count", f.Owners.InFlightCount()), plan.S("bundle", bundle),
				plan.S("state", string(r.State()))))
			break
		}
	} else if moving := inFlight(f.Snapshot); len(moving) > 0 {
		add(moving[0], "", GateInFlight.Because(plan.N("count", len(moving)), plan.S("bundle", moving[0]),
			plan.S("state", string(event.Assigning))))
	}
	for _, a := range f.Anomalies {
		if a.Severity == ownercheck.Info {
			continue
		}
		add(a.Bundle, cmp.Or(a.Broker, a.Producer), GateAnomaly.Because(plan.S("code", a.Why.Code),
			plan.S("text", strings.TrimSpace(a.Why.String()))))
	}
	if f.Room && len(out) == 0 {
		for _, next := range f.candidates() {
			if out = f.NoRoom(next); len(out) > 0 {
				return out
			}
		}
		if out = f.Understated(); len(out) == 0 {
			return f.unproven()
		}
	}
	return out
}

// unproven lists the brokers that may be keeping clients waiting, for all that has been seen. The restart of a broker
// that is stalled or unhealthy is a remedy, and needs no such evidence.
func (f *Facts) unproven() []plan.LeftOut {
	if i := f.Snapshot.BrokerIndex(f.Next); i >= 0 {
		if next := &f.Snapshot.Brokers[i]; next.Delay.Stalled || !next.CurrentHealth().IsZero() {
			return nil
		}
	}
	out := evidence.Missing(f.Snapshot)
	for i := range f.Snapshot.Brokers {
		if b := &f.Snapshot.Brokers[i]; b.Delay.Unchecked && b.ID != f.Next {
			out = append(out, plan.LeftOut{Broker: b.ID, Why: GateUnread.Because(plan.S("what", "its queues"),
				plan.S("error", "they could not be checked in time"))})
		}
	}
	return out
}

// inFlight lists the bundles that are waiting for an owner, on a cluster without a service unit state channel.
func inFlight(snap *balance.Snapshot) (bundles []string) {
	for i := range snap.Bundles {
		if b := &snap.Bundles[i]; b.State == event.Assigning {
			bundles = append(bundles, b.Name)
		}
	}
	return bundles
}

// unhealthy returns the outage, or lists the unhealthy brokers unless one of them is to be restarted.
// Traffic does not disprove an outage: statistics lag, and topics that are loaded can outlast one.
func (f *Facts) unhealthy() (out []plan.LeftOut) {
	if why := placement.Outage(f.Snapshot); !why.IsZero() {
		return []plan.LeftOut{{Why: why}}
	}
	if next := f.Snapshot.BrokerIndex(f.Next); next >= 0 && !f.Snapshot.Brokers[next].CurrentHealth().IsZero() {
		return nil
	}
	for i := range f.Snapshot.Brokers {
		b := &f.Snapshot.Brokers[i]
		if h := b.CurrentHealth(); !h.IsZero() && f.Silent[b.ID]+f.NotReady[b.ID] == "" {
			out = append(out, plan.LeftOut{Broker: b.ID, Why: GateUnhealthy.Because(plan.S("error", h.String()))})
		}
	}
	return out
}

// delayed lists the brokers whose clients are waiting, except the one to be restarted if the cause is its own. If that
// one has stalled, its restart is the remedy, and does not wait for the others to catch up.
// A delay that lies in an application closes no gate, and neither does any if acting on delay is switched off.
func (f *Facts) delayed() (out []plan.LeftOut) {
	for i := range f.Snapshot.Brokers {
		b := &f.Snapshot.Brokers[i]
		switch relief := delay.ReliefOf(f.Snapshot, i); {
		case !b.Delay.Confirmed(), relief == loadstate.ReliefOff, relief == loadstate.ReliefFollows:
		case b.ID != f.Next || b.Delay.Shared:
			out = append(out, plan.LeftOut{Broker: b.ID, Why: delay.Reason(f.Snapshot, i)})
		case b.Delay.Stalled:
			return nil
		}
	}
	return out
}

// Understated lists the brokers whose clients may want more than the load model knows, unless their bundles have not
// moved and are not about to.
func (f *Facts) Understated() (out []plan.LeftOut) {
	scale := loadmodel.NewScale(f.Snapshot)
	for i, id := range f.Snapshot.BrokerIDs() {
		if scale.Understated(i) && (f.Next == "" || f.Next == id || scale.State[i] == loadstate.Settling) {
			out = append(out, plan.LeftOut{Broker: id, Why: GateUnderstated.Because()})
		}
	}
	return out
}

// Caveat returns the assumption behind an answer that depends on headroom. why is the result of Gate.
func (f *Facts) Caveat(why []plan.LeftOut) plan.Reason {
	if !f.Room || len(why) > 0 && why[0].Why.Code != GateNoRoom.ID {
		return plan.Reason{}
	}
	return loadmodel.Of(f.Snapshot).Caveat(strings.Fields(f.Next)...)
}

// Unverified returns the check of the service unit state channel that could not tell, if there is one.
func (f *Facts) Unverified() plan.Reason {
	for _, a := range f.Anomalies {
		if a.Severity == ownercheck.Info {
			return a.Why
		}
	}
	return plan.Reason{}
}

// NoRoom says why the other brokers cannot replace one.
func (f *Facts) NoRoom(next string) (out []plan.LeftOut) {
	in := Input{Snapshot: f.Snapshot, Policies: f.Policies, Broker: next, With: f.Drained}
	p := Of(in)
	why := p.Hot
	nowhere := slices.IndexFunc(p.Stay, func(l plan.LeftOut) bool { return l.Why.Code == Nowhere.ID })
	// A bundle that policies alone tie to one broker does not close the gate: it would never open.
	if in.With = nil; nowhere >= 0 && len(p.Stay) > len(Of(in).Stay) {
		why = p.Stay[nowhere : nowhere+1]
	}
	for _, l := range why[:min(len(why), 3)] {
		l.Why = GateNoRoom.Because(plan.S("next", next), plan.S("text", l.Why.String()))
		out = append(out, l)
	}
	return out
}

// candidates are the next broker or, without one, those that are hardest to replace: in each isolation pool the
// busiest, the largest, and the owner of the busiest bundle.
func (f *Facts) candidates() (ids []string) {
	if f.Next != "" {
		return []string{f.Next}
	}
	m, pools := loadmodel.Of(f.Snapshot).Upper().Exclude(f.Drained...), map[int][]int{}
	for i := range f.Snapshot.Brokers {
		if pool := m.Pool(i); pool >= 0 {
			pools[pool] = append(pools[pool], i)
		}
	}
	busier := func(a, b int) int { // measured on one broker, so that sizes cancel out
		return cmp.Compare(m.LoadAt(0, m.Traffic(a)), m.LoadAt(0, m.Traffic(b)))
	}
	larger := func(a, b int) int { return cmp.Or(cmp.Compare(m.Size(a), m.Size(b)), busier(a, b)) }
	heaviest := make([]float64, len(f.Snapshot.Brokers))
	for i := range f.Snapshot.Bundles {
		if owner := m.Owner(i); owner >= 0 {
			heaviest[owner] = max(heaviest[owner], m.LoadAt(0, m.Bundle(i)))
		}
	}
	lumpier := func(a, b int) int { return cmp.Compare(heaviest[a], heaviest[b]) }
	for _, pool := range slices.Sorted(maps.Keys(pools)) {
		for _, harder := range []func(a, b int) int{busier, larger, lumpier} {
			if id := f.Snapshot.Brokers[slices.MaxFunc(pools[pool], harder)].ID; !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
