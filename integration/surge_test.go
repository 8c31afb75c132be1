//go:build integration

package integration

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

const (
	surgeHold = 30 * time.Second // a surge goes on for this long after the last overload
	surgeCap  = 4 * time.Minute  // and at most for this long in all
)

// One broker after another goes from 45% to 110% of its NIC or CPU, each time at another moment of the statistics
// interval. A subtest, such as Extensible-NIC-60s-Ballast, takes about 15 minutes. Those of Pulsar's shedders (default,
// scaled, tuned) are baselines that take twice as long, and run only if -run selects subtests.
//
// BALLAST_SURGES sets the number of surges (6), BALLAST_BINARY the program, and BALLAST_SURGE_DIR a directory that
// keeps Ballast's log and recording.
func TestSurgesAreRelieved(t *testing.T) {
	full(t)
	balancers := ballastAnd("default", "scaled", "tuned")
	for _, manager := range []harness.Manager{harness.Extensible, harness.Modular} {
		for _, resource := range []string{"NIC", "CPU"} {
			for _, interval := range []time.Duration{time.Minute, 10 * time.Second} {
				for _, balancer := range balancers {
					s := surgeCase{manager, resource, interval, balancer}
					t.Run(s.String(), func(t *testing.T) { startSurgeRig(t, s).runSurges(t) })
				}
			}
		}
	}
}

// The CPU surges beside Pulsar's tuned shedder, from 45% and from 57%. Ballast's from 45% are in TestSurgesAreRelieved.
func TestCPUSurgesBesidePulsar(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Extensible, harness.Modular} {
		tuned := surgeCase{manager, "CPU", time.Minute, "tuned"}
		t.Run(tuned.String()+"-from-45", func(t *testing.T) { startSurgeRig(t, tuned).runSurges(t) })
		for _, s := range []surgeCase{tuned, {manager, "CPU", time.Minute, "Ballast"}} {
			t.Run(s.String()+"-from-57", func(t *testing.T) {
				r := startSurgeRig(t, s)
				r.tighten(t)
				r.runSurges(t)
			})
		}
	}
}

func surgeCount(t *testing.T, usual int) int {
	surges, err := strconv.Atoi(cmp.Or(os.Getenv("BALLAST_SURGES"), strconv.Itoa(usual)))
	if err != nil || surges < 1 {
		t.Fatalf("BALLAST_SURGES is %q: set it to a whole number above 0", os.Getenv("BALLAST_SURGES"))
	}
	return surges
}

// The five quietest topics of one broker after another take it from 45% to 110% of its NIC, as a new tenant or a
// backfill would. Its busiest topic does not change.
func TestQuietSurgesAreRelieved(t *testing.T) {
	full(t)
	surges := surgeCount(t, 6)
	for _, manager := range []harness.Manager{harness.Extensible, harness.Modular} {
		t.Run(manager.String(), func(t *testing.T) {
			r := startSurgeRig(t, surgeCase{manager, "NIC", time.Minute, "Ballast"})
			r.quiet = 5
			r.load.SetRates(r.rates(-1))
			r.startBalancer(t)
			rest := 110 * time.Second // for the first statistics, and a first reading of every topic
			var overloads []float64
			for i := range surges {
				r.watch(t, time.Now().Add(rest))
				begun, moves := time.Now(), r.owners.Moves()
				overload, _, peak, after := r.surge(t, i%len(r.c.Brokers()))
				r.load.SetRates(r.rates(-1))
				overloads, rest = append(overloads, overload.Seconds()), surgeRest
				harness.Figure(t, fmt.Sprintf("surge %d", i+1), fmt.Sprintf(
					"%.0fs above 85%%, %d topics moved; from %s, peak %.0f%%, %s%% at its end",
					overloads[i], r.owners.Moves()-moves, begun.Format(time.TimeOnly), 100*peak, percents(after)))
				r.requireRelief(t, i+1, peak, after)
			}
			longest := slices.Max(overloads)
			harness.Target(t, "longest above 85%, s", fmt.Sprintf("%.1f", longest), "at most 45", longest <= 45)
			r.finish(t)
		})
	}
}

func (r *surgeRig) runSurges(t *testing.T) {
	surges := surgeCount(t, 6)
	r.settle()
	r.startBalancer(t)
	r.warmUp(t)
	harness.Figure(t, "topics moved before the first surge", r.owners.Moves())
	origin, movedBefore := time.Now(), r.owners.Moves()
	var moments []time.Duration // of the interval, not used yet
	for i := 1; i < surges; i++ {
		moments = append(moments, r.interval*time.Duration(i)/time.Duration(surges))
	}
	var overloads, reliefs, moved []float64
	for i := range surges {
		broker, begun, moves := i%len(r.c.Brokers()), time.Now(), r.owners.Moves()
		_, before := r.tick(t)
		overload, relief, peak, after := r.surge(t, broker)
		length, during := time.Since(begun), r.owners.Moves()-moves

		r.load.SetRates(r.rates(-1))
		next := time.Now().Add(surgeRest)
		if len(moments) > 0 { // the unused moment that comes first
			wait := func(m time.Duration) time.Duration {
				return (m + r.interval - next.Sub(origin)%r.interval) % r.interval
			}
			slices.SortFunc(moments, func(a, b time.Duration) int { return cmp.Compare(wait(a), wait(b)) })
			next, moments = next.Add(wait(moments[0])), moments[1:]
		}
		later := r.rest(t, next)
		overloads, reliefs = append(overloads, (overload+later).Seconds()), append(reliefs, relief.Seconds())
		moved = append(moved, float64(r.owners.Moves()-moves))
		harness.Figure(t, fmt.Sprintf("surge %d", i+1), fmt.Sprintf(
			"%.0fs above 85%%, %d topics moved (%d after its end); broker %d from %s for %.0fs, at second %.0f of the "+
				"interval; %s%% before, peak %.0f%%, %s%% at its end",
			overloads[i], r.owners.Moves()-moves, r.owners.Moves()-moves-during, broker+1, begun.Format(time.TimeOnly),
			length.Seconds(), (begun.Sub(origin)%r.interval).Seconds(), percents(before), 100*peak, percents(after)))
		r.requireRelief(t, i+1, peak, after)
	}
	topics := float64(r.owners.Moves()-movedBefore) / float64(surges)
	figure := func(name string, value, most float64) {
		if r.balancer != "Ballast" {
			harness.Figure(t, name, fmt.Sprintf("%.1f", value))
			return
		}
		harness.Target(t, name, fmt.Sprintf("%.1f", value), fmt.Sprint("at most ", most), value <= most)
	}
	middle, longest := "median above 85%, s", "longest above 85%, s"
	switch {
	case r.resource == "CPU":
		harness.Figure(t, middle, fmt.Sprintf("%.1f", median(overloads)))
		harness.Figure(t, longest, fmt.Sprintf("%.1f", slices.Max(overloads)))
		harness.Figure(t, "mean topics moved per surge", fmt.Sprintf("%.1f", topics))
		harness.Figure(t, "most topics moved in a surge", slices.Max(moved))
	default:
		target := 30.0
		if r.interval < time.Minute {
			target = 20
		}
		figure(middle, median(overloads), target)
		figure(longest, slices.Max(overloads), 45)
		figure("mean topics moved per surge", topics, 8)
	}
	harness.Figure(t, "of that, before the first relief, s", fmt.Sprintf("%.0f", reliefs))
	r.finish(t)
}

// requireRelief fails if a surge overloaded no broker, or if Ballast had not relieved it by its end.
func (r *surgeRig) requireRelief(t *testing.T, surge int, peak float64, after []float64) {
	t.Helper()
	if peak <= overloadLevel {
		t.Errorf("surge %d overloaded no broker, so it measures nothing", surge)
	}
	if r.balancer == "Ballast" && slices.Max(after) > overloadLevel {
		t.Errorf("surge %d was not relieved: the brokers end at %s%%", surge, percents(after))
	}
}

// surge raises the topics that a broker owns now, and returns when the surge is due to end. overload is the time with
// any broker above overloadLevel, and relief its part until bundles had moved and all brokers were below that level.
func (r *surgeRig) surge(t *testing.T, broker int) (overload, relief time.Duration, peak float64, used []float64) {
	r.load.SetRates(r.rates(broker))
	begun, moves := time.Now(), r.owners.Moves()
	for last := begun; time.Since(last) < surgeHold && time.Since(begun) < surgeCap; {
		var step time.Duration
		step, used = r.tick(t)
		if peak = max(peak, slices.Max(used)); slices.Max(used) > overloadLevel {
			overload, last = overload+step, time.Now()
		} else if relief == 0 && r.owners.Moves() > moves {
			relief = overload
		}
	}
	return overload, cmp.Or(relief, overload), peak, used
}

// watch returns how long any broker was above overloadLevel before the deadline.
func (r *surgeRig) watch(t *testing.T, deadline time.Time) (overload time.Duration) {
	for time.Now().Before(deadline) {
		if step, used := r.tick(t); slices.Max(used) > overloadLevel {
			overload += step
		}
	}
	return overload
}

// Every topic sends bursts of two to four seconds at four times its mean rate. Two thirds of the first broker's topics
// do so together, which takes it above 85% for a moment. On average all brokers are at 45%, so nothing should move.
func TestBurstsMoveNothing(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Extensible, harness.Modular} {
		for _, resource := range []string{"NIC", "CPU"} {
			s := surgeCase{manager, resource, time.Minute, "Ballast"}
			t.Run(s.String(), func(t *testing.T) { startSurgeRig(t, s).runBursts(t) })
		}
	}
}

func (r *surgeRig) runBursts(t *testing.T) {
	const height, length = 4.0, 6 * time.Minute
	type rhythm struct{ period, burst, offset int } // seconds
	random, means := rand.New(rand.NewPCG(1, 0)), r.rates(-1)
	rhythms, onFirst := make([]rhythm, len(means)), 0
	for i, topic := range r.layout {
		rhythms[i] = rhythm{period: 19 + random.IntN(20), burst: 2 + random.IntN(3), offset: random.IntN(60)}
		if r.owner(topic) == 0 {
			if onFirst++; onFirst%3 != 0 {
				rhythms[i] = rhythm{period: 23, burst: 4} // drifts through the statistics interval
			}
		}
	}
	begun, peak := time.Now(), 0.0
	play := func(d time.Duration) {
		for end := time.Now().Add(d); time.Now().Before(end); {
			rates := make([]float64, len(means))
			for i, x := range rhythms {
				duty := float64(x.burst) / float64(x.period)
				if rates[i] = means[i] * height; (int(time.Since(begun).Seconds())+x.offset)%x.period >= x.burst {
					rates[i] = means[i] * (1 - height*duty) / (1 - duty)
				}
			}
			r.load.SetRates(rates)
			_, used := r.tick(t)
			peak = max(peak, slices.Max(used))
		}
	}
	play(surgeRest)
	r.startBalancer(t)
	from := r.total(t)
	play(length)
	harness.Figure(t, "mean utilization, %", percents(r.total(t).since(from)))
	harness.Figure(t, "peak utilization, %", percents([]float64{peak}))
	_, moves := outcomes(decisions(t, r.c, begun))
	harness.Require(t, "topics moved", r.owners.Moves(), "0", len(moves) == 0 && r.owners.Moves() == 0)
	r.finish(t)
}
