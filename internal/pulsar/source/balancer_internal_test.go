package source

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
)

// A bundle that nobody serves for a while has moved when it is served again; one that nobody wanted for long has not.
func TestWhatNobodyServesIsForgotten(t *testing.T) {
	for _, tc := range []struct {
		idle  time.Duration
		moves int
	}{{0, 1}, {2 * time.Minute, 1}, {9 * time.Minute, 1}, {12 * time.Minute, 0}} {
		now, l, moves := time.Unix(1000, 0), new(lookMoves), 0
		bundles := []balance.Bundle{{Name: "t/n/0x00000000_0x80000000", Owner: "a:1"},
			{Name: "t/n/0x80000000_0xffffffff", Owner: "b:1"}}
		pass := func(owner string, d time.Duration) {
			bundles[0].Owner = owner
			for end := now.Add(d); now.Before(end); {
				now = now.Add(30 * time.Second)
				snap := &balance.Snapshot{Now: now.UnixMilli(), Settings: settings.Defaults(), Bundles: slices.Clone(bundles),
					Brokers: []balance.Broker{{ID: "a:1"}, {ID: "b:1"}}}
				if ended := l.look(snap.Index()); ended != nil {
					moves += len(ended.Moves)
				}
			}
		}
		pass("a:1", 2*time.Minute)
		pass("", tc.idle)
		pass("b:1", 5*time.Minute)
		if moves != tc.moves {
			t.Errorf("not served for %v: %d moves, want %d", tc.idle, moves, tc.moves)
		}
	}
}
