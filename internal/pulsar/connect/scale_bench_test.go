//go:build unix

package connect_test

import (
	"fmt"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"
)

// BenchmarkLeader runs a whole leader for two minutes on brokers with 1,000 topics each, in 20 bundles. One broker
// surges halfway through. CPU time and memory include those of the mock and its topics, so run each size on its own.
func BenchmarkLeader(b *testing.B) {
	for _, brokers := range []int{30, 300} {
		b.Run(fmt.Sprint("brokers=", brokers), func(b *testing.B) {
			for b.Loop() {
				leadLargeCluster(b, brokers)
			}
		})
	}
}

func leadLargeCluster(b *testing.B, brokers int) {
	m := newMock(brokers, 20*brokers, 20*brokers)
	m.latency, m.listsAll = 2*time.Millisecond, true
	for _, ns := range m.namespaces {
		ns.topics = 50
	}
	p := m.govern(b, "leader")
	time.Sleep(40 * time.Second)
	before, used := len(p.planTimes()), cpuTime(b)
	time.Sleep(15 * time.Second)
	m.multiplyTraffic(0, 7)
	time.Sleep(65 * time.Second)
	took := p.planTimes()[before:]
	if len(took) == 0 || p.take()["unload"] == 0 {
		b.Fatalf("nothing moved in %d cycles", len(took))
	}
	slices.Sort(took)
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	b.ReportMetric(1000*(cpuTime(b)-used).Seconds()/float64(len(took)), "CPU-ms/cycle")
	b.ReportMetric(1000*took[len(took)/2].Seconds(), "median-ms/cycle")
	b.ReportMetric(1000*took[len(took)-1].Seconds(), "longest-ms/cycle")
	b.ReportMetric(float64(memory.Sys)/1e6, "peak-MB")
}

// planTimes returns how long each cycle took from the start of its observation until its plan was stored.
func (p *process) planTimes() []time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.planned)
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
