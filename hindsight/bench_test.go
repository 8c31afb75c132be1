package hindsight_test

import (
	"fmt"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// BenchmarkCycle is a cluster of 1,000 brokers and 100,000 bundles.
func BenchmarkCycle(b *testing.B) { benchmarkCycle(b, 1000) }

// BenchmarkTenfoldCycle is ten times that size.
func BenchmarkTenfoldCycle(b *testing.B) { benchmarkCycle(b, 10_000) }

// BenchmarkCycleWithNamespaces is BenchmarkCycle with three zones, 2,500 namespaces and 1,000 partitioned topics.
func BenchmarkCycleWithNamespaces(b *testing.B) {
	w, m := randomTown(1, 1000, 100_000).at(0.4), manager()
	for _, name := range []string{"from random owners", "half of the brokers empty"} {
		snap := w.look()
		for i, namespace := 0, 0; i < len(snap.Bundles); namespace++ {
			bundles := min([]int{4, 4, 8, 16, 16, 32, 112, 128}[namespace%8], len(snap.Bundles)-i)
			ns := fmt.Sprintf("t/n%04d", namespace)
			for k, r := range ranges(bundles) {
				snap.Bundles[i+k].Name, snap.Bundles[i+k].Namespace = ns+"/"+r.String(), ns
			}
			if i += bundles; namespace < 1000 {
				snap.Partitioned = append(snap.Partitioned,
					balance.PartitionedTopic{Name: "persistent://" + ns + "/p", Namespace: ns, Partitions: 16})
			}
		}
		for i := range snap.Brokers {
			snap.Brokers[i].Zone = fmt.Sprint(i % 3)
		}
		snap.History = loadmodel.Reconcile(nil, snap.Index())
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				m.Shed(snap, m.NewState(), nil, nil)
			}
		})
		for i := range w.owner {
			w.owner[i] /= 2
		}
	}
}

// ranges divides the hash range into equal parts.
func ranges(n int) (out []event.Range) {
	for k := range uint64(n) {
		out = append(out, event.Range{Lower: uint32(k << 32 / uint64(n)), Upper: uint32(min((k+1)<<32/uint64(n), 1<<32-1))})
	}
	return out
}

func benchmarkCycle(b *testing.B, brokers int) {
	w, m := randomTown(1, brokers, 100*brokers).at(0.4), manager()
	look := func() *balance.Snapshot { // as a source delivers it
		snap := w.look()
		snap.History = loadmodel.Reconcile(nil, snap)
		return snap
	}
	snap := look()
	b.Run("from random owners", func(b *testing.B) {
		for b.Loop() {
			m.Shed(snap, m.NewState(), nil, nil)
		}
	})
	p, st := m.Shed(snap, m.NewState(), nil, nil)
	w.carryOut(p)
	snap = look()
	_, st = m.Shed(snap, st, nil, nil)
	b.Run("nothing new", func(b *testing.B) {
		for b.Loop() {
			m.Shed(snap, st, nil, nil)
		}
	})
	w.now += 10_000
	w.age = map[int]int64{}
	for i := range w.bytes {
		if i%100 == 0 {
			w.bytes[i] *= 1.01
		} else {
			w.age[i] = 10_000
		}
	}
	snap = look()
	b.Run("one in a hundred measured anew", func(b *testing.B) {
		for b.Loop() {
			m.Shed(snap, st, nil, nil)
		}
	})
	for i := range w.owner {
		w.owner[i] /= 2
	}
	snap = look()
	b.Run("half of the brokers empty", func(b *testing.B) {
		for b.Loop() {
			m.Shed(snap, m.NewState(), nil, nil)
		}
	})
}
