package leader_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/balance/strategies"
)

// With the default strategy and noisy but balanced load, a crash must not cause moves.
func TestFailoverOnNoisyLoad(t *testing.T) {
	layered, err := settings.Resolve("4.2.4",
		settings.ClusterLayer("test", map[string]string{"loadManagerClassName": townManager}))
	if err != nil {
		t.Fatal(err)
	}
	moves := func(seed uint64, crash bool) int {
		w, noise := newTown(seed, 24), rand.New(rand.NewPCG(seed, 2))
		defer w.stop()
		if w.manager, _, err = strategies.New(layered); err != nil {
			t.Fatal(err)
		}
		for i, name := range w.bundles() {
			w.owners[name] = w.brokers[i%3]
		}
		p, before := w.start(), 0
		for minute := range 20 {
			for _, name := range w.bundles() {
				w.weights[name] = 5e6 * (0.4 + 1.2*noise.Float64())
			}
			if minute == 15 {
				if before = len(w.requests); crash {
					p.kill()
					w.start()
				}
			}
			w.run(time.Minute)
		}
		return len(w.requests) - before
	}
	with, without := 0, 0
	for seed := range uint64(5) {
		with, without = with+moves(seed, true), without+moves(seed, false)
	}
	t.Logf("%d moves after a failover, %d without one", with, without)
	if with > without+2 {
		t.Error("the failover caused moves")
	}
}
