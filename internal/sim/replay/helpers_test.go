package replay

import (
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const startMillis = 1767225600000

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func noProgress(float64) {}

func newWriter(t testing.TB, dir string, maxBytes int64, set ...recording.Setting) *recording.Writer {
	t.Helper()
	w, err := recording.NewWriter(recording.Options{Dir: dir, MaxBytes: maxBytes, Start: recording.Start{
		Program: "test", Cluster: "test", PulsarVersion: "4.2.4", LoadManager: extensible.Class, Settings: set}})
	check(t, err)
	return w
}

func open(t testing.TB, path string) *recording.Recording {
	t.Helper()
	rec, err := recording.Open(path)
	check(t, err)
	return rec
}

func compare(t testing.TB, path string, o Options) *Comparison {
	t.Helper()
	if o.Strategy.Name == "" {
		o.Strategy = scoreboard.Ballast()
	}
	if o.Progress == nil {
		o.Progress = noProgress
	}
	c, err := Compare(t.Context(), open(t, path), o)
	check(t, err)
	return c
}

// bundle has five topics. A rate of 100 uses 1% of a broker of sampleOf.
func bundle(namespace, owner int, rate float64) recording.Bundle {
	return recording.Bundle{Name: fmt.Sprintf("tenant/ns%05d/0x00000000_0xffffffff", namespace), Owner: brokerID(owner),
		Measured: true, Topics: 5, Producers: 5, Consumers: 5, Traffic: recording.TrafficOf(rate, rate, 1e3*rate, 1e3*rate)}
}

func brokerID(i int) string { return simulate.BrokerID(100 + i) }

// sampleOf derives the brokers' reports from their bundles.
func sampleOf(elapsed time.Duration, brokers int, bundles []recording.Bundle) *recording.Sample {
	s, sums := &recording.Sample{At: startMillis + elapsed.Milliseconds(), Bundles: bundles}, map[string]simulate.Traffic{}
	for _, b := range bundles {
		sums[b.Owner] = sums[b.Owner].Plus(trafficOf(b.Traffic))
	}
	for i := range brokers {
		t := sums[brokerID(i)]
		s.Brokers = append(s.Brokers, recording.Broker{ID: brokerID(i), Reporting: true,
			CPU:     recording.Usage{Usage: float32(t.MsgIn+t.MsgOut) / 100, Limit: 200},
			Traffic: recording.TrafficOf(t.MsgIn, t.MsgOut, t.BytesIn, t.BytesOut)})
	}
	return s
}

// synthesize records a sample every 5 s. A nil sample is left out.
func synthesize(t testing.TB, length time.Duration, sample func(time.Duration) *recording.Sample) (dir string) {
	dir = t.TempDir()
	w := newWriter(t, dir, 0)
	for at := time.Duration(0); at <= length; at += 5 * time.Second {
		if s := sample(at); s != nil {
			w.WriteSample(s)
			check(t, w.Flush())
		}
	}
	check(t, w.Close())
	return dir
}
