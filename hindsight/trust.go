package hindsight

import (
	"maps"
	"slices"
)

// A broker that says of most of its bundles what cannot be, such as negative rates, cannot count: what it says of the
// others is worth as little. Until it has said nothing impossible for a while, what was known of its bundles before
// counts; and where it had not said the same for some minutes, each has an equal part of what it reports in all.

const (
	forgiven = 10 * 60_000 // ms that a broker has to say nothing impossible to be believed again
	settled  = 2           // readings in a row that say about the same, to be worth anything later
)

// word is what a broker says of its bundles.
type word struct {
	good, bad int     // bundles
	was, is   float64 // bytes/s: what was believed, and what it says now

	correction float64 // scales its bundles to its totals; 0 = none

	summed        bool // the fields below are set; see totals
	reported, sum float64
	blanks        bool
}

// trust is what a broker's word is worth.
type trust struct {
	same         int   // readings in a row that said about the same
	wrong        int64 // when it last said what cannot be, Unix ms; 0 = never
	contradicted int64 // when its own totals last contradicted its bundles, Unix ms; 0 = they have agreed since
}

func (t trust) lies(now int64) bool { return t.wrong > 0 && now-t.wrong < forgiven }

// suspect reports whether the broker's bundle statistics cannot be taken as they are.
func (t trust) suspect(now int64) bool { return t.lies(now) || t.contradicted > 0 }

// hear adds a reading to what a broker says; last is the newest minute, nil if there is none.
func (b *history) hear(w *word, last []float32, i int, f [figures]float32, ok bool) {
	if !ok {
		w.bad++
		return
	}
	w.good++
	if last == nil {
		return
	}
	if old := last[i*figures:]; old[0] == old[0] {
		w.was, w.is = w.was+float64(old[bytesIn]+old[bytesOut]), w.is+float64(f[bytesIn]+f[bytesOut])
	}
}

// judge takes in what brokers said, and returns those, by index, whose bundles nothing is known of any more.
func (b *history) judge(words []word, now int64) (forget []int32) {
	own := false
	for i, w := range words {
		if w.good+w.bad == 0 {
			continue
		}
		t := b.trust[b.brokers[i]]
		switch before := t; {
		case w.bad > w.good:
			if !t.lies(now) && t.same < settled {
				forget = append(forget, int32(i))
			}
			t.wrong = now
		case t.suspect(now):
			continue
		case w.is > 2*w.was || w.was > 2*w.is:
			t.same = 1
		default:
			if t.same = min(t.same+1, settled); t == before {
				continue
			}
		}
		if !own {
			if b.trust, own = maps.Clone(b.trust), true; b.trust == nil {
				b.trust = map[string]trust{}
			}
		}
		b.trust[b.brokers[i]] = t
	}
	return forget
}

// by is the bundles of some brokers.
func (b *history) by(brokers []int32) (bundles []int32) {
	if len(brokers) == 0 {
		return nil
	}
	for i, at := range b.owner {
		if slices.Contains(brokers, at) {
			bundles = append(bundles, int32(i))
		}
	}
	return bundles
}

// forget drops what some bundles cost in some minutes.
func (b *history) forget(minutes []minute, bundles []int32) {
	if len(bundles) == 0 {
		return
	}
	b.holes = true
	for t := range minutes {
		m := &minutes[t]
		m.cost, m.sums = slices.Clone(m.cost), nil
		for _, i := range bundles {
			m.cost[i*figures] = unknown
		}
	}
}
