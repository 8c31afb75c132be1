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

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

var (
	benchLength  = flag.Duration("recorded", time.Hour, "length of the recording in the benchmarks")
	benchBrokers = flag.Int("brokers", 100, "brokers in the benchmarks, with 100 bundles each")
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
	dir, peak := synthesize(b, *benchLength, largeCluster(*benchBrokers)), uint64(0)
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
	b.ReportMetric(diskMB(b, dir), "disk-MB")
	b.ReportMetric(float64(peak)/1e6, "peak-MB")
	b.ReportMetric(float64(c.Simulated.TopicsMoved), "topics-moved")
}

func diskMB(b *testing.B, dir string) (size float64) {
	for _, f := range open(b, dir).Files {
		size += float64(f.Size) / 1e6
	}
	return size
}

// BenchmarkRecordedEngine reports the size of what run --record writes for the same cluster.
func BenchmarkRecordedEngine(b *testing.B) {
	var config simulate.Config
	for i := range *benchBrokers {
		config.Brokers = append(config.Brokers, simulate.Broker{ID: brokerID(i), Cores: 2})
	}
	for b.Loop() {
		dir, sample, demands := b.ArtifactDir(), largeCluster(*benchBrokers), Demands{}
		r := &Recorder{Writer: newWriter(b, dir, 0)}
		feed := scenario.Change{After: -warmUp, Do: func(c *simulate.Cluster) error {
			c.Every(0, fineStep, func() bool {
				now, err := demands.Of(sample(c.Elapsed()))
				check(b, err)
				c.Feed(now)
				return true
			})
			return nil
		}}
		_, err := drive.Shipped{Stepped: func(e *engine.Engine, now time.Time, event engine.Event, out engine.Effects) {
			if r.Stepped(e, now, event, out); len(out.Planned) > 0 {
				check(b, r.Writer.Flush())
			}
		}}.Run(b.Context(), scenario.Scenario{Config: config, Settle: warmUp, Duration: *benchLength,
			Changes: []scenario.Change{feed}})
		check(b, err)
		check(b, r.Writer.Close())
		b.ReportMetric(diskMB(b, dir), "disk-MB")
	}
}
