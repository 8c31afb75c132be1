//go:build integration

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/topics"
)

// A broker with a role gets a quarter of the CPU that it needs, under a leader and a standby, on limited links. Its
// clients recover, and so do those of a surge that begins on a healthy broker 20s later. A subtest is one cluster, such
// as Modular-true-Ballast, and has one for each role. The oracle runs only if -run selects subtests.
func TestStarvedBrokerIsEvacuated(t *testing.T) {
	full(t)
	balancers := ballastAnd("oracle")
	for _, manager := range []harness.Manager{harness.Modular, harness.Extensible} {
		for _, balancer := range balancers {
			s := linkCase{manager, "true", balancer}
			t.Run(s.String(), func(t *testing.T) {
				r := startLinkRig(t, s)
				r.base.calmRate *= starvedLevel / calmLevel
				r.play(t, r.roles(t)...)
				r.finish(t)
			})
		}
	}
}

// starvedLevel leaves two brokers enough capacity for the traffic of three and a surge.
const starvedLevel = 0.2

// roles starts the standby, and returns a scenario for each role that the starved broker can have.
func (r *linkRig) roles(t *testing.T) []scenario {
	c := r.base.c
	leader := scenario{"pulsar-leader", func(t *testing.T) {
		r.starve(t, func() *harness.Broker {
			id, err := c.Leader(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return c.Broker(id)
		})
	}}
	if r.balancer != "Ballast" {
		return []scenario{leader}
	}
	dir := filepath.Join(r.dir, "standby")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	governRecorded(t, c, dir, "")
	ownerOf := func(name, topic string) scenario {
		return scenario{name, func(t *testing.T) { r.starve(t, func() *harness.Broker { return brokerOf(t, c, topic) }) }}
	}
	load := topics.LocalBrokerData
	if r.manager == harness.Extensible {
		load = topics.BrokerLoadData
	}
	return append([]scenario{ownerOf("lock", topics.Leader), ownerOf("load", load), leader}, r.commandScenarios()...)
}

func (r *linkRig) starve(t *testing.T, role func() *harness.Broker) {
	const surgeAfter = 20 * time.Second
	c := r.base.c
	for i, topic := range r.base.layout { // an earlier scenario has emptied a broker
		c.Move(t, topic.Bundle, c.Brokers()[i/2%len(r.links)])
	}
	r.watch(t, 5*time.Second)
	r.catchUp(t, 3*time.Second)
	r.rest(t)
	victim := slices.Index(c.Brokers(), role())
	healthy := (victim + 1) % len(r.links)
	r.base.surgeRate = surgeLevel * linkBits / linkCost
	surge, first := r.base.rates(healthy), map[string]int{} // the owners before the fault
	for _, topic := range r.base.layout {
		first[topic.Name] = r.base.owner(topic)
	}

	cores, undo := c.Brokers()[victim].Throttle(t, 0.25)
	if r.balancer == "oracle" { // it knows that the broker can serve almost nothing
		r.bits[victim] = linkBits / 100
	}
	begun, surging := r.begin("starved"), false
	waited := make([]time.Duration, len(r.links)) // until when the clients of each broker's first topics were late
	recovered := false
	for !recovered && time.Since(begun) < surgeAfter+linkSurgeCap {
		if !surging && time.Since(begun) >= surgeAfter {
			r.base.load.SetRates(surge)
			r.phase, surging = "starved and surge", true
		}
		r.step(t)
		for _, topic := range r.waiting {
			waited[first[topic]] = r.recovery.Since(begun)
		}
		recovered = r.well(begun.Add(surgeAfter)) >= linkWell && slices.Max(r.offered()) < 1
	}
	harness.Figure(t, "starved", fmt.Sprintf("broker %d at %.2f cores; the brokers end at %s%%", victim+1, cores,
		percents(r.offered())))
	r.target(t, "recovery of its clients, s", waited[victim].Seconds(), 60)
	r.target(t, "recovery from the surge, s", max(0, waited[healthy]-surgeAfter).Seconds(), 60)
	if waited[victim] == 0 {
		t.Error("the starved broker's clients never waited, so the fault measures nothing")
	}
	if !recovered && r.balancer == "Ballast" {
		t.Errorf("clients have not recovered: %d topics are late", len(r.waiting))
	}
	undo()
	r.bits[victim] = linkBits
	r.offer(-1, 0)
	r.catchUp(t, 3*time.Second)
}
