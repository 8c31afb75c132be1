package hindsight_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// BenchmarkCycle is a cluster of 1,000 brokers and 100,000 bundles.
func BenchmarkCycle(b *testing.B) { benchmarkCycle(b, 1000) }

// BenchmarkTenfoldCycle is ten times that size.
func BenchmarkTenfoldCycle(b *testing.B) { benchmarkCycle(b, 10_000) }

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
