package delay

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestAStallOutlastsAFailedProbeOnlyWhileNothingAnswers(t *testing.T) {
	for probe, want := range map[float64]bool{5: false, missedProbe: true} {
		var m Meter
		m.Add(Reading{At: 1000, Probe: &ProbeReading{Took: probe, Peers: 5}})
		for range leastStalls {
			m.Add(Reading{At: 2000, Port: &PortReading{RoundTrip: 1, Stall: 1000}})
		}
		m.Add(Reading{At: 3000, Port: &PortReading{Failed: true}})
		if got := Stalled(m.Readings()); got != want {
			t.Errorf("after a probe of %vms, stalled is %v", probe, got)
		}
	}
}

func TestMissedProbesBlameNoBrokerForSlowStorage(t *testing.T) {
	for name, tc := range map[string]struct {
		roundTrips []float64
		peerWrite  float64
		want       bool
	}{
		"only its own writes wait":  {want: true},
		"its client port is prompt": {roundTrips: []float64{1}},
		"a peer's writes wait too":  {peerWrite: 3000},
	} {
		own := &loadstate.DelayReadings{Missed: leastStalls, RoundTrips: tc.roundTrips,
			Queues: []loadstate.QueueReading{{Wait: 3000}}, Topics: []loadstate.TopicWait{{Write: 3000}}}
		excuseMissedProbes([]*loadstate.DelayReadings{own, nil, {Topics: []loadstate.TopicWait{{Write: tc.peerWrite}}}})
		if got := Stalled(own); got != tc.want {
			t.Errorf("%s: stalled is %v", name, got)
		}
	}
}

func TestOneSeriesOfProbesFindsAQueueAfterCalmOnes(t *testing.T) {
	m := Resume(Heard{Readings: &loadstate.DelayReadings{UsualRoundTrip: 0.2}}, false)
	for _, roundTrip := range []float64{0.3, 0.5, 2.7, 0.2, 63} {
		m.Add(Reading{Port: &PortReading{RoundTrip: roundTrip}})
	}
	further := 0
	for ; further < 10 && NeedsRoundTrips(m.Readings()); further++ {
		m.Add(Reading{Port: &PortReading{RoundTrip: 65}})
	}
	if !Queued(m.Readings()) || further != 4 {
		t.Errorf("after %d further probes, the round trips are %v", further, m.Readings().RoundTrips)
	}
}
