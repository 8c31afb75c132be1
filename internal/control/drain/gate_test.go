package drain_test

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/topics/event"
)

// Brokers 0 and 1 form a pool. The busiest broker is outside it, and easy to replace.
func TestGateChecksEveryPoolAndItsLargestBroker(t *testing.T) {
	for name, tc := range map[string]struct {
		cores, mb float64 // of broker 0; broker 1 has 8 cores and 30 MB/s
		drained   []string
		open      bool
	}{
		"room":                    {8, 40, nil, true},
		"full pool":               {8, 150, nil, false},
		"busier but smaller peer": {2, 40, nil, false},
		"drained peer":            {8, 40, []string{loadtest.ID(1)}, false},
	} {
		snap := loadtest.New(tc.cores, 8, 8, 8).Add("t/a", 0, tc.mb, 1).Add("t/a", 1, 30, 1).Add("t/b", 2, 160, 1).Snapshot()
		snap.Leader, snap.Policies = loadtest.ID(0), policy.New([]policy.Isolation{
			{Name: "a", Namespaces: []string{"t/a"}, Primary: []string{"b-[01]"}},
			{Name: "b", Namespaces: []string{"t/b"}, Primary: []string{"b-[23]"}}}, nil, nil, nil)
		why := drain.Gate(drain.Facts{Snapshot: snap, Policies: engine.PolicyView(snap), CaughtUp: true, Room: true,
			Drained: tc.drained})
		if (len(why) == 0) != tc.open || !tc.open && why[0].Why.Code != drain.GateNoRoom.ID {
			t.Errorf("%s: %+v", name, why)
		}
	}
}

func TestGateCountsUsageBeyondTraffic(t *testing.T) {
	costly := loadtest.New(8, 8, 8, 8) // 80% from little traffic on broker 0, 68% on the others
	for i := range 16 {
		costly.Add("t/n", i%4, [...]float64{4, 34, 34, 34}[i%4], 1)
	}
	costly.Background[0] = 576
	bonded := loadtest.New(64, 64, 64) // NICs at 63%, each byte counted on the bond and on its member
	for i := range 30 {
		bonded.Add("t/n", i%3, 157.5, 1)
	}
	doubled := bonded.Snapshot()
	for i := range doubled.Brokers {
		d := doubled.Brokers[i].Load
		d.CPU.Limit, d.BandwidthIn.Limit, d.BandwidthOut.Limit = 64_000, 2e7, 2e7
		d.BandwidthIn.Usage, d.BandwidthOut.Usage = 2*d.BandwidthIn.Usage, 2*d.BandwidthOut.Usage
	}
	for want, f := range map[string]drain.Facts{
		"b-0:8080 uses 7": {Snapshot: costly.Snapshot()},
		"would be at 9":   {Snapshot: doubled},
	} {
		f.Snapshot.Leader, f.CaughtUp, f.Room = loadtest.ID(0), true, true
		why := drain.Gate(f)
		if len(why) == 0 || !strings.Contains(why[0].Why.Text+f.Caveat(why).Text, want) {
			t.Errorf("want a closed gate and %q: %v, %v", want, why, f.Caveat(why))
		}
	}
}

func TestGateClosesInAnOutageDespiteTraffic(t *testing.T) {
	for failing, want := range map[int]string{4: "ALL_BROKERS_UNHEALTHY", 3: "MOST_BROKERS_UNHEALTHY"} {
		for _, next := range []string{"", loadtest.ID(0)} {
			snap := loadtest.New(8, 8, 8, 8).Add("t/a", 0, 10, 1).Add("t/a", 1, 10, 1).Snapshot()
			snap.Leader = loadtest.ID(0)
			for i := range failing {
				snap.Brokers[i].Unhealthy = "HTTP 500"
			}
			if why := drain.Gate(drain.Facts{Snapshot: snap, CaughtUp: true, Next: next}); len(why) != 1 ||
				why[0].Why.Code != want {
				t.Errorf("%d brokers fail, next %q: %+v", failing, next, why)
			}
		}
	}
}

// With ownership in the metadata store, only the snapshot tells which bundles are in flight.
func TestGateWaitsForBundlesInFlightWithoutAChannel(t *testing.T) {
	for state, open := range map[event.ServiceUnitState]bool{event.Assigning: false, event.Free: true} {
		snap := loadtest.New(8, 8, 8).Add("t/a", 0, 10, 1).Add("t/a", 1, 10, 1).Add("t/a", 2, 10, 1).Snapshot()
		snap.Leader = loadtest.ID(0)
		for i := 1; i < 3; i++ {
			snap.Bundles[i].State, snap.Bundles[i].Owner, snap.Brokers[i].Bundles = state, "", nil
		}
		why := drain.Gate(drain.Facts{Snapshot: snap, CaughtUp: true})
		if open != (len(why) == 0) || !open && (why[0].Why.Code != drain.GateInFlight.ID ||
			!strings.Contains(why[0].Why.Text, "2 bundles are in flight, including "+snap.Bundles[1].Name)) {
			t.Errorf("%s: %+v", state, why)
		}
	}
}
