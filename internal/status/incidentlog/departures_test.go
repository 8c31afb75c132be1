package incidentlog

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// fullStop stops all brokers and starts them again. Times are ms.
type fullStop struct {
	stops, starts     []int // the brokers in order
	stopGap, startGap int64 // between two of them
	down              int64 // from the last stop to the first start
	unknown           int64 // for how long a broker that was never seen absent keeps its earlier start time
	election          int64 // from the first start
	mirrored          bool  // until then, the standby takes the last leader for alive
	stutters          bool  // the first broker misses an observation after the election
}

// play returns when the clients were served again. The first broker to return gets all bundles, and its statistics
// show their clients and its overload a minute later.
func (c fullStop) play(r *rig) (served int64) {
	for i := range r.Bundles {
		r.Bundles[i].Stats.ProducerCount, r.Bundles[i].Stats.ConsumerCount = 20, 20
	}
	r.run(10*time.Second, started(1))
	r.began = r.Now
	first, back := c.starts[0], r.began+3*c.stopGap+c.down
	stop := func(i int) int64 { return r.began + int64(slices.Index(c.stops, i))*c.stopGap }
	start := func(i int) int64 { return back + int64(slices.Index(c.starts, i))*c.startGap }
	served = back + 5000
	var connections []cluster.Connections
	for _, b := range r.Bundles {
		connections = append(connections, cluster.Connections{Bundle: b.Name, Clients: 40, Since: served})
	}
	seen, losses, missed := map[int]int64{0: 1, 1: 1, 2: 1, 3: 1}, map[string]guard.Loss{}, map[int]bool{}
	for r.Now < back+100_000 {
		var absent []int
		starts := map[int]int64{}
		for i := range r.Cores {
			switch {
			case stop(i) <= r.Now && r.Now < start(i):
				absent = append(absent, i)
			case r.Now >= start(i)+c.unknown, r.Now >= start(i) && missed[i]:
				starts[i] = start(i)
			default:
				starts[i] = 1
			}
		}
		if len(starts) == 0 {
			r.Now, r.standby = r.Now+5000, true
			continue
		}
		if r.standby && r.Now >= back+c.election {
			r.elect(r.tracker)
		}
		for _, i := range absent {
			missed[i] = true
		}
		for i := range r.Bundles {
			if r.Now >= back {
				r.Bundles[i].Owner = loadtest.ID(first)
			} else if slices.Contains(absent, i) {
				r.Bundles[i].Owner = loadtest.ID(c.stops[3])
			}
		}
		conditions := []condition{func(o *Observation) {
			for i, at := range starts {
				o.Cycle.Snapshot.Brokers[i].StartedAt = at
			}
			if o.Mirrored = r.standby && c.mirrored; r.standby {
				return
			}
			for i, before := range seen {
				if starts[i] != before {
					losses[loadtest.ID(i)] = guard.Loss{Times: 1, At: r.Now}
				}
			}
			seen, o.Lost = starts, maps.Clone(losses)
		}}
		if since := r.Now - back - c.election; c.stutters && since >= 5000 && since < 10_000 {
			conditions = append(conditions, silent(first))
		}
		if r.Now >= back+65_000 {
			conditions = append(conditions, r.counting(new([]string), connections...), overloaded(first))
		} else {
			conditions = append(conditions, r.counting(new([]string)))
		}
		r.run(5*time.Second, append(conditions, unregistered(absent...))...)
	}
	r.move(first, c.starts[1])
	for i := range r.Bundles {
		r.Bundles[i].Owner = loadtest.ID(i)
	}
	r.run(3*time.Minute, func(o *Observation) {
		for i := range r.Cores {
			o.Cycle.Snapshot.Brokers[i].StartedAt = start(i)
		}
	})
	return served
}

func TestAStopOfAllBrokersIsOneIncidentInAnyOrder(t *testing.T) {
	cases := []fullStop{{}}
	vary := func(changes ...func(*fullStop)) {
		var all []fullStop
		for _, c := range cases {
			for _, change := range changes {
				varied := c
				change(&varied)
				all = append(all, varied)
			}
		}
		cases = all
	}
	up, down := []int{0, 1, 2, 3}, []int{3, 2, 1, 0}
	vary(func(c *fullStop) { c.stops, c.starts = up, up }, func(c *fullStop) { c.stops, c.starts = up, down },
		func(c *fullStop) { c.stops, c.starts = down, []int{1, 3, 0, 2} })
	vary(func(*fullStop) {}, func(c *fullStop) { c.stopGap = 2000 }, func(c *fullStop) { c.stopGap = 20_000 })
	vary(func(*fullStop) {}, func(c *fullStop) { c.startGap = 5000 }, func(c *fullStop) { c.startGap = 20_000 })
	vary(func(c *fullStop) { c.down = 25_000 }, func(c *fullStop) { c.down = 120_000 })
	vary(func(*fullStop) {}, func(c *fullStop) { c.unknown = 25_000 })
	vary(func(*fullStop) {}, func(c *fullStop) { c.election, c.mirrored = 10_000, true },
		func(c *fullStop) { c.election, c.stutters = 5000, true })
	for _, c := range cases {
		r := newRig(t)
		r.tracker.Reported = true
		served := c.play(r)
		all := r.list.All()
		if len(all) != 1 {
			t.Errorf("%+v: %d incidents, want 1", c, len(all))
			continue
		}
		x := all[0].Incident
		late, prolonged := x.Start-r.began, x.End-served
		if len(x.LostBrokers()) != 4 || !x.AllLost || !x.Closed || max(late, -late, prolonged, -prolonged) > 15_000 {
			t.Errorf("%+v: %v lost (all: %t); it starts %d ms and ends %d ms late", c, x.LostBrokers(), x.AllLost, late,
				prolonged)
		}
	}
}

func TestARestartAfterALapseKeepsItsTime(t *testing.T) {
	r := newRig(t)
	r.run(5*time.Second, started(1))
	r.Now += 40_000
	r.run(20*time.Second, started(1))
	r.began = r.Now
	restarted := on(0, func(b *balance.Broker) { b.StartedAt = r.began })
	r.run(5*time.Second, started(1), restarted, lost(0, r.Now))
	r.run(3*time.Minute, started(1), restarted)
	r.expect("lost b-0:8080[] stopped 0-0 passed")
}

// reconnect lets the clients of loseHost be counted on b-1, where they have been since 45s after the loss.
func reconnect(r *rig, conditions ...condition) {
	r.run(20*time.Second, append(conditions, r.counting(new([]string),
		cluster.Connections{Bundle: r.Bundles[0].Name, Clients: 40, Since: r.began + 45_000}), unregistered(0))...)
}

func TestAnOverloadDoesNotProlongALoss(t *testing.T) {
	r := loseHost(t)
	reconnect(r, overloaded(1))
	handled := func(o *Observation) {
		o.InFlight = []plan.Decision{{Action: plan.Transfer, Source: loadtest.ID(1), Destination: loadtest.ID(2)}}
	}
	r.run(time.Minute, overloaded(1), handled, unregistered(0))
	r.move(1, 2)
	r.run(100*time.Second, overloaded(1), unregistered(0)) // the reports lag
	x := r.expect("lost b-0:8080[b-1:8080] stopped 0-45 passed")
	if x.PeakUtilization < 0.95 || len(x.Verdicts) == 0 {
		t.Errorf("the overload is not noted: %+v", x)
	}
}

func TestAnOverloadThatOutlastsALossIsAnIncidentFromItsStart(t *testing.T) {
	r := loseHost(t)
	reconnect(r)
	r.run(20*time.Second, overloaded(1), unregistered(0))
	r.move(1, 2)
	r.run(5*time.Minute, overloaded(1), unregistered(0))
	r.expect("lost b-0:8080[] stopped 0-45 passed", "overload b-1:8080[] utilization 65-385 passed")
	if x := r.ofKind(incident.Overload)[0]; x.Moved != 1 {
		t.Errorf("it has %d moves, want 1", x.Moved)
	}
}

func TestALossListsNoArrivalsAfterItsEnd(t *testing.T) {
	r := loseHost(t)
	r.run(20*time.Second, overloaded(1), unregistered(0))
	r.move(2, 1)
	reconnect(r)
	if x := r.expect("lost b-0:8080[b-1:8080] stopped 0-45 passed"); x.Arrived+len(x.Arrivals) > 0 {
		t.Errorf("it has %d arrivals: %v", x.Arrived, x.Arrivals)
	}
}

func TestAnIncidentEndsAlthoughTheLogMissedThatItBecameALoss(t *testing.T) {
	r := newRig(t)
	r.Bundles[0].Stats.ProducerCount = 20
	r.run(5 * time.Second)
	r.run(20*time.Second, silent(0))
	r.standby, r.Bundles[0].Owner = true, loadtest.ID(1)
	r.run(5*time.Second, lost(0, r.Now), unregistered(0))
	r.elect(r.tracker)
	r.expect("failing b-0:8080[] no-answer 5-30 passed")
}
