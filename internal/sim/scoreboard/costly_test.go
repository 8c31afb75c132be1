package scoreboard

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Whatever causes the CPU that traffic does not explain, every broker ends near the mean of 62%, and only a busy host
// is ever blamed.
func TestUnexplainedCPUIsBalanced(t *testing.T) {
	for _, name := range []string{"unbatched", "costly-bundle", "busy-host"} {
		for _, kind := range []simulate.Kind{simulate.Extensible, simulate.Modular} {
			for _, interval := range []int64{15, 60, 180} {
				x, moves, blamed := named(name, 30*time.Minute), 0, false
				x.Settle, x.Config.Settings.StatsUpdateFrequencyInSecs = 7*time.Minute, interval
				r, err := drive.Shipped{Kind: kind, Ended: func(cy *engine.Cycle) {
					moves += len(cy.Outcomes)
					for _, advice := range cy.Plan.Advice {
						blamed = blamed || advice.Why.Code == "HOST_HAS_OTHER_WORK"
					}
				}}.Run(t.Context(), x)
				if err != nil {
					t.Fatal(err)
				}
				if end := r.Samples[len(r.Samples)-1].Peak; end > 0.72 || moves > 20 || blamed && name != "busy-host" {
					t.Errorf("%s, %v, statistics every %ds: ends at %.2f after %d moves; host blamed: %v", name, kind,
						interval, end, moves, blamed)
				}
			}
		}
	}
}

// On real brokers at 95%, 34% and 34%, moving three quarters of the unbatched producers left 55%, 85% and 85%.
func TestLargeExcessIsNotMovedInFull(t *testing.T) {
	const each = 24
	x := town{seed: 1, sizes: alike(3), bundles: 3 * each, load: 0.34, length: time.Minute}.scenario()
	x.Settle = 7 * time.Minute
	bundles, all := x.Config.Namespaces[0].Bundles, 0.0
	for i := 0; i < len(bundles); i += 3 {
		bundles[i].Traffic.CPU = 4 * (94.0 - 34) / each
		all += bundles[i].Traffic.BytesIn
	}
	r, err := drive.Shipped{}.Run(t.Context(), x)
	if err != nil {
		t.Fatal(err)
	}
	moved := 0.0
	for _, m := range r.Cluster.Moves() {
		moved += m.Traffic.BytesIn / all
	}
	if end := r.Samples[len(r.Samples)-1].Peak; end > 0.65 || moved > 0.5 {
		t.Errorf("%.2f of the broker's traffic moved and the peak is %.2f, want at most 0.5 and 0.65", moved, end)
	}
}

// A real broker with a busy host and little traffic shed all its bundles, and at once received 24 others.
func TestABrokerReceivesNothingUntilItsReliefIsConfirmed(t *testing.T) {
	for _, load := range []float64{0.01, 0.05, 0.2} {
		x := town{seed: 1, sizes: alike(8), bundles: 48, load: load, background: 4 * (69 - 100*load),
			length: 90 * time.Second}.scenario()
		x.Settle = 7 * time.Minute
		for i := range x.Config.Brokers {
			x.Config.Brokers[i].Background.CPU += 4 * 30 // an idle broker on a small quota
		}
		r, err := drive.Shipped{}.Run(t.Context(), x)
		if err != nil {
			t.Fatal(err)
		}
		moves := r.Cluster.Moves()
		if len(moves) == 0 {
			t.Fatalf("at %v, nothing moved", load)
		}
		for _, m := range moves {
			if m.To == moves[0].From {
				t.Fatalf("at %v, %s moved to the overloaded broker; %d moves in all", load, m.Bundle, len(moves))
			}
		}
	}
}

// A relief holds while its moves run, although they take traffic from the broker.
func TestAReliefIsNotUndone(t *testing.T) {
	x := town{seed: 1, sizes: alike(3), bundles: 24, load: 0.44, length: 90 * time.Second}.scenario()
	x.Settle = 7 * time.Minute
	costly := make([]simulate.Bundle, 8)
	for i := range costly {
		costly[i] = simulate.Bundle{Owner: simulate.BrokerID(0), NumTopics: 2, Traffic: carrying(0.01 * full)}
		costly[i].Traffic.CPU = 4 * 5.5
	}
	for i := range x.Config.Namespaces[0].Bundles {
		b := &x.Config.Namespaces[0].Bundles[i]
		b.NumTopics, b.Shares, b.Traffic = 2, nil, carrying(0.055*full)
	}
	x.Config.Namespaces = append(x.Config.Namespaces, simulate.Namespace{Name: "public/costly", Bundles: costly})
	r, err := drive.Shipped{}.Run(t.Context(), x)
	if err != nil {
		t.Fatal(err)
	}
	moves := r.Cluster.Moves()
	if len(moves) == 0 || slices.ContainsFunc(moves, func(m simulate.Move) bool { return m.To == moves[0].From }) {
		t.Errorf("want moves off one broker and none back, got %+v", moves)
	}
}
