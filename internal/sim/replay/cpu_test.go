package replay

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/ballast-lb/ballast/internal/sim/recording"
)

func TestCPUNoiseIgnoresChangesOfTraffic(t *testing.T) {
	noise, random := cpuNoise{last: map[string]cpuReading{}}, rand.New(rand.NewPCG(1, 0))
	for i := range 4000 {
		level := float32(1 + i/4%2)
		b := recording.Broker{ID: "b", CPU: recording.Usage{Usage: 40 * level * float32(1+0.05*random.NormFloat64())},
			Traffic: recording.Traffic{BytesIn: 1e6 * level}}
		noise.add(&b)
		noise.add(&b) // a reading appears in many samples
	}
	if got := noise.deviation(); math.Abs(got-0.05) > 0.005 {
		t.Errorf("deviation = %v, want 0.05", got)
	}
}
