package main

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func TestDemoDividesAHotScalableTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDemoRig(t, 1).start()
		d.press(stepScalable)
		d.watch(2 * time.Minute)
		if err := d.cluster.With(t.Context(), func(c *simulate.Cluster) {
			topic := c.Scalable(demoScalable)
			if halves := topic.Active(); len(halves) != 2 || halves[0].Owner() == halves[1].Owner() {
				t.Errorf("the active segments are %v, want two on different brokers", halves)
			}
			if len(topic.Skips) > 0 {
				t.Errorf("its subscription skipped messages at %v", topic.Skips)
			}
		}); err != nil {
			t.Fatal(err)
		}
		if peak, wait, _ := d.truth(); peak > 0.85 || wait > 0 {
			t.Errorf("the busiest broker is at %.2f, and clients wait %v", peak, wait)
		}
	})
}
