//go:build integration

package integration

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// crashCase is one way in which a follower dies.
type crashCase struct {
	name      string
	ownsLock  bool // it has Ballast's topics
	restart   bool // it starts again 5s later
	container bool // its address vanishes with it, so nothing refuses connections
	releasing bool // one of its bundles is in transit
}

// One cluster sees each kind of crash under Ballast, then faults that must not count as one, and then crashes under
// Pulsar alone. Any subtest can be selected.
func TestCrashes(t *testing.T) {
	full(t)
	r := startCrashRig(t)
	cases := []crashCase{{name: "follower"}, {name: "restart", restart: true}, {name: "lock", ownsLock: true},
		{name: "releasing", releasing: true}, {name: "container", container: true}}
	ours := map[string]time.Duration{}
	for _, k := range cases {
		t.Run(k.name, func(t *testing.T) {
			gap := r.crash(t, k)
			ours[k.name] = gap
			harness.Target(t, "interruption", gap, "at most 15s", gap <= 15*time.Second)
		})
	}
	t.Run("doctor", func(t *testing.T) {
		if out, log, _ := run(t, r.c, "doctor", "-o", "json"); !strings.Contains(out, "CRASH_REASSIGNED") ||
			strings.Contains(out, "FOREIGN") {
			t.Errorf("doctor says:\n%s%s", out, log)
		}
	})
	r.spareLiveBrokers(t)
	for _, p := range slices.Backward(r.instances) {
		p.stop(t)
	}
	r.instances = nil
	for _, k := range cases[:2] {
		t.Run("Pulsar-"+k.name, func(t *testing.T) {
			theirs := r.crash(t, k)
			for _, like := range cases[:3] {
				if gap, ran := ours[like.name]; ran && like.restart == k.restart {
					harness.Target(t, like.name+" under Ballast", gap, fmt.Sprint("at most a third of ", theirs),
						3*gap <= theirs)
				}
			}
		})
	}
	r.requireDelivery(t)
}

// crash plays one case, and returns the longest interruption of a topic.
func (r *crashRig) crash(t *testing.T, k crashCase) time.Duration {
	victim := r.nextVictim(t, k.ownsLock)
	orphans, begun := bundlesOf(t, r.c, r.ns, victim), time.Now()
	if len(orphans) == 0 || k.ownsLock != (brokerOf(t, r.c, topics.Leader) == victim) {
		t.Fatalf("%s does not have its role; it owns %v", victim.ID, orphans)
	}
	if k.container {
		victim.Kill(t)
	} else {
		victim.Crash(t)
	}
	t.Logf("%s: %s has died", time.Now().Format(time.StampMilli), victim.ID)
	if k.releasing {
		if err := channelWriter(connect(t, r.c)).Release(t.Context(), orphans[0], victim.ID, r.c.Live()[0].ID); err != nil {
			t.Fatal(err)
		}
	}
	if k.restart {
		time.Sleep(5 * time.Second)
		victim.Revive(t)
	}
	awaitDelivery(t, r.load)
	r.awaitJava(t, "stall ", r.javaStalls+len(orphans))
	inGo, inJava := r.takeGaps(t)
	harness.Figure(t, "interruption in Go", inGo.Round(100*time.Millisecond))
	harness.Figure(t, "interruption in Java", inJava.Round(100*time.Millisecond))
	switch {
	case k.container:
		victim.Start(t)
	case !k.restart:
		victim.Revive(t)
	}
	if len(r.instances) > 0 {
		requireReassigned(t, r.c, begun, orphans)
	}
	requireOneOwner(t, r.c, r.ns)
	return max(inGo, inJava).Round(100 * time.Millisecond)
}

// spareLiveBrokers plays the faults that look like a crash to one witness, or for a moment.
func (r *crashRig) spareLiveBrokers(t *testing.T) {
	deaths := func() (n int) {
		for _, p := range r.instances {
			n += strings.Count(string(p.logFrom(0)), "a broker is dead")
		}
		return n
	}
	play := func(name string, fault func(*testing.T, *harness.Broker)) {
		t.Run(name, func(t *testing.T) {
			victim, begun, before := r.nextVictim(t, name == "pause"), time.Now(), deaths()
			fault(t, victim)
			awaitDelivery(t, r.load)
			if forced := reassignments(t, r.c, begun); len(forced) > 0 || deaths() > before {
				t.Errorf("%s counted as dead; reassigned: %+v", victim.ID, forced)
			}
		})
	}
	keeps := func(t *testing.T, b *harness.Broker, fault func()) {
		before := bundlesOf(t, r.c, r.ns, b)
		fault()
		time.Sleep(3 * time.Second)
		if after := bundlesOf(t, r.c, r.ns, b); !slices.Equal(before, after) {
			t.Errorf("%s had %v, and now has %v", b.ID, before, after)
		}
	}
	play("cut-off", func(t *testing.T, b *harness.Broker) {
		keeps(t, b, func() {
			defer firewall(t, fmt.Sprintf("-p tcp -d %s -m owner --gid-owner %d -j REJECT", b.IP, firstGroup))()
			time.Sleep(20 * time.Second)
		})
	})
	play("pause", func(t *testing.T, b *harness.Broker) {
		keeps(t, b, func() {
			b.Pause(t)
			time.Sleep(10 * time.Second)
			b.Start(t)
		})
	})
	play("graceful", func(t *testing.T, b *harness.Broker) {
		b.Stop(t)
		time.Sleep(5 * time.Second)
		b.Start(t)
	})
}

// Of five brokers, four are at 50% and one at 35%. After a busy one has died, the busiest survivor is near the mean,
// which no placement can beat, and no bundle moves twice in five minutes.
func TestOrphansArePlacedByLoad(t *testing.T) {
	full(t)
	const size, capacity = 8192, 60.0 // bytes, and the messages per second that fill a NIC
	o := crashOptions()
	o.Brokers = 5
	o.Conf["loadBalancerOverrideBrokerNicSpeedGbps"] = fmt.Sprint(capacity * size * 2 * 8 / 1e9)
	c := pool.Fresh(t, o)
	ns := c.CreateNamespace(t, 40)
	c.Place(t, ns, c.Brokers()...)
	keeper, followers := pulsarRoles(t, c)
	placeSystemBundles(t, c, keeper)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 1, Exponent: 0.4, Seed: 1})
	points := func() map[string]float64 {
		sums, owners := map[string]float64{}, c.Owners(t, ns)
		for _, topic := range layout {
			sums[owners[topic.Bundle]] += 100 * topic.Rate / capacity
		}
		return sums
	}
	victim, light, sums, owners := followers[0], followers[1], points(), c.Owners(t, ns)
	for i, topic := range layout {
		level := 50.0
		if owners[topic.Bundle] == light.ID {
			level = 35
		}
		layout[i].Rate *= level / sums[owners[topic.Bundle]]
	}
	c.SetDynamic(t, sheddingEnabled, "false")
	load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Size: size, Scheduled: true})
	load.AwaitFlow(t)
	time.Sleep(2 * time.Minute) // a whole period of statistics
	governEverywhere(t, c, "traffic explained")
	harness.Figure(t, "before, %", fmt.Sprintf("%.0f", slices.Sorted(maps.Values(points()))))
	channel, err := connect(t, c).Subscribe(t.Context(), topics.ServiceUnitState, topics.SubscribeOptions{})
	if err != nil {
		t.Fatal(err)
	}
	orphans, begun := bundlesOf(t, c, ns, victim), time.Now()
	victim.Crash(t)
	requireReassigned(t, c, begun, orphans)
	after := slices.Sorted(maps.Values(points()))
	const best = (4*50 + 35) / 4.0
	harness.Require(t, "after, %", fmt.Sprintf("%.0f", after), fmt.Sprintf("within 10 points of %.0f", best),
		slices.Max(after) <= best+10)

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	moves := map[string]int{}
	for m, err := channel.Receive(ctx); err == nil; m, err = channel.Receive(ctx) {
		d, err := event.Decode[event.ServiceUnitStateData](m.Payload)
		if err == nil && d.State == event.Owned && event.NamespaceOf(m.Key) == ns {
			moves[m.Key]++
		}
	}
	harness.Figure(t, "bundles moved", fmt.Sprintf("%d, of which %d were orphans", len(moves), len(orphans)))
	most := slices.Max(slices.AppendSeq([]int{0}, maps.Values(moves)))
	harness.Require(t, "moves of one bundle", most, "1", most == 1)
	requireNoLoss(t, load)
}
