package chaos

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// A move to a rival's broker begins half a second after a frame.
func TestARivalMustHaveLeftBeforeAMoveBegins(t *testing.T) {
	const source, destination, third, begun = "broker-3:8080", "broker-4:8080", "broker-5:8080", 1500 * time.Millisecond
	for name, c := range map[string]struct {
		done      time.Duration // when Ballast called the rival's move done
		nextOwner string        // of the rival, in the next frame
		breaks    bool
	}{
		"it has left":       {begun, third, false},
		"it leaves later":   {begun + time.Millisecond, third, true},
		"it was said to go": {begun, destination, true},
	} {
		x := &trace{Schedule: Schedule{Cluster: Cluster{Policies: true, Brokers: make([]Broker, 5)}}}
		group := x.Cluster.keptApart()
		mover, rival := group[0]+"/0x00000000_0xffffffff", group[1]+"/0x00000000_0xffffffff"
		for i, owner := range []string{destination, destination, c.nextOwner} {
			x.frames = append(x.frames, frame{at: time.Duration(i) * time.Second,
				brokers: []simulate.BrokerTruth{{ID: source, Running: true}},
				bundles: []bundle{{BundleTruth: simulate.BundleTruth{Name: rival, Namespace: group[1], Owner: owner}}}})
		}
		x.requests = []request{{at: begun, begun: begun, bundle: mover, source: source, destination: destination}}
		x.done = []request{{at: c.done, bundle: rival, destination: third}}
		if got := movesAgainstPolicy(x); (got != nil) != c.breaks {
			t.Errorf("%s: the violation is %v", name, got)
		}
	}
}
