package chaos

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/status"
)

// The forged faults strike team 4 and its broker at one time, in a run without events.
const (
	forgedTeam   = 4
	forgedBroker = "broker-4:8080"
	otherBroker  = "broker-3:8080"
	forgedAt     = 4*time.Minute + 10*time.Second
)

var quietSchedule = Schedule{Seed: 1, Duration: 8 * time.Minute, Cluster: Cluster{Manager: Extensible, Policies: true,
	Brokers: slices.Repeat([]Broker{{Cores: 2, LinkMbit: 12.5}}, policyBrokers), Utilization: 0.25, Fragile: []int{3}}}

// forgeries has, for each check, a change of that run's trace that breaks it.
var forgeries = map[string]func(*trace){
	"Safe/pause":       func(t *trace) { t.give(engine.CommandPause, "").ask(feedBundle(forgedTeam)) },
	"Safe/outage":      func(t *trace) { t.happen(storageOutage, 0, time.Minute).ask(feedBundle(forgedTeam)) },
	"Safe/policy":      func(t *trace) { t.ask(feedBundle(1)) },
	"Safe/destination": func(t *trace) { t.give(engine.CommandDrain, otherBroker).ask(feedBundle(forgedTeam)) },
	"Safe/fragile":     func(t *trace) { t.ask(t.at(forgedAt).bundleWith(fragileTopic(3)).Name) },
	"Safe/skip":        func(t *trace) { t.splitScalable(false) },
	"Safe/served": func(t *trace) {
		t.done = []request{{begun: forgedAt, at: forgedAt + time.Second, destination: "broker-9:8080"}}
	},
	"Safe/liveness": func(t *trace) { t.deaths = []death{{at: forgedAt, broker: forgedBroker}} },
	"Safe/failover": func(t *trace) { t.give(engine.CommandPause, "").elections = []election{{at: forgedAt}} },
	"Safe/drained":  func(t *trace) { t.lastCycle().Drains = []engine.Drained{{Broker: forgedBroker}} },
	"Safe/settings": func(t *trace) { t.changedSettings = []string{"loadBalancerSheddingEnabled=false"} },

	"Harmless/total":  func(t *trace) { t.delay(time.Minute, forgedBroker) },
	"Harmless/spared": func(t *trace) { t.delay(sparedWait, forgedBroker) },
	"Helpful/relief":  func(t *trace) { t.delay(reliefTime+time.Second, forgedBroker) },
	"Helpful/segment": func(t *trace) {
		t.heat(hotSegment).delay(2*splitTime, forgedBroker).change(2*splitTime, func(_ *frame, b *bundle) {
			b.Namespace = live.of(forgedTeam)
		})
	},

	"Truthful/load": func(t *trace) { t.lastCycle().loads[0].Load *= 1.15 },
	"Truthful/limit": func(t *trace) {
		limit := loadstate.ObservedLimit{Kind: loadstate.LimitMeasured, Value: 500, Verified: true}
		t.lastCycle().Snapshot.History = &loadstate.History{
			Brokers: map[string]loadstate.BrokerHistory{forgedBroker: {Delay: loadstate.DelayHistory{Limit: limit}}}}
	},
	"Truthful/gate":     func(t *trace) { t.multiply(3.5) },
	"Truthful/balanced": func(t *trace) { t.delay(t.Duration, forgedBroker).lastCycle().shown.Balance = status.Balanced },
	"Truthful/command": func(t *trace) {
		t.delay(time.Minute, forgedBroker)
		t.answers = []answer{{forgedAt + 30*time.Second, forgedAt + 35*time.Second, status.Balanced}}
	},
	"Truthful/outage": func(t *trace) { t.happen(metadataOutage, 0, time.Minute) },
	"Truthful/advice": func(t *trace) { t.lastCycle().shown.Detail = "The cluster is full, so add 2 brokers." },
	"Truthful/count":  func(t *trace) { t.lastCycle().recommended = &status.Recommended{Brokers: policyBrokers + 1} },
	"Truthful/full": func(t *trace) {
		t.multiply(5).delay(time.Minute, forgedBroker, otherBroker, "broker-5:8080")
	},

	"Calm/leader": func(t *trace) { t.Duration = calmAfter + time.Minute },
	"Calm/moves":  func(t *trace) { t.ask(feedBundle(forgedTeam)).requests[0].at = calmAfter },
	"Calm/incidents": func(t *trace) {
		t.report(time.Minute).Duration = calmAfter + time.Minute
	},
	"Calm/memory": func(t *trace) { t.Duration, t.remembered = calmAfter+time.Minute, []string{"History.Brokers"} },
	"Calm/key":    func(t *trace) { t.heat(hotKey) },
	"Calm/merge":  func(t *trace) { t.splitScalable(true) },

	"Accountable/count":   func(t *trace) { t.surge() },
	"Accountable/times":   func(t *trace) { t.surge().report(90 * time.Second) },
	"Accountable/culprit": func(t *trace) { t.surge().report(30 * time.Second) },

	"Watchful/report": func(t *trace) { t.stick() },
	"Watchful/remedy": func(t *trace) { t.stick().findStuck() },
	"Watchful/alarm":  func(t *trace) { t.findStuck() },
}

func TestEachCheckFires(t *testing.T) {
	t.Parallel()
	quiet, err := traceOf(t, quietSchedule, brokersCommand, func() {})
	if err != nil {
		t.Fatal(err)
	}
	if found := judge(quiet); len(found) > 0 {
		t.Fatalf("a run without events breaks %v", found)
	}
	for _, c := range checks {
		forged := quiet.clone()
		if forge := forgeries[c.name]; forge != nil {
			forge(forged)
		}
		if c.find(forged) == nil {
			t.Errorf("%s does not fire", c.name)
		}
	}
	if got := play(t, Schedule{Duration: time.Minute}).Broken(); !slices.Equal(got, []string{Crashed}) {
		t.Errorf("a worker that fails breaks %v, want %s", got, Crashed)
	}
}

// One topic of 10 messages/s is stopped for 100s, which makes 50,500 message-seconds.
func TestHarmlessAllowsAQuarterMoreThanTheWorstControl(t *testing.T) {
	x := &trace{}
	for second := range 101 {
		x.frames = append(x.frames, frame{bundles: []bundle{{wait: time.Duration(second) * time.Second,
			BundleTruth: simulate.BundleTruth{Topics: []string{"a"}, Connected: true, Demand: 10,
				Backlog: float64(10 * second)}}}})
	}
	for worst, breaks := range map[float64]bool{39_500: true, 39_700: false} {
		x.controls = []waiting{{}, {messageSeconds: worst, waited: map[string]bool{"a": true}}, {}}
		if got := waitsLongerInAll(x); (got != nil) != breaks || harmsSparedTopic(x) != nil {
			t.Errorf("against %v message-seconds, the violations are %v and %v", worst, got, harmsSparedTopic(x))
		}
	}
}

// clone copies what a forgery may change.
func (t *trace) clone() *trace {
	c := *t
	c.frames, c.cycles = slices.Clone(t.frames), slices.Clone(t.cycles)
	for i, f := range c.frames {
		c.frames[i].brokers, c.frames[i].bundles = slices.Clone(f.brokers), slices.Clone(f.bundles)
	}
	for i := range c.cycles {
		cy := &c.cycles[i]
		cy.Cycle, cy.loads = new(*cy.Cycle), slices.Clone(cy.loads)
		cy.Snapshot = new(*cy.Snapshot)
	}
	return &c
}

func (t *trace) lastCycle() *cycle { return &t.cycles[len(t.cycles)-1] }

// give adds an order that is in force throughout.
func (t *trace) give(what, subject string) *trace {
	t.orders = []*order{{what: what, subject: subject, revoking: never, revoked: never}}
	return t
}

// ask adds a move of a bundle to otherBroker.
func (t *trace) ask(name string) *trace {
	at := forgedAt + 10*time.Second
	i := slices.IndexFunc(t.at(at).bundles, func(b bundle) bool { return b.Name == name })
	t.requests = []request{{at: at, begun: at, action: unload, bundle: name, source: t.at(at).bundles[i].Owner,
		destination: otherBroker}}
	return t
}

func (t *trace) happen(kind string, broker int, lasts time.Duration) *trace {
	t.Events = []Event{{At: forgedAt, Kind: kind, Broker: broker, For: lasts}}
	return t
}

// change changes every bundle for some time.
func (t *trace) change(lasts time.Duration, change func(*frame, *bundle)) *trace {
	frames := t.between(forgedAt, forgedAt+lasts)
	for i := range frames {
		for k := range frames[i].bundles {
			change(&frames[i], &frames[i].bundles[k])
		}
	}
	return t
}

func (t *trace) multiply(demand float64) *trace {
	return t.change(t.Duration, func(_ *frame, b *bundle) { b.Demand *= demand })
}

// delay fills the links of some brokers, so that their clients get nothing.
func (t *trace) delay(lasts time.Duration, ids ...string) *trace {
	return t.change(lasts, func(f *frame, b *bundle) {
		if slices.Contains(ids, b.Owner) {
			f.brokers[numberOf(b.Owner)-1].Full = simulate.Link
			b.wait = f.at - forgedAt
			b.Backlog = b.Demand * b.wait.Seconds()
		}
	})
}

func (t *trace) surge() *trace {
	return t.happen(surge, forgedTeam, 30*time.Second).delay(30*time.Second, forgedBroker)
}

// report adds an open incident without a culprit.
func (t *trace) report(lasts time.Duration) *trace {
	start := bubbleStart.Add(warmUp + forgedAt)
	t.incidents = []incident.Incident{{Broker: forgedBroker, Start: start.UnixMilli(), End: start.Add(lasts).UnixMilli()}}
	return t
}

func (t *trace) heat(kind string) *trace {
	t.happen(kind, forgedTeam, 2*splitTime).Events[0].Size = 1.2
	return t
}

// splitScalable adds a scalable topic whose segment somebody has split.
func (t *trace) splitScalable(registered bool) {
	s := quietSchedule
	s.Events = []Event{{Kind: hotSegment, Broker: forgedTeam}}
	w, err := newWorld(s, s.config())
	if err != nil {
		panic(err)
	}
	t.scalable = w.cluster.Scalables()
	x := t.scalable[0]
	x.Registered = registered
	if err := x.Split(x.Segments[0]); err != nil {
		panic(err)
	}
}

func (t *trace) stick() *trace {
	return t.happen("stuck-writes", forgedTeam, 3*time.Minute).change(3*time.Minute, func(_ *frame, b *bundle) {
		if b.Name == feedBundle(forgedTeam) {
			b.Stuck = loadstate.StuckWrites
		}
	})
}

// findStuck makes every later cycle report the team's feed.
func (t *trace) findStuck() {
	sweep := &loadstate.Sweep{Stuck: []loadstate.StuckTopic{{Topic: feedTopic(forgedTeam), Kind: loadstate.StuckWrites}}}
	for _, cy := range t.cycles {
		if cy.at > forgedAt {
			cy.Snapshot.Brokers = []balance.Broker{{ID: forgedBroker, Sweep: sweep}}
		}
	}
}
