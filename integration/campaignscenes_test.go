//go:build integration

package integration

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/campaign"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// lightRate is the messages per second of each broker in the situations that are not about load.
const lightRate = 32

// stagger is the time by which a round delays its fault, so that the rounds cover the brokers' statistics interval.
func stagger(run campaign.Run) time.Duration {
	return time.Duration(run.Round-1) * time.Minute / campaign.Rounds
}

// stageFullLink takes one Modular broker from 45% to 140% of its link. Brokers report their links' true speed, without
// which Pulsar's shedder would see nothing.
func stageFullLink(t *testing.T, run campaign.Run) scene {
	r := startLinkRig(t, linkCase{harness.Modular, "true", run.Side})
	for _, p := range r.instances {
		p.says(t, "took over", 2*time.Minute)
	}
	r.watch(t, linkWarmUp+stagger(run))
	r.catchUp(t, 3*time.Second)
	return scene{load: r.base.load, instances: r.instances,
		begin:   func() { r.offer((run.Round-1)%len(r.links), 1.4) },
		settled: func() bool { return slices.Max(r.offered()) < 1 },
		end: func() {
			for i := range r.links {
				r.limit(t, i, 10*linkBits, harness.DeepQueue)
			}
		}}
}

// stageCPUSurge takes one Modular broker from 45% to 110% of its CPU quota. All clients are Go clients. The rates are
// found before the balancer starts, so Ballast's own cost to the brokers counts against it.
func stageCPUSurge(t *testing.T, run campaign.Run) scene {
	r := startSurgeRigWith(t, surgeCase{harness.Modular, "CPU", time.Minute, run.Side}, traffic.Options{Scheduled: true})
	r.rest(t, time.Now().Add(surgeRest+r.interval)) // as long as settle, and it follows the host's drift
	r.startBalancer(t)
	r.watch(t, time.Now().Add(30*time.Second+stagger(run)))
	var overload time.Duration
	var last time.Time // of an overload, or the start of the surge
	return scene{load: r.load,
		begin: func() {
			r.load.SetRates(r.rates((run.Round - 1) % len(r.c.Brokers())))
			last = time.Now()
		},
		settled: func() bool {
			if step, used := r.tick(t); slices.Max(used) > overloadLevel {
				overload, last = overload+step, time.Now()
			}
			return time.Since(last) >= surgeHold
		},
		end: func() {
			harness.Figure(t, campaign.OverloadFigure, seconds(overload))
			harness.Figure(t, campaign.RelievedFigure, time.Since(last) >= linkWell)
		},
		arose: func() bool { return overload > 0 }}
}

// stageCrash kills the process of an Extensible follower, which stays down. It is one of three brokers, so it owns
// Ballast's topics in one of the three rounds. On Modular, Ballast leaves a crash to Pulsar.
func stageCrash(t *testing.T, run campaign.Run) scene {
	r := startLightRig(t, run, crashOptions())
	keeper, followers := pulsarRoles(t, r.c)
	victim := followers[run.Round%len(followers)]
	if run.Round == campaign.Rounds {
		keeper = victim
	}
	placeSystemBundles(t, r.c, keeper)
	s := lightScene(t, run, r, 30*time.Second)
	s.begin = func() { victim.Crash(t) }
	return s
}

// stageStuckSubscription makes the dispatcher of one Java consumer on Modular wait for a read that its cursor has
// dropped. In the second round, it waits for no read instead, which is the state that Pulsar's detector is meant for.
func stageStuckSubscription(t *testing.T, run campaign.Run) scene {
	o := lightModular()
	o.Stuck = true
	r := startLightRig(t, run, o)
	s, topic := lightScene(t, run, r, surgeRest+stagger(run)), r.layout[3]
	fault := harness.LostRead
	if run.Round == 2 {
		fault = harness.MissedRead
	}
	s.begin = func() { r.c.Brokers()[r.owner(topic)].Stick(t, topic.Name, fault) }
	s.end = func() {
		harness.Eventually(t, time.Minute, "the topic is unloaded", func(ctx context.Context) error {
			return r.c.Do(ctx, http.MethodPut, adminPathOf(topic.Name)+"/unload", nil)
		})
	}
	return s
}

// stageRollingRestart restarts three Modular brokers. Pulsar alone does so as its guide says: gracefully, with shedding
// disabled, with a pause after each broker, and its leader last.
func stageRollingRestart(t *testing.T, run campaign.Run) scene {
	r := startLightRig(t, run, lightModular())
	s := lightScene(t, run, r, surgeRest)
	if run.Side == campaign.Ballast {
		s.begin = func() {
			succeeds(t, slices.Concat([]string{"rollout", "restart", "--execute", "--restart-with", restarts(t, r.c)},
				everywhere(r.c))...)
		}
		return s
	}
	s.begin = func() {
		r.c.SetDynamic(t, sheddingEnabled, "false")
		leader, followers := pulsarRoles(t, r.c)
		for _, b := range append(followers, leader) {
			b.Stop(t)
			b.Start(t)
			time.Sleep(10 * time.Second) // for its first load report
		}
		r.c.SetDynamic(t, sheddingEnabled, "true")
	}
	return s
}

// lightModular is crashOptions for Modular brokers that do not crash.
func lightModular() harness.Options {
	o := crashOptions()
	o.Manager, o.Supervised = harness.Modular, false
	o.Conf["brokerShutdownTimeoutMs"] = "60000" // Pulsar's default
	return o
}

// startLightRig returns a cluster with the clients of a linkRig at lightRate, no limit on its links, and no balancer.
func startLightRig(t *testing.T, run campaign.Run, o harness.Options) *surgeRig {
	if run.Side == campaign.Pulsar {
		maps.Copy(o.Conf, pulsarAlone(o.Manager))
	}
	r := &linkRig{base: &surgeRig{c: pool.Fresh(t, o), calmRate: lightRate}}
	r.base.c.SetDynamic(t, sheddingEnabled, "false")
	r.startClients(t, surgeDir(t))
	return r.base
}

// lightScene starts Pulsar's shedder, or a leader and a standby of Ballast. It returns after a calm, which includes
// their start.
func lightScene(t *testing.T, run campaign.Run, r *surgeRig, calm time.Duration) scene {
	s, end := scene{load: r.load}, time.Now().Add(calm)
	r.c.SetDynamic(t, sheddingEnabled, "true") // Pulsar's default, which Ballast takes over
	if run.Side == campaign.Ballast {
		s.instances = []*program{governEverywhere(t, r.c, "took over"), governEverywhere(t, r.c, "standing by")}
	}
	time.Sleep(max(time.Until(end), linkWarmUp))
	return s
}
