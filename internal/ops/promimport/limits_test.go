package promimport

import (
	"fmt"
	"math"
	"testing"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/ops/promimport/promtest"
	"github.com/ballast-lb/ballast/internal/sim/recording"
)

// sized has a broker of each size, with so many cores and 10 Mbit/s for each. Half of every broker is in use.
func sized(sizes ...float64) *promtest.Server {
	s := &promtest.Server{Scrape: 60}
	for i, size := range sizes {
		s.Broker(at(i+1), fmt.Sprint("b", i+1), constant(50))
		s.Add("process_cpu_seconds_total", func(at int64) float64 { return float64(at-minute(-60)) * size / 2 }, at(i+1))
		s.Add("pulsar_lb_bandwidth_in_usage", constant(50), at(i+1))
		for k := range 5 {
			s.Bundle(at(i+1), fmt.Sprint("t/", i, k, whole), constant(125*size))
		}
	}
	return s
}

func (r imported) hasSizes(t *testing.T, want ...float64) {
	t.Helper()
	samples := r.samples(t)
	for i, b := range samples[len(samples)-1].Brokers {
		if math.Abs(float64(b.CPU.Limit)/100-want[i])+math.Abs(float64(b.BandwidthIn.Limit)/1e4-want[i]) > 0.01 {
			t.Errorf("want size %v: %+v", want[i], b)
		}
	}
}

func TestUnequalSizesAreInferredFromUsage(t *testing.T) {
	r := mustImport(t, sized(2, 4, 8), halfHour())
	r.hasSizes(t, 2, 4, 8)
	r.says(t, "CPU limits are 2 to 8 cores: inferred from usage for 3 brokers", "0.02 to 0.08 Gbit/s",
		"CPU limits differ, and not all are the cluster's own")
	if c := r.compare(t); c.Recorded.MeanImbalance > 1.01 || c.Simulated.TopicsMoved > 0 {
		t.Errorf("imbalance %.2f, %d topics moved", c.Recorded.MeanImbalance, c.Simulated.TopicsMoved)
	}
}

func TestSimilarSizesCountAsEqual(t *testing.T) {
	r := mustImport(t, sized(3.5, 4, 5), halfHour())
	r.hasSizes(t, 4, 4, 4)
	r.says(t, "Warnings: \n", "CPU limits are 4 cores", "CPU usage suggests limits from 3.5 to 5 cores")
}

func TestBrokerThatTheClusterLacksKeepsItsOwnSize(t *testing.T) {
	o := halfHour()
	o.Cluster.Name = "east"
	for id, size := range map[string]float32{"b1:8080": 2, "b3:8080": 8} {
		o.Cluster.Sample.Brokers = append(o.Cluster.Sample.Brokers, recording.Broker{ID: id, Reporting: true,
			CPU: recording.Usage{Limit: 100 * size}, BandwidthIn: recording.Usage{Limit: 1e4 * size}})
	}
	r := mustImport(t, sized(2, 4, 8), o)
	r.hasSizes(t, 2, 4, 8)
	r.says(t, "from the cluster for 2 brokers, inferred from usage for 1 broker")
}

func TestGivenLimitsThatUsageContradictsAreReported(t *testing.T) {
	o := halfHour()
	o.Capacity = load.Capacity{CPU: 400, BandwidthIn: 4e4}
	r := mustImport(t, sized(2, 4, 8), o)
	r.hasSizes(t, 4, 4, 4)
	r.says(t, "CPU limits were given, but", "Network limits were given, but")
	mustImport(t, sized(8, 8, 8), o).says(t, "Warnings: \n")
}

func TestOverrideEntriesAreNotMerged(t *testing.T) {
	o := halfHour()
	o.Capacities = map[string]load.Capacity{"*": {CPU: 600, BandwidthIn: 6e4}, "b2:8080": {CPU: 400}}
	mustImport(t, sized(4, 4), o).hasSizes(t, 6, 4)
}

func TestOverridesOfAVirtualNICAreNoContradiction(t *testing.T) {
	o := halfHour()
	o.Cluster.Name = "east"
	o.Capacities = map[string]load.Capacity{"b1:8080": {BandwidthIn: 1e4}, "b2:8080": {BandwidthIn: 3e4}}
	for id := range o.Capacities {
		o.Cluster.Sample.Brokers = append(o.Cluster.Sample.Brokers, recording.Broker{ID: id, Reporting: true,
			CPU: recording.Usage{Limit: 400}, BandwidthIn: recording.Usage{Limit: 4e4}})
	}
	mustImport(t, sized(4, 4), o).says(t, "Warnings: \n")
}

// b3 has four cores too, and is idle while it is not scraped.
func TestScrapeGapDoesNotShrinkABroker(t *testing.T) {
	s, scraped := sized(4, 4), constant(50).Except(minute(5), minute(22))
	s.Broker(at(3), "b3", scraped)
	s.Add("process_cpu_seconds_total", func(at int64) float64 {
		return 0*scraped(at) + 2*float64(at-minute(-60)-min(max(at-minute(5), 0), 17*60))
	}, at(3))
	mustImport(t, s, halfHour()).says(t, "CPU limits are 4 cores: inferred from usage for 3 brokers")
}

// guessing describes a cluster whose brokers have not published their limits. Their settings suggest so many cores.
func guessing(cores ...float32) Options {
	o := halfHour()
	o.Cluster.Name = "east"
	for i, n := range cores {
		o.Cluster.Sample.Brokers = append(o.Cluster.Sample.Brokers, recording.Broker{ID: fmt.Sprint("b", i+1, ":8080"),
			Reporting: true, Estimated: true, CPU: recording.Usage{Limit: 100 * n}})
	}
	return o
}

func TestGuessedCPULimitsYieldToUsage(t *testing.T) {
	given := guessing(16, 16, 16)
	given.Capacity.CPU = 400
	for name, c := range map[string]struct {
		o          Options
		used, want []float64
		source     string
	}{
		"a quota below the cores": {guessing(2, 2, 2), []float64{0.3, 0.3, 0.3}, []float64{0.3, 0.3, 0.3}, "inferred"},
		"one setting for all":     {guessing(4, 4, 4), []float64{2, 4, 8}, []float64{2, 4, 8}, "inferred"},
		"one busy host":           {guessing(4, 4, 8), []float64{2, 4, 8}, []float64{4, 4, 8}, "guessed"},
		"given":                   {given, []float64{4, 4, 4}, []float64{4, 4, 4}, "from flags"},
	} {
		t.Run(name, func(t *testing.T) {
			r := mustImport(t, sized(c.used...), c.o)
			r.says(t, "cores: "+c.source)
			samples := r.samples(t)
			for i, b := range samples[len(samples)-1].Brokers {
				if math.Abs(float64(b.CPU.Limit)/100-c.want[i])+math.Abs(float64(b.CPU.Usage/b.CPU.Limit)-0.5) > 0.01 {
					t.Errorf("want half of %v cores: %+v", c.want[i], b.CPU)
				}
			}
		})
	}
}
