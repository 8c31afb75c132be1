package replay

import (
	"math"
	"testing"

	"github.com/ballast-lb/ballast/internal/sim/recording"
)

func TestUnmeasuredPartsShareTheirParent(t *testing.T) {
	whole := &recording.Sample{At: 1000, Bundles: []recording.Bundle{{Name: "t/n/0x00000000_0x40000000", Owner: "a",
		Measured: true, Topics: 12, Traffic: recording.Traffic{BytesIn: 400}}}}
	split := &recording.Sample{At: 6000, Bundles: []recording.Bundle{{Name: "t/n/0x00000000_0x10000000", Owner: "b"},
		{Name: "t/n/0x10000000_0x40000000", Owner: "a"}}}
	var owners, d Demands
	owners.track(whole)
	if moves := owners.track(split); len(moves) != 1 || moves[0].topics != 3 {
		t.Errorf("moves are %+v, want one with 3 topics", moves)
	}
	parent, err := d.Of(whole)
	if err != nil {
		t.Fatal(err)
	}
	parts, err := d.Of(split)
	if err != nil || len(parts) != 2 || math.Abs(parts[0].Traffic.BytesIn-100) > 1e-6 {
		t.Fatalf("parts are %+v (%v), want 100 and 300 bytes/s", parts, err)
	}
	if sum, ok := trafficOfParts(&parent[0], parts); !ok || sum != parent[0].Traffic {
		t.Errorf("the parts sum to %+v (%t)", sum, ok)
	}
	if _, ok := trafficOfParts(&parent[0], parts[1:]); ok {
		t.Error("one part covers the parent")
	}
}
