package promimport

import (
	"context"
	"flag"
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/promimport/promtest"
	"github.com/ballast-lb/ballast/internal/ui/replayreport"
	"github.com/ballast-lb/ballast/topics/event"
)

var (
	benchLength  = flag.Duration("last", 2*time.Hour, "period to import in the benchmark")
	benchBrokers = flag.Int("brokers", 30, "brokers in the benchmark, with 100 bundles each")
)

// largeCluster has daily waves, and every rate changes at every scrape. One bundle in ten moves once.
func largeCluster(brokers int, length time.Duration) *promtest.Server {
	var daily [1440]float64
	for i := range daily {
		daily[i] = 1 + math.Sin(2*math.Pi*float64(i)/1440)/2
	}
	wave := func(at int64, broker int) float64 { return daily[(at/60+int64(broker%7)*60)%1440] }
	s := &promtest.Server{Scrape: 60}
	for b := range brokers {
		s.Broker(at(b), fmt.Sprint("broker-", b), func(at int64) float64 { return 45 * wave(at, b) })
	}
	for i := range 100 * brokers {
		k, b := uint64(i%16), i%brokers
		name := fmt.Sprintf("tenant/ns%05d/%s", i/16, event.Range{Lower: uint32(k << 28),
			Upper: uint32(min((k+1)<<28, math.MaxUint32))})
		size := -45 * math.Log((float64(i/brokers)+0.5)/100)
		rate := promtest.Value(func(at int64) float64 {
			noise := uint64(at+int64(i)<<32) * 0x9e3779b97f4a7c15
			return size * wave(at, b) * (0.9 + 0.2*float64((noise^noise>>29)*0xbf58476d1ce4e5b9>>54)/1024)
		})
		if i/brokers%10 == 5 {
			moved := epoch + int64(length.Seconds())*int64(i)/int64(100*brokers)
			s.Bundle(at((b+1)%brokers), name, rate.Between(moved, forever))
			rate = rate.Between(0, moved)
		}
		s.Bundle(at(b), name, rate)
	}
	return s
}

// BenchmarkImportAndReport measures the way from a server to the HTML report. Time and memory include the server.
func BenchmarkImportAndReport(b *testing.B) {
	server, o := largeCluster(*benchBrokers, *benchLength), halfHour()
	o.Last, o.Until = *benchLength, time.Unix(epoch, 0).Add(*benchLength)
	debug.FreeOSMemory()
	ctx, stop := context.WithCancel(b.Context())
	var watcher sync.WaitGroup
	var peak uint64
	watcher.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			peak = max(peak, m.Sys-m.HeapReleased)
		}
	})
	var importing time.Duration
	for b.Loop() {
		begun := time.Now()
		r := mustImport(b, server, o)
		importing = time.Since(begun)
		c := r.compare(b)
		if _, err := replayreport.New(c).HTML(); err != nil || c.Bundles != 100**benchBrokers || c.Segments != 1 {
			b.Fatalf("%d bundles in %d segments, error %v", c.Bundles, c.Segments, err)
		}
	}
	stop()
	watcher.Wait()
	b.ReportMetric(importing.Seconds(), "import-s")
	b.ReportMetric(float64(peak)/1e6, "peak-MB")
}
