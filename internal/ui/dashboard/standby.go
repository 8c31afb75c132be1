package dashboard

import (
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
)

// electionTime is how long a new instance waits for an election before it reports that there is no leader.
const electionTime = 30 * time.Second

// mirror keeps a standby's status current until ctx ends. The leader logs only changes and heartbeats, so the standby
// combines the leader's last logged cycle with its own observation, once per interval and after every new record.
// While there is no leader it shows its own observation alone.
func (h *Hub) mirror(ctx context.Context, e Engine) error {
	var due time.Time
	started, shown := time.Now(), ""
	for seen := 0; sleep(ctx, time.Second) == nil; {
		leader, _ := h.leader()
		electing := leader == "" && h.Last() == nil && time.Since(started) < electionTime
		if electing || leader == h.about.Instance || leader == shown && h.log.count() == seen && time.Now().Before(due) {
			continue
		}
		seen, due, shown = h.log.count(), time.Now().Add(h.about.Interval), leader
		cy := h.leaderless()
		if cy.Blind = nil; leader != "" {
			cy = lastCycle(h.log.all(), leader)
		}
		if cy == nil {
			continue
		}
		h.log.stands(cy)
		var err error
		if cy.Snapshot, err = e.Look(ctx); err != nil {
			cy.Blind = []plan.Reason{engine.NoLook.Because(plan.S("error", err.Error()))}
		}
		h.update(cy, true, leader)
		h.watchIncidents(cy, leader)
	}
	return ctx.Err()
}

// Survey is what a command has read of a cluster.
type Survey struct {
	Records []engine.Record // the decision log
	Unread  error           // why that is missing
	Orders  engine.State    // what follows from it, also where its records lack that
	Own     *engine.Cycle   // the command's dry run
	// Led says that a process holds the leader lock, or may hold it. The log does not tell that after a crash.
	Led       bool
	Shedding  bool               // Pulsar's built-in shedding is enabled
	Expected  int                // how many brokers there were lately
	Attribute func(*status.Load) // finds the culprits
}

// Once returns the hub that a standby would have, for a command.
func Once(a About, s Survey) *Hub {
	h := NewHub(a)
	for _, r := range s.Records {
		h.read(r)
	}
	if h.log.orders.Drains = s.Orders.Drains; !s.Led {
		h.log.leader = ""
	}
	cy, leader := s.Own, h.log.leading()
	if last := lastCycle(h.log.all(), leader); last != nil && cy.Snapshot != nil {
		last.Snapshot, last.Drains = withDelays(cy.Snapshot, last.Plan.Advice), cy.Drains
		cy = last
	}
	if h.log.stands(cy); cy.Pause != nil && cy.Pause.Until != 0 && cy.Pause.Until < time.Now().UnixMilli() {
		cy.Pause = nil // no leader has ended it
	}
	h.attribute, h.now.Expected, h.now.Unwatched = s.Attribute, s.Expected, !s.Led && !s.Shedding
	h.now.Instance = leader // the command has its load reports, so it waits for none
	h.update(cy, true, leader)
	if h.now.Instance = ""; leader != "" || s.Led && !s.Shedding {
		h.now.Mode = string(engine.Govern)
	}
	if s.Unread != nil {
		h.now.LogError = s.Unread.Error()
	}
	return h
}

// withDelays adds the delays that the leader has logged. A command measures for only two seconds, and can miss one.
func withDelays(snap *balance.Snapshot, advice []plan.LeftOut) *balance.Snapshot {
	out := *snap
	out.Brokers = slices.Clone(snap.Brokers)
	for _, a := range advice {
		i := snap.BrokerIndex(a.Broker)
		wait := slices.IndexFunc(a.Why.Numbers, func(n plan.Number) bool { return n.Name == "wait" })
		shared := a.Why.Code == delay.Shared.ID
		if i >= 0 && wait >= 0 && (shared || a.Why.Code == delay.Delayed.ID) && !snap.Brokers[i].Delay.Confirmed() {
			d := &out.Brokers[i].Delay
			d.State, d.Wait, d.Shared = balance.DelayWaiting, a.Why.Numbers[wait].Value, shared
			d.Cause = delay.HistoryOf(snap, i).Episode.Cause
		}
	}
	return &out
}

// lastCycle returns the last cycle that an instance logged, with its outcomes so far, or nil.
func lastCycle(records []engine.Record, instance string) *engine.Cycle {
	for _, t := range slices.Backward(logtext.Fold(records)) {
		if t.Kind == engine.KindPlan && t.Instance == instance {
			return t.AsCycle()
		}
	}
	return nil
}

// observedAt returns when the snapshot of a cycle was taken, in Unix ms. On a standby that is later than the cycle.
func observedAt(cy *engine.Cycle) int64 { return max(cy.At, cy.Snapshot.Now) }
