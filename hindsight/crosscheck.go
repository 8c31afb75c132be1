package hindsight

import (
	"maps"
	"math"
	"sync"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// crossCheck finds the brokers whose own totals contradict their bundles. Their earlier readings count instead. If
// there are none, or the mismatch lasts, the new ones are scaled to the totals.
func (b *history) crossCheck(words []word, snap *balance.Snapshot) {
	if snap.History == nil {
		return
	}
	changed, settled := map[string]trust{}, snap.Now-b.movedAt >= loadmodel.SettleMillis
	lagging := sync.OnceValue(func() bool { return loadmodel.StatisticsLag(snap) })
	for i, id := range b.brokers {
		t, mismatch := b.trust[id], snap.History.Brokers[id].MismatchSince != 0
		if !mismatch && t.contradicted == 0 {
			continue
		}
		total, _ := loadmodel.Reported(&snap.Brokers[i])
		switch lasting := loadmodel.Contradicted(snap, id); {
		case total.Idle() || confirmed(words, snap, int32(i)) || incomplete(words, snap, int32(i)):
			t.contradicted = 0
		case lasting || mismatch && (settled || len(b.minutes) == 0) && !lagging():
			t.contradicted = snap.Now
			if reported, sum := totals(words, snap, int32(i)); sum >= 1 && (lasting || len(b.minutes) == 0) {
				words[i].correction = reported / sum
			}
		case settled || snap.Now-t.contradicted >= forgiven: // until then, moves can hide a mismatch
			t.contradicted = 0
		}
		changed[id], b.recheck = t, b.recheck || t.contradicted > 0
	}
	if len(changed) > 0 {
		b.trust = maps.Collect(maps.All(b.trust))
		maps.Copy(b.trust, changed)
	}
}

// correct scales a bundle's rates to its broker's totals, and reports whether that is possible.
func (w *word) correct(rates *[figures]float32) bool {
	for f, x := range rates {
		rates[f] = float32(math.Round(float64(x) * w.correction))
	}
	return w.correction > 0
}
