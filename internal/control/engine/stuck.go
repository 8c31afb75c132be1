package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/topics/event"
)

// A remedy treats a stuck topic in steps. First the topic alone is unloaded. If it stays stuck, or gets stuck again at
// once, its bundle moves. After that, only a restart of the broker helps. A topic that gets stuck again later starts
// from the first step, after a wait that doubles each time.

// Durations in ms.
const (
	// clientBackoff is the longest that Pulsar's clients wait to reconnect. An unload within it can strand Go consumers.
	clientBackoff = 60_000
	// remedyWait is the time between two steps, and remedyRetry that after a step which a check has skipped.
	remedyWait, remedyRetry = 90_000, 30_000
	// A symptom that begins within remedyProof of a remedy means that it has failed.
	remedyProof = 3 * 60_000
	// The wait before a topic that sticks again is unloaded again.
	firstRelapseWait, longestRelapseWait = 10 * 60_000, 6 * 3600_000
	// treatmentLife is how long a remedy is remembered.
	treatmentLife = 24 * 3600_000
	// freshFor is the maximum age of a stuck topic's last reading for a remedy to start.
	freshFor = 45_000
	// More than mostRemedies topics that are stuck, suspected or treated within crowdTime have a common cause.
	mostRemedies, crowdTime = 10, 15 * 60_000
)

// maxTreatments bounds State.Treatments.
const maxTreatments = 1000

// Treatment is what has been tried for a stuck topic. Times are Unix ms.
type Treatment struct {
	Bundle string `json:"bundle"`
	At     int64  `json:"at,omitempty"`    // when the last remedy ended
	Moved  bool   `json:"moved,omitempty"` // that was a move of its bundle
	Times  int    `json:"times,omitempty"` // how often it has been treated, not counting a move after a failed unload
	Retry  int64  `json:"retry,omitempty"` // a check has skipped a remedy, which is not planned again before this
}

// noteRemedy updates Treatments from an outcome at a time in Unix ms. A manual unload of a topic also counts as the
// first step.
func (s *State) noteRemedy(out *Outcome, at int64) {
	d := out.Decision
	topic := cmp.Or(d.Topic, d.Purpose().Topic)
	if topic == "" || out.Result == Unknown {
		return
	}
	all := map[string]Treatment{}
	maps.Copy(all, s.Treatments)
	life := int64(treatmentLife)
	if len(all) >= maxTreatments {
		life = crowdTime
	}
	maps.DeleteFunc(all, func(_ string, t Treatment) bool { return at-max(t.At, t.Retry) > life })
	t := all[topic]
	if t.Bundle = d.Bundle; out.Result == Skipped {
		t.Retry = at + remedyRetry
	} else {
		if t.Moved = d.Topic == ""; !d.Ordered() && (!t.Moved || at-t.At > firstRelapseWait) {
			t.Times++
		}
		t.At = at
	}
	all[topic], s.Treatments = t, all
}

// planRemedies adds the remedies that are due to a plan, and notes in its snapshot what happens next to each topic.
func (e *Engine) planRemedies(p *planning) {
	all := stuck.All(p.Snapshot)
	if len(all) == 0 || e.o.Mode != Govern || !e.o.TakeOver || e.o.Limits.NoRemedies || e.o.Manager == nil {
		return
	}
	next, crowd := map[string]string{}, e.crowded(p, all)
	for _, f := range all {
		switch {
		case !f.Unloadable():
		case crowd:
			next[f.Topic] = "too many topics are stuck for Ballast to unload them, so look for their common cause"
		default:
			next[f.Topic] = e.planRemedy(p, f)
		}
	}
	p.Snapshot = withNext(p.Snapshot, next)
}

// withNext returns the snapshot with what happens next to its stuck topics, which is given by topic.
func withNext(snap *balance.Snapshot, next map[string]string) *balance.Snapshot {
	if len(next) == 0 {
		return snap
	}
	out := *snap
	out.Brokers = slices.Clone(snap.Brokers)
	for i := range out.Brokers {
		if b := &out.Brokers[i]; b.Sweep != nil && len(b.Sweep.Stuck) > 0 {
			x := *b.Sweep
			x.Stuck, b.Sweep = slices.Clone(x.Stuck), &x
			for k := range x.Stuck {
				x.Stuck[k].Next = next[x.Stuck[k].Topic]
			}
		}
	}
	return &out
}

// crowded reports whether so many topics are stuck that they must have a common cause; see mostRemedies.
func (e *Engine) crowded(p *planning, all []stuck.Finding) bool {
	topics, suspects := map[string]bool{}, 0
	for _, f := range all {
		if f.Unloadable() {
			topics[f.Topic] = true
		}
	}
	for topic, t := range e.state.Treatments {
		if p.At-t.At < crowdTime && t.Times > 0 {
			topics[topic] = true
		}
	}
	for i := range p.Snapshot.Brokers {
		if x := p.Snapshot.Brokers[i].Sweep; x != nil {
			suspects += x.Suspects
		}
	}
	return len(topics)+suspects > mostRemedies
}

// planRemedy plans the next step for a topic if that is due, and returns a sentence that tells operators what happens
// next.
func (e *Engine) planRemedy(p *planning, f stuck.Finding) string {
	t := e.state.Treatments[f.Topic]
	failed, due, disturbed := t.At != 0 && f.Since <= t.At+remedyProof, t.At+remedyWait, e.state.Guard.Moved[f.Bundle]
	moves, moved := failed || f.Kind == loadstate.StuckLoading, failed && t.Moved // only a loaded topic can be unloaded
	for _, other := range e.state.Treatments {
		if other.Bundle == f.Bundle && (moves || other.Moved) {
			disturbed = max(disturbed, other.At)
			moved = moved || failed && other.Moved && other.At >= t.At
		}
	}
	if !failed && t.Times > 0 {
		due = t.At + min(int64(firstRelapseWait)<<min(t.Times-1, 10), longestRelapseWait)
	}
	sameBundle := func(d plan.Decision) bool { return d.Bundle == f.Bundle }
	queued := slices.ContainsFunc(e.state.Queue, func(t Task) bool { return sameBundle(t.Decision) })
	switch sweep := p.Snapshot.Brokers[p.Snapshot.BrokerIndex(f.Broker)].Sweep; {
	case p.Review != nil:
		return "its remedy has to wait for ballast approve or discard"
	case queued, e.state.underWay(f.Bundle), slices.ContainsFunc(p.Plan.Decisions, sameBundle):
		return "Ballast is working on it"
	case failed && p.At < due:
		return "Ballast is waiting to see whether the last remedy has helped"
	case moved:
		return f.Restart()
	case p.At < due:
		return "it has stuck before, so Ballast waits until " + clockTime(due) + " to treat it again"
	case p.At < max(disturbed+clientBackoff, t.Retry), p.looked.Yielded:
		return "Ballast will try a remedy shortly"
	// A topic that does not load is rarely read, but every list shows that it is still missing.
	case f.Kind == loadstate.StuckLoading && sweep.Gap != "", f.Kind != loadstate.StuckLoading && p.At-f.Seen > freshFor:
		return "Ballast cannot read it now, so " + f.Fix()
	}
	d, blocked := e.remedy(p, f, moves)
	switch why, harms := Consent(p.snap, d); {
	case blocked.IsZero():
	case len(harms) > 0:
		remedy := "its remedy"
		if failed {
			remedy = "unloading it did not help, and a move"
		}
		return fmt.Sprintf("%s would harm clients (%s); to accept that, run %s", remedy, why.Readable(),
			CommandFor(e.withConsent(p, d, harms), harms))
	case failed:
		return fmt.Sprintf("unloading it did not help, and a move is blocked (%s), so restart %s", blocked.Readable(),
			f.Broker)
	default:
		return fmt.Sprintf("its remedy is blocked (%s), so %s", blocked.Readable(), f.Fix())
	}
	p.Plan.Decisions = append(p.Plan.Decisions, d)
	if p.snap = withMoves(p.snap, []plan.Decision{d}); moves {
		return "Ballast is moving its bundle"
	}
	return "Ballast is unloading it"
}

// remedy returns the unload of a topic, or the move of its bundle.
func (e *Engine) remedy(p *planning, f stuck.Finding, moves bool) (d plan.Decision, blocked plan.Reason) {
	d = plan.Decision{Action: plan.Unload, Bundle: f.Bundle, Topic: f.Topic, Source: f.Broker, Topics: 1,
		Intent: plan.Intent{Kind: plan.Remedy, Topic: f.Topic},
		Why: outcome.Remedy.Because(plan.S("topic", f.Topic), plan.S("symptom", f.Symptom()),
			plan.N("time", p.At-f.Since))}
	switch {
	case p.snap.BundleIndex(f.Bundle) < 0:
		return d, guard.SourceChanged.Because(plan.S("source", f.Broker), plan.S("owner", "nobody"))
	case moves:
		return e.toLeastUtilized(p, d)
	}
	return d, e.blocks(p, d)
}

// withConsent returns a remedy as an operator could order it. A move has no destination if none can take the bundle.
func (e *Engine) withConsent(p *planning, d plan.Decision, harms []plan.Waiver) plan.Decision {
	if d.Topic != "" {
		return d
	}
	d.Intent = plan.Intent{Kind: plan.Manual, Waivers: harms}
	d, blocked := e.toLeastUtilized(p, d)
	if !blocked.IsZero() {
		d.Destination = ""
	}
	return d
}

// toLeastUtilized turns a decision into a move of its bundle to the least utilized broker that the guard allows,
// preferring one that clients are known to reach. That can overload the broker, which is better than leaving clients
// without service.
func (e *Engine) toLeastUtilized(p *planning, d plan.Decision) (_ plan.Decision, blocked plan.Reason) {
	bundle, m, untried := p.snap.BundleIndex(d.Bundle), loadmodel.Of(p.snap), e.state.untried(p.Snapshot)
	stats := p.snap.Bundles[bundle].Stats
	d.Action, d.Topic, d.Topics = plan.Transfer, "", stats.Topics
	d.Throughput, d.MsgRate = stats.MsgThroughputIn+stats.MsgThroughputOut, stats.MsgRateIn+stats.MsgRateOut
	rank := func(id string) []float64 {
		i := p.snap.BrokerIndex(id)
		return []float64{penalty(slices.Contains(untried, id)), m.UtilizationAt(i, m.AllTraffic(i).Plus(m.Bundle(bundle)))}
	}
	others := slices.DeleteFunc(p.snap.BrokerIDs(), func(id string) bool { return id == d.Source })
	slices.SortStableFunc(others, func(a, b string) int { return slices.Compare(rank(a), rank(b)) })
	blocked = policy.NoOtherBroker.Because(plan.S("broker", d.Source), plan.S("namespace", event.NamespaceOf(d.Bundle)))
	for _, d.Destination = range others {
		if blocked = e.blocks(p, d); blocked.IsZero() {
			break
		}
	}
	return d, blocked
}

// blocks returns why a decision cannot run now, or the zero reason. Any outage blocks it, because it never serves as
// the trial move.
func (e *Engine) blocks(p *planning, d plan.Decision) plan.Reason {
	if v := e.check(p.seen, []plan.Decision{d}, p.policies); len(v.Refused) > 0 {
		return v.Refused[0].Why
	}
	return e.local.Hold.Why
}

// maxStuck is how many stuck topics a cycle's advice and a checkpoint name.
const maxStuck = 50

// WithStuck returns the snapshot with the leader's sweeps, for a one-shot command that has received none itself.
func (s *State) WithStuck(snap *balance.Snapshot) *balance.Snapshot {
	if len(s.Sweeps) == 0 {
		return snap
	}
	out := *snap
	out.Brokers = slices.Clone(snap.Brokers)
	for i := range out.Brokers {
		b := &out.Brokers[i]
		if x, ok := s.Sweeps[b.ID]; ok && b.Sweep == nil && x.At > b.StartedAt {
			b.Sweep = &x
		}
	}
	return &out
}

// reportStuck adds the stuck topics to a plan's advice, and keeps them for the commands that read the log.
func (e *Engine) reportStuck(p *planning) {
	if e.local.Preview {
		p.Snapshot = e.state.WithStuck(p.Snapshot)
	}
	var sweeps map[string]loadstate.Sweep
	keep := func(broker string, topics ...loadstate.StuckTopic) {
		if sweeps == nil {
			sweeps = map[string]loadstate.Sweep{}
		}
		x := *p.Snapshot.Brokers[p.Snapshot.BrokerIndex(broker)].Sweep
		x.Stuck = append(sweeps[broker].Stuck, topics...)
		sweeps[broker] = x
	}
	all, gaps := stuck.All(p.Snapshot), stuck.Gaps(p.Snapshot)
	for _, f := range all[:min(len(all), maxStuck)] {
		f.Stats, f.InternalStats = "", "" // the incident has them
		keep(f.Broker, f.StuckTopic)
		p.Plan.Advice = append(p.Plan.Advice, plan.LeftOut{Bundle: f.Bundle, Broker: f.Broker, Why: f.Reason()})
	}
	for _, gap := range gaps[:min(len(gaps), maxStuck)] {
		keep(gap.Broker)
	}
	e.state.Sweeps = sweeps
}

// stuckStatus changes whenever the commands that read the log must learn something new about stuck topics.
func (s *State) stuckStatus() (codes []string) {
	for _, id := range slices.Sorted(maps.Keys(s.Sweeps)) {
		codes = append(codes, id)
		for _, t := range s.Sweeps[id].Stuck {
			codes = append(codes, fmt.Sprint(t.Topic, t.Kind, t.Next))
		}
	}
	return codes
}

// beginTopicUnloads begins the queued unloads of single topics. They move no load, so they wait for no other bundle's
// move, which takes minutes if one of its topics does not load.
func (e *Engine) beginTopicUnloads() {
	for _, t := range e.state.Queue {
		if t.Decision.Topic != "" && !e.state.underWay(t.Decision.Bundle) {
			e.start(t, false)
		}
	}
}
