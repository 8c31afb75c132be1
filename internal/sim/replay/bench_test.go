package replay

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

var (
	benchLength  = flag.Duration("recorded", time.Hour, "length of the recording in BenchmarkReplay")
	benchBrokers = flag.Int("brokers", 100, "brokers in BenchmarkReplay, with 100 bundles each")
)

// largeCluster has 100 bundles per broker, with daily waves. All four rates of every bundle change every minute.
func largeCluster(brokers int) func(time.Duration) *recording.Sample {
	const perNamespace = 16
	rnd := rand.New(rand.NewPCG(1, 2))
	bundles, rates := make([]recording.Bundle, 100*brokers), make([]float64, 100*brokers)
	for i := range bundles {
		k := uint64(i % perNamespace)
		keys := event.Range{Lower: uint32(k << 28), Upper: uint32(min((k+1)<<28, 1<<32-1))}
		bundles[i], rates[i] = bundle(0, i%brokers, 0), 45*rnd.ExpFloat64()
		bundles[i].Name = fmt.Sprintf("tenant/ns%05d/%s", i/perNamespace, keys)
	}
	return func(at time.Duration) *recording.Sample {
		bundles = slices.Clone(bundles)
		for i := range bundles {
			if at == 0 || i%brokers%12 == int(at/(5*time.Second))%12 {
				rate := rates[i] * simulate.Daily{Phase: time.Duration(i%7) * time.Hour, High: 1.5, Low: 0.5}.Factor(at)
				noisy := func() float64 { return rate * (0.9 + 0.2*rnd.Float64()) }
				bundles[i].Traffic = recording.TrafficOf(noisy(), noisy(), 1e3*noisy(), 1e3*noisy())
			}
		}
		return sampleOf(at, brokers, bundles)
	}
}

// BenchmarkReplay reports the size of a recording, and the time and peak memory of comparing it.
func BenchmarkReplay(b *testing.B) {
	dir, size, peak := synthesize(b, *benchLength, largeCluster(*benchBrokers)), int64(0), uint64(0)
	for _, f := range open(b, dir).Files {
		size += f.Size
	}
	debug.FreeOSMemory()
	var c *Comparison
	for b.Loop() {
		next := 0.0
		c = compare(b, dir, Options{Progress: func(done float64) {
			if done >= next {
				var m runtime.MemStats
				runtime.ReadMemStats(&m)
				peak, next = max(peak, m.Sys-m.HeapReleased), done+0.001
			}
		}})
	}
	b.ReportMetric(float64(size)/1e6, "disk-MB")
	b.ReportMetric(float64(peak)/1e6, "peak-MB")
	b.ReportMetric(float64(c.Simulated.TopicsMoved), "topics-moved")
}
