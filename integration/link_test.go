//go:build integration

package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

const (
	linkSurgeCap = 150 * time.Second // an overload that is not relieved by then is ended
	slowSend     = 30 * time.Second  // the clients' default send timeout
	disturbed    = 40 * time.Second  // how long a disturbance lasts
)

// scenario is a subtest on a running linkRig. It leaves the links and the traffic as it found them.
type scenario struct {
	name string
	play func(*testing.T)
}

// Brokers have links of 12.5 Mbit/s that really saturate. Ballast relieves clients that wait for a broker, moves
// nothing because of a delay that moving cannot fix, and loses no message. A subtest such as Modular-true-Ballast is
// one cluster, and its subtests are the scenarios. Those of Pulsar's tuned shedder and of the oracle are baselines,
// which run only if -run selects subtests.
//
// BALLAST_SURGES sets the number of surges in a scenario (3), BALLAST_REST the calm before each (30s), and
// BALLAST_SURGE_DIR a directory that keeps the artifacts. If BALLAST_NO_JAVA is set, all clients are Go clients.
func TestLimitedLinks(t *testing.T) {
	full(t)
	balancers := ballastAnd("tuned", "oracle")
	for _, manager := range []harness.Manager{harness.Modular, harness.Extensible} {
		for _, shape := range []string{"true", "10G", "many"} {
			for _, balancer := range balancers {
				s := linkCase{manager, shape, balancer}
				t.Run(s.String(), func(t *testing.T) {
					r := startLinkRig(t, s)
					r.play(t, r.scenarios()...)
					r.finish(t)
				})
			}
		}
	}
}

func (r *linkRig) play(t *testing.T, scenarios ...scenario) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			if r.stuck {
				t.Fatal("clients have not caught up with an earlier scenario")
			}
			s.play(t)
		})
	}
}

// scenarios begins with those that should move nothing, while the cluster has no history of overload.
func (r *linkRig) scenarios() (all []scenario) {
	next := 0 // the broker of the next surge
	surges := func(name string, level float64, queue harness.Queue) {
		all = append(all, scenario{name, func(t *testing.T) { next = r.surges(t, next, level, queue) }})
	}
	if r.balancer == "Ballast" && r.shape == "many" {
		all = append(all, scenario{"rise-70", r.riseIsNoOverload})
	} else if r.balancer == "Ballast" {
		all = r.disturbances()
	}
	overstated := r.balancer == "Ballast" && r.shape == "10G"
	if overstated { // before any link is known
		all = append(all, scenario{"full-cluster", r.fullCluster})
	}
	surges("surge-110", 1.1, harness.DeepQueue)
	surges("surge-140", 1.4, harness.DeepQueue)
	if r.shape != "many" {
		surges("drops-110", 1.1, harness.ShortQueue)
		surges("drops-140", 1.4, harness.ShortQueue)
	}
	if overstated {
		all = append(all, scenario{"runaway", r.runaway})
	}
	if r.shape == "true" {
		all = append(all, scenario{"link-falls", func(t *testing.T) { r.linkFalls(t, next) }})
	}
	return all
}

// relief is how an overload went.
type relief struct {
	relieved  bool
	recovery  time.Duration
	slowSends int
	moved     int // topics
}

func (o relief) String() string {
	text := fmt.Sprintf("recovery %.0fs", o.recovery.Seconds())
	if !o.relieved {
		text = fmt.Sprintf("no recovery in %.0fs", linkSurgeCap.Seconds())
	}
	return fmt.Sprintf("%s, %d sends over 30s, %d topics moved", text, o.slowSends, o.moved)
}

// overload follows an overload of a broker that has just begun. It returns when every link can carry what it is
// offered and clients have been well for linkWell, or after linkSurgeCap.
func (r *linkRig) overload(t *testing.T, phase string, broker int) (o relief) {
	begun, moves, peak := r.begin(phase), r.base.owners.Moves(), 0.0
	for !o.relieved && time.Since(begun) < linkSurgeCap+r.well(begun) && time.Since(begun) < linkSurgeCap+linkWell {
		r.step(t)
		peak = max(peak, r.sending[broker])
		o.relieved = r.well(begun) >= linkWell && slices.Max(r.offered()) < 1
	}
	o.recovery, o.moved = r.recovery.Since(begun), r.base.owners.Moves()-moves
	o.slowSends = r.waits.Publish.Over(slowSend)
	if !o.relieved {
		o.recovery = max(o.recovery, linkSurgeCap)
	}
	if peak < overloadLevel {
		t.Errorf("%s used only %.0f%% of the link, so it measures nothing", phase, 100*peak)
	}
	if !o.relieved && r.balancer == "Ballast" {
		t.Errorf("%s was not relieved: the brokers are offered %s%%, and %d topics are late", phase,
			percents(r.offered()), len(r.waiting))
	}
	return o
}

// target records a figure, and for Ballast whether it is within a limit.
func (r *linkRig) target(t *testing.T, name string, value, most float64) {
	t.Helper()
	if r.balancer != "Ballast" {
		harness.Figure(t, name, fmt.Sprintf("%.0f", value))
		return
	}
	harness.Target(t, name, fmt.Sprintf("%.0f", value), fmt.Sprint("at most ", most), value <= most)
}

// surges raises one broker after another from calmLevel to a level. It returns whose turn is next.
func (r *linkRig) surges(t *testing.T, broker int, level float64, queue harness.Queue) int {
	for i := range r.links {
		r.limit(t, i, linkBits, queue)
		defer r.limit(t, i, linkBits, harness.DeepQueue)
	}
	var recoveries []float64
	var slowSends, mostMoved int
	for i := range surgeCount(t, 3) {
		r.rest(t)
		drops, phase := r.links[broker].Drops(t), fmt.Sprintf("%s #%d", t.Name()[strings.LastIndex(t.Name(), "/")+1:], i+1)
		r.offer(broker, level)
		begun := time.Now()
		o := r.overload(t, phase, broker)
		if r.balancer == "Ballast" && r.shape == "10G" {
			r.checkObservedLimit(t, broker)
		}
		r.offer(-1, 0)
		r.catchUp(t, 3*time.Second)
		o.slowSends = r.waits.Publish.Over(slowSend)
		harness.Figure(t, fmt.Sprintf("surge %d", i+1), fmt.Sprintf("%v; broker %d from %s, %d packets dropped", o,
			broker+1, begun.Format(time.TimeOnly), r.links[broker].Drops(t)-drops))
		recoveries = append(recoveries, o.recovery.Seconds())
		slowSends, mostMoved = slowSends+o.slowSends, max(mostMoved, o.moved)
		broker = (broker + 1) % len(r.links)
	}
	r.target(t, "sends over 30s", float64(slowSends), 0)
	if r.shape == "many" {
		r.target(t, "longest recovery, s", slices.Max(recoveries), 45)
		harness.Figure(t, "most topics moved in a surge", mostMoved)
		return broker
	}
	r.target(t, "median recovery, s", median(recoveries), 30)
	r.target(t, "longest recovery, s", slices.Max(recoveries), 60)
	r.target(t, "most topics moved in a surge", float64(mostMoved), 12)
	return broker
}

func (r *linkRig) checkObservedLimit(t *testing.T, broker int) {
	id := r.base.c.Brokers()[broker].ID
	limit, found := r.metric(t, "ballast_broker_observed_limit_bits_per_second", `"`+id+`"`)
	harness.Figure(t, fmt.Sprintf("observed limit of broker %d, Mbit/s", broker+1), fmt.Sprintf("%.1f", limit/1e6))
	if !found || limit < 0.8*linkBits || limit > 1.2*linkBits {
		t.Errorf("the observed limit of %s is %.0f bit/s (published: %v), want within 20%% of %.0f", id, limit, found,
			linkBits)
	}
}

// linkFalls cuts a link to a third at steady traffic, and repairs it. Its subtest waits for the broker to be refilled.
func (r *linkRig) linkFalls(t *testing.T, broker int) {
	r.rest(t)
	r.limit(t, broker, linkBits/3, harness.DeepQueue)
	o := r.overload(t, "link-falls", broker)
	r.limit(t, broker, linkBits, harness.DeepQueue)
	repaired := r.begin("repaired")
	harness.Figure(t, "while the link was slow", o)
	r.target(t, "recovery, s", o.recovery.Seconds(), 60)
	r.catchUp(t, 3*time.Second)
	if r.balancer != "Ballast" {
		return
	}
	t.Run("refill", func(t *testing.T) { r.awaitRefill(t, broker, repaired) })
}

// awaitRefill waits until a repaired broker carries most of its fair share.
func (r *linkRig) awaitRefill(t *testing.T, broker int, repaired time.Time) {
	const share, limit = 0.8, 20 * time.Minute
	fair := 0.0
	for _, offered := range r.offered() {
		fair += offered / float64(len(r.links))
	}
	for r.offered()[broker] < share*fair {
		if time.Since(repaired) > limit {
			t.Fatalf("%v after the repair of broker %d, the brokers are at %s%%", limit, broker+1, percents(r.offered()))
		}
		r.step(t)
	}
	r.target(t, "until 80% of its fair share, s", time.Since(repaired).Seconds(), 900)
}

// riseIsNoOverload holds a broker at 70% until the brokers' own statistics have shown it too.
func (r *linkRig) riseIsNoOverload(t *testing.T) {
	r.rest(t)
	begun := r.begin("rise-70")
	r.offer(0, 0.7)
	defer r.offer(-1, 0)
	for time.Since(begun) < 130*time.Second {
		r.watch(t, time.Second)
		count, found := r.metric(t, "ballast_overloaded_brokers", "")
		if !found || count > 0 {
			t.Errorf("ballast_overloaded_brokers is %v (published: %v) with the brokers at %s%%", count, found,
				percents(r.offered()))
			break
		}
	}
	r.requireNoDelayMove(t, begun)
}

// disturbances delay something, but no move would help. Each returns when it has ended.
func (r *linkRig) disturbances() []scenario {
	const broker = 1 // not the one of Ballast's admin URL
	c := r.base.c
	b := c.Brokers()[broker]
	during := func(t *testing.T, undo func()) {
		r.watch(t, disturbed)
		undo()
	}
	all := []scenario{
		{"pause", func(t *testing.T) {
			for range 3 {
				b.Pause(t)
				time.Sleep(3 * time.Second)
				b.Start(t)
				r.watch(t, 10*time.Second)
			}
		}},
		{"bursts", func(t *testing.T) {
			const burst, period, height = 3, 17, 1.4 // the mean stays at calmLevel
			for range 3 {
				r.offer(broker, height)
				r.watch(t, burst*time.Second-time.Second/2) // three steps
				r.offer(broker, (calmLevel*period-height*burst)/(period-burst))
				r.watch(t, (period-burst)*time.Second)
			}
			r.offer(-1, 0)
		}},
		{"slow-consumer", func(t *testing.T) {
			slow := func(work time.Duration) {
				for i, topic := range r.base.layout {
					if r.base.owner(topic) == broker && !topic.Relayed || work == 0 {
						r.base.load.SlowConsumers(i, work)
					}
				}
			}
			slow(500 * time.Millisecond)
			during(t, func() { slow(0) })
		}},
		{"slow-bookie", func(t *testing.T) { during(t, c.SlowBookie(t, 500*time.Millisecond)) }},
		{"distant-broker", func(t *testing.T) { during(t, c.Delay(t, harness.Path{To: b}, 80*time.Millisecond)) }},
		{"slow-admin", func(t *testing.T) {
			during(t, c.Delay(t, harness.Path{To: b, Port: 8080}, 500*time.Millisecond))
		}},
		{"slow-ballast", func(t *testing.T) {
			during(t, c.Delay(t, harness.Path{Group: firstGroup}, 300*time.Millisecond))
		}},
	}
	rested := false
	for i, s := range all {
		all[i] = scenario{"quiet-" + s.name, func(t *testing.T) {
			if !rested {
				r.rest(t)
				rested = true
			}
			begun := r.begin(s.name)
			s.play(t)
			r.watch(t, 10*time.Second) // for a late reaction
			r.catchUp(t, 5*time.Second)
			harness.Figure(t, "p99 of publishing and delivery, s",
				seconds(r.waits.Publish.P99())+", "+seconds(r.waits.Delivery.P99()))
			r.requireNoDelayMove(t, begun)
		}}
	}
	return all
}

// requireNoDelayMove fails if Ballast has begun a move because of delay. It reports the reasons of all moves.
func (r *linkRig) requireNoDelayMove(t *testing.T, since time.Time) {
	t.Helper()
	delayed := map[string]bool{} // the brokers that the latest plan lists as such
	reasons := map[string]int{}
	for _, record := range decisions(t, r.base.c, since) {
		if record.Kind == engine.KindPlan && record.Plan != nil && !record.Unchanged {
			clear(delayed)
			for _, left := range slices.Concat(record.LeftOut, record.Plan.Advice) {
				delayed[left.Broker] = delayed[left.Broker] || left.Why.Code == "BROKER_DELAYED"
			}
		}
		if record.Kind != engine.KindIntent {
			continue
		}
		d := record.Decision
		reasons[d.Why.Code]++
		if d.Why.Code == "RELIEVES_DELAY" || delayed[d.Source] {
			t.Errorf("%s left %s because of delay: %s", d.Bundle, d.Source, d.Why.Text)
		}
	}
	harness.Figure(t, "moves by reason", strings.TrimPrefix(fmt.Sprint(reasons), "map"))
}
