package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func (r *demoRig) with(do func(*simulate.Cluster) error) {
	r.Helper()
	var err error
	if failed := r.cluster.With(r.Context(), func(c *simulate.Cluster) { err = do(c) }); failed != nil || err != nil {
		r.Fatal(failed, err)
	}
}

func (r *demoRig) stuckTopics() (all map[string]simulate.Stuck) {
	r.with(func(c *simulate.Cluster) error {
		all = c.StuckTopics()
		return nil
	})
	return all
}

// stick makes a topic of a broker stuck, and returns its name.
func (r *demoRig) stick(broker string, kind loadstate.StuckKind) (topic string) {
	r.Helper()
	r.with(func(c *simulate.Cluster) error {
		topics, err := busyTopics(c, broker)
		if err != nil {
			return err
		}
		topic = topics[0].Name
		return c.Stick(topic, kind)
	})
	return topic
}

func TestEverySimulatedKindOfStuckTopicIsRemedied(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newDemoRig(t, 1).start()
		time.Sleep(30 * time.Second)
		for i, kind := range simulate.StuckKinds {
			d.stick(simulate.DemoBroker(i), kind)
		}
		if time.Sleep(90 * time.Second); len(d.stuckTopics()) > 0 {
			t.Errorf("still stuck: %v\n%s", d.stuckTopics(), d.command("log"))
		}
	})
}

func TestDoctorFindsAStuckTopicWithoutALeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newDemoRig(t, 1)
		if said := r.command("doctor", "--watch", "1s"); strings.Contains(said, "Nothing is wrong") ||
			!strings.Contains(said, "fenced topics, topics that do not load and absent clients were not") ||
			strings.Contains(said, "TOPIC_STUCK") || strings.Contains(said, "SWEEP_INCOMPLETE") {
			t.Errorf("without a fault:\n%s", said)
		}
		topic := strings.TrimPrefix(r.stick(demoStuck, loadstate.StuckSubscription), "persistent://")
		time.Sleep(10 * time.Second)
		if said := r.command("doctor", "--watch", "1s"); !strings.Contains(said, topic+" on "+demoStuck+" is stuck") {
			t.Errorf("%s is stuck:\n%s", topic, said)
		}
	})
}
