package leader_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/balance/strategies"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
)

// chaos does something to a process now and then, where it calls the outside.
func (t *town) chaos(p *proc) {
	if t.rnd.IntN(120) > 0 {
		return
	}
	switch t.rnd.IntN(6) {
	case 0: // it is killed here; another one is started later
		t.after(0, p.kill)
		t.after(time.Second+t.some(20*time.Second), func() { t.start() })
	case 1, 2: // it is frozen here
		p.frozen = true
		p.keepAlive(func() bool { return p.frozen })
		t.after(t.some(70*time.Second), func() { p.frozen = false })
	case 3: // it is cut off from Pulsar
		p.cutLog = true
		p.keepAlive(func() bool { return p.cutLog })
		t.after(t.some(70*time.Second), func() { p.cutLog = false })
	case 4: // it is cut off from admin REST
		p.cutAdmin = true
		t.after(t.some(50*time.Second), func() { p.cutAdmin = false })
	case 5: // the lock's topic moves to another broker, and whoever comes first has it
		if t.holder != nil {
			t.holder.drop()
		}
	}
}

// heal ends all faults.
func (t *town) heal() {
	t.fault = nil
	for _, p := range t.procs {
		p.cutLog, p.cutAdmin = false, false
		if p.frozen {
			p.frozen = false
		}
	}
}

func (t *town) stop() {
	for _, p := range t.procs {
		p.kill()
	}
}

// dieAt kills the process that comes to a point as the nth; points counts them.
func (t *town) dieAt(nth int, points *int) {
	t.fault = func(p *proc) {
		if *points++; *points == nth {
			t.after(0, p.kill)
		}
	}
}

// step lets a moment pass; a newest process that is gone is followed by another one.
func (t *town) step() {
	t.run(250 * time.Millisecond)
	if t.procs[len(t.procs)-1].gone {
		t.start()
	}
}

// Leaders are killed, frozen and cut off at random points of many runs; then all is well for a while. No action is done
// twice beyond the one late request of a leader that has lost the lock, which is on
// record; no decision is lost; plans go on.
func TestLeadersComeAndGo(t *testing.T) {
	n := uint64(60)
	if os.Getenv("BALLAST_FULL") != "" {
		n = 10_000
	}
	var seeds []uint64
	for seed := range n {
		seeds = append(seeds, seed)
	}
	if !slices.Contains(seeds, 3032) {
		seeds = append(seeds, 3032) // a leader was frozen between taking the lock and reading back what the log says
	}
	var sum tally
	for _, seed := range seeds {
		w := newTown(seed, 12)
		w.fault = w.chaos
		if seed%2 == 0 {
			w.heartbeat = everyCycle
		}
		for range 3 {
			w.start()
		}
		w.run(90 * time.Second)
		w.heal()
		calm := w.now
		w.run(150 * time.Second)
		faults := w.check(calm.UnixMilli(), &sum)
		w.stop()
		for _, p := range w.procs {
			if p.err == nil {
				faults = append(faults, fmt.Sprintf("%s ended without an error", p.name))
			}
		}
		if len(faults) > 0 {
			t.Errorf("seed %d: %s\n%s", seed, strings.Join(faults, "\n"), w.dump())
			return
		}
	}
	t.Attr("runs", fmt.Sprint(len(seeds)))
	t.Attr("what_happened_in_them", fmt.Sprintf("%+v", sum))
	t.Logf("%d runs: %+v", len(seeds), sum)
	if sum.Late == 0 || sum.Unknown == 0 || sum.Inherited == 0 || sum.Stray == 0 {
		t.Errorf("the runs did not come to everything that they are for: %+v", sum)
	}
}

// tally counts what many runs came to.
type tally struct{ Leaders, Plans, Requests, Late, Unknown, Inherited, Stray int }

// check finds what must not be.
func (t *town) check(calm int64, sum *tally) (faults []string) {
	bad := func(format string, args ...any) { faults = append(faults, fmt.Sprintf(format, args...)) }
	type mark struct {
		instance string
		at       int64
		place    int
	}
	type action struct {
		cycle  int64
		bundle string
	}
	leads := map[int64]mark{}
	intents := map[string]struct {
		engine.Record
		place int
		late  bool
	}{}
	wanted, ended := map[action]bool{}, map[action]bool{}
	epoch, toys, plans, end := int64(0), 0, 0, t.now.UnixMilli()
	for i, e := range t.records() {
		late := e.Epoch < epoch
		epoch = max(epoch, e.Epoch)
		if late {
			sum.Stray++
		}
		switch e.Kind {
		case engine.KindLeader:
			if e.Leader.What != engine.Leads {
				continue
			}
			sum.Leaders++
			if before, twice := leads[e.Epoch]; twice && e.Leader.Memory == "" {
				bad("epoch %d has two leaders, %s and %s", e.Epoch, before.instance, e.Instance)
			}
			leads[e.Epoch] = mark{e.Instance, e.At, i}
		case engine.KindPlan:
			if late {
				continue
			}
			sum.Plans++
			if e.At > calm {
				plans++
			}
			var n int
			if _, err := fmt.Sscanf(e.Plan.Strategy, "toy %d", &n); err == nil && e.State != nil {
				if n <= toys || t.heartbeat == everyCycle && n != toys+1 {
					bad("record %d plans as %q, after %d plans before it: a state was lost", i, e.Plan.Strategy, toys)
				}
				toys = n
			}
			if e.Verdict != nil && e.At < end-20_000 {
				for _, d := range e.Verdict.Run {
					wanted[action{e.Cycle, d.Bundle}] = true
				}
			}
		case engine.KindIntent:
			intents[e.key] = struct {
				engine.Record
				place int
				late  bool
			}{e.Record, i, late}
		case engine.KindOutcome:
			if e.Outcome.Result == engine.Unknown {
				sum.Unknown++
				continue
			}
			if e.Outcome.Inherited {
				sum.Inherited++
			}
			ended[action{e.Cycle, e.Outcome.Decision.Bundle}] = true
		}
	}
	if plans < 5 {
		bad("%d plans in the calm time: nobody goes on", plans)
	}
	for w := range wanted {
		if !ended[w] {
			bad("the decision of cycle %d about %s has no outcome", w.cycle, short(w.bundle))
		}
	}
	late, effects := map[string]int{}, map[action]int{}
	for _, r := range t.requests {
		sum.Requests++
		key, intent := "", engine.Record{}
		for k, in := range intents {
			if in.Instance == r.by && in.Decision.Bundle == r.bundle && in.Decision.Destination == r.to && !in.late &&
				in.place < r.entries && in.At > intent.At {
				key, intent = k, in.Record
			}
		}
		if key == "" {
			bad("%s asked for %s to %s without an intent on record", r.by, short(r.bundle), r.to)
			continue
		}
		isLate := false
		for n, m := range leads {
			if n <= intent.Epoch || r.arrives.UnixMilli() < m.at {
				continue
			}
			isLate = true
			if after := r.sent.UnixMilli() - m.at; after > intent.Limit {
				bad("%s of epoch %d asked for %s %d ms after epoch %d began, its lease is %d ms", r.by, intent.Epoch,
					short(r.bundle), after, n, intent.Limit)
			}
		}
		if !r.effect {
			continue
		}
		if isLate {
			sum.Late++
			if late[fmt.Sprint(r.by, intent.Epoch)]++; late[fmt.Sprint(r.by, intent.Epoch)] > 1 {
				bad("%s of epoch %d had a second late effect: %s to %s", r.by, intent.Epoch, short(r.bundle), r.to)
			}
			continue
		}
		if effects[action{intent.Cycle, r.bundle}]++; effects[action{intent.Cycle, r.bundle}] > 1 {
			bad("cycle %d moved %s twice", intent.Cycle, short(r.bundle))
		}
	}
	return faults
}

// dump is the decision log and the requests of a run, for whoever has to find a fault.
func (t *town) dump() string {
	var s strings.Builder
	for i, e := range t.records() {
		fmt.Fprintf(&s, "%d %d %s epoch %d cycle %d %s", i, e.At-town0, e.Instance, e.Epoch, e.Cycle, e.Kind)
		switch {
		case e.Leader != nil:
			fmt.Fprintf(&s, " %s %s", e.Leader.What, e.Leader.Why)
		case e.Plan != nil:
			fmt.Fprintf(&s, " %s %s", e.Plan.Strategy, e.Plan.Outcome)
			if e.Verdict != nil {
				for _, d := range e.Verdict.Run {
					fmt.Fprintf(&s, " %s>%s", short(d.Bundle), d.Destination)
				}
			}
		case e.Decision != nil:
			fmt.Fprintf(&s, " %s>%s", short(e.Decision.Bundle), e.Decision.Destination)
		case e.Outcome != nil:
			fmt.Fprintf(&s, " %s>%s %s %s of %s", short(e.Outcome.Decision.Bundle), e.Outcome.Decision.Destination,
				e.Outcome.Result, e.Outcome.Why, e.Of)
		}
		s.WriteByte('\n')
	}
	for _, r := range t.requests {
		fmt.Fprintf(&s, "request %d>%d by %s: %s %s>%s effect %v\n", r.sent.UnixMilli()-town0, r.arrives.UnixMilli()-town0,
			r.by, short(r.bundle), r.from, r.to, r.effect)
	}
	return s.String()
}

// told is what a run planned and what came of it, cycle by cycle: the last word on every decision.
func (t *town) told() []string {
	var out []string
	type action struct {
		cycle  int64
		bundle string
	}
	last, order := map[action]string{}, []action(nil)
	for _, e := range t.records() {
		switch e.Kind {
		case engine.KindPlan:
			text := fmt.Sprintf("cycle %d: %s %s", e.Cycle, e.Plan.Strategy, e.Plan.Outcome.Code)
			for _, d := range e.Plan.Decisions {
				text += fmt.Sprintf(" %s>%s", short(d.Bundle), d.Destination)
			}
			out = append(out, text)
		case engine.KindOutcome:
			k := action{e.Cycle, e.Outcome.Decision.Bundle}
			if _, known := last[k]; !known {
				order = append(order, k)
			}
			last[k] = fmt.Sprintf("cycle %d: %s is at %s: %s", k.cycle, short(k.bundle), e.Outcome.Owner, e.Outcome.Result)
		}
	}
	for _, k := range order {
		out = append(out, last[k])
	}
	return out
}

// The leader is changed at every point of a run at which it calls the outside (every ninth one in short): the plans
// and what comes of them are the same as without a change, by the strategy of Pulsar that remembers most.
// As with its default interval, every cycle is a heartbeat.
func TestANewLeaderPlansAsTheOldOneWouldHave(t *testing.T) {
	scripted := func(killAt int) (*town, int) {
		w := newTown(7, 10)
		w.set.LoadBalancerSheddingConditionHitCountThreshold = 2
		w.set.LoadBalanceSheddingDelayInSeconds = 21 // it ends in the same cycle, even if moves are 8s late
		w.options = func(s *leader.Service) { s.Lock.Lease, s.Engine.Heartbeat = time.Second, s.Engine.Interval }
		w.set.LoadBalancerMaxNumberOfBundlesInBundleLoadReport = 6
		layered, err := settings.Resolve("4.2.4", settings.ClusterLayer("the town", map[string]string{
			"loadManagerClassName": townManager}), settings.Layer{Origin: settings.OriginFlag,
			Entries: []settings.Entry{{Key: "ballastStrategy", Text: "Pulsar"}}})
		if err != nil {
			t.Fatal(err)
		}
		manager, _, err := strategies.New(layered)
		if err != nil {
			t.Fatal(err)
		}
		w.manager = manager
		points := 0
		w.dieAt(killAt, &points)
		w.start()
		for range 1000 {
			w.step()
			if w.planned() >= 14 {
				break
			}
		}
		w.run(20 * time.Second)
		w.stop()
		return w, points
	}
	plain, points := scripted(0)
	told := func(w *town) []string { // a move that is asked for again ends later than the others
		out := upTo(w.told(), 14)
		slices.Sort(out)
		return out
	}
	want := told(plain)
	moves := strings.Count(strings.Join(want, "\n"), " is at ")
	if moves < 4 {
		t.Fatalf("the run without a change moves %d bundles:\n%s", moves, strings.Join(want, "\n"))
	}
	every := 9
	if os.Getenv("BALLAST_FULL") != "" {
		every = 1
	}
	for at := 1; at <= points; at += every {
		w, _ := scripted(at)
		if diff := cmp.Diff(want, told(w)); diff != "" {
			t.Fatalf("the leader was changed at point %d of %d (-want +got):\n%s\n%s", at, points, diff, w.dump())
		}
	}
	t.Attr("points_at_which_the_leader_was_changed", fmt.Sprint((points+every-1)/every))
	t.Attr("moves", fmt.Sprint(moves))
	t.Logf("%d points, %d moves", points, moves)
}

// heavy is a toy whose state is too large for the decision log.
type heavy struct{ toy }

type heavyState struct {
	scriptState
	Text string
}

func (heavy) NewState() balance.State { return &heavyState{Text: strings.Repeat("s", 600<<10)} }

func (m heavy) Shed(snap *balance.Snapshot, state balance.State, rnd balance.Rand, tr *plan.Trace) (plan.Plan,
	balance.State) {
	st := *state.(*heavyState)
	p, next := m.toy.Shed(snap, &st.scriptState, rnd, tr)
	st.scriptState = *next.(*scriptState)
	return p, &st
}

func (heavy) Record(state balance.State, _ plan.Decision, _ int64) balance.State { return state }

// A strategy's state that the log has no room for takes nothing else with it: the next
// leader knows which bundles have just moved.
func TestALargeStateLeavesTheGuardItsMemory(t *testing.T) {
	w := newTown(11, 12)
	w.manager = heavy{}
	defer w.stop()
	leader := w.start()
	for range 4 {
		w.run(25 * time.Second)
		leader.kill()
		leader = w.start()
	}
	w.run(25 * time.Second)
	last, moves := map[string]time.Time{}, 0
	for _, r := range w.requests {
		if !r.effect {
			continue
		}
		if before, ok := last[r.bundle]; ok && r.sent.Sub(before) < time.Minute {
			t.Errorf("%s was moved again after %v", short(r.bundle), r.sent.Sub(before))
		}
		last[r.bundle] = r.sent
		moves++
	}
	for _, e := range w.records() {
		if e.State != nil && (e.State.TooLarge == 0 || len(e.State.Memory) > 0) {
			t.Fatalf("record %s has %d bytes of memory", e.key, len(e.State.Memory))
		}
	}
	if moves < 12 {
		t.Errorf("%d moves", moves)
	}
}

// planned is the number of the newest cycle that was made.
func (t *town) planned() (n int64) {
	for _, cy := range t.cycles {
		n = max(n, cy.N)
	}
	return n
}

// upTo leaves out what belongs to later cycles.
func upTo(told []string, cycle int) (out []string) {
	for _, line := range told {
		var n int
		if _, err := fmt.Sscanf(line, "cycle %d:", &n); err == nil && n <= cycle {
			out = append(out, line)
		}
	}
	return out
}

var _ balance.Manager = toy{}
