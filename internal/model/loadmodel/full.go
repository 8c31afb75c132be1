package loadmodel

import (
	"cmp"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Moves cannot relieve a cluster whose brokers are all at their capacity. This file recognizes that, and says how many
// brokers are missing.

// fullLife is how long, in ms, a cluster counts as full while no readings say whether it still is.
const fullLife = 60_000

// followFullness decides whether the cluster is full, whatever capacity its brokers report. It becomes so when traffic
// has grown, and most brokers are blamed for not following it. Full links also slow down writes and hide from probes,
// so from then on any wait counts, until the traffic falls.
func (s *step) followFullness() {
	was := s.past.FullAt != 0 && s.now-s.past.FullAt < fullLife
	var serving, short, relieved int
	for _, b := range s.brokers {
		if !b.latest.ok {
			continue
		}
		grown, known := delay.Grown(b.Broker)
		switch serving++; {
		case was && !known && delay.Growing(b.Broker), // a new leader has not seen the usual traffic
			grown && b.severalWait() && (was || b.outgrown(s.now) && b.Delay.Cause.OfBroker() && !b.Delay.Stalled):
			short++
		case known, s.account(b).clients.Idle():
			relieved++
		}
	}
	switch {
	case !s.delays.Off && 2*short > serving:
		s.h.FullAt = s.now
	case s.delays.Off, !was, 2*relieved >= serving:
		s.h.FullAt = 0
	}
	s.revised = s.revised || was != (s.h.FullAt != 0)
	for _, b := range s.brokers { // no relief can verify the limits of a full cluster, so the end of its surge does
		if was && s.h.FullAt == 0 && b.h.Delay.Episode.Tested {
			s.keepLimit(b)
		}
	}
}

// severalWait reports whether a broker may be keeping more than one topic waiting. More brokers cannot help just one.
func (b *broker) severalWait() bool {
	waiting := 0
	for _, w := range b.Waits {
		if delay.Wait(w, b.Delay.Confirmed()) >= delay.Noticeable {
			waiting++
		}
	}
	return waiting > 1
}

// Full reports whether most brokers of a snapshot cannot follow traffic that has grown.
func Full(snap *balance.Snapshot) bool { return snap.History != nil && snap.History.FullAt != 0 }

// Shortage is how far the demand exceeds the serving brokers. The zero value means that it is not known to.
type Shortage struct {
	Utilization float64 // if they divided it perfectly, as a fraction
	Missing     int     // how many more like the largest would keep them below the overload threshold
}

// Shortage is the only source of advice to add brokers to a running cluster. It judges the upper view of all brokers,
// or of one's pool if that is not -1. A topic that no broker could carry is left out: another one would not help.
func (m *Model) Shortage(pool int) Shortage {
	if m.InDoubt() {
		return Shortage{}
	}
	u := m.Upper()
	var serving []int
	var total Traffic
	for i := range u.accounts {
		inPool := pool < 0 || u.Pool(i) == pool
		if inPool {
			total = total.Plus(u.accounts[i].clients)
		}
		if inPool && u.serves(i) {
			serving = append(serving, i)
		}
	}
	if len(serving) == 0 {
		return Shortage{}
	}
	total = total.Minus(u.runaways(serving))
	utilization, missing := u.balanced(serving, total)
	if Full(m.snap) || utilization > m.Threshold {
		return Shortage{max(utilization, boolean(Full(m.snap))), max(missing, 1)}
	}
	return Shortage{}
}

// InDoubt reports whether the cluster's size cannot be judged now. Either a capacity rests on one delay that no relief
// has verified yet, or the usage of a broker includes a catch-up. Neither is in doubt once several topics have waited
// longer than reports take to cover that, or if the cluster is Full.
func (s *Scale) InDoubt() bool {
	return !Full(s.snap) && slices.ContainsFunc(s.brokers, func(b *broker) bool {
		l, until, now := b.h.Delay.Limit, b.h.CatchUp.Until, s.snap.Now
		onTrial := l.Kind == loadstate.LimitCurrent && (l.Reported == 0 || l.Value < clearly*l.Reported)
		catchUp := until != 0 && now-until < averagedOver && !b.outgrown(now)
		lasting := delay.Growing(b.Broker) && now-b.Delay.Since > SettlingTime(s.snap.Settings) && b.severalWait()
		return (onTrial || catchUp) && !lasting
	})
}

// runaways adds up the bundles of some brokers that have one topic, and that overload the largest. So can one that is
// held back by a smaller broker.
func (m *Model) runaways(brokers []int) (sum Traffic) {
	largest := slices.MaxFunc(brokers, func(a, b int) int { return cmp.Compare(m.Size(a), m.Size(b)) })
	for i := range m.snap.Bundles {
		owner, judge := m.Owner(i), largest
		if m.readings.Of(i).Topics != 1 || !slices.Contains(brokers, owner) {
			continue
		}
		if m.snap.History.Surges[m.snap.Bundles[i].Name].AtLeast {
			judge = owner
		}
		if t := m.Bundle(i); m.LoadAt(judge, t) > m.Threshold {
			sum = sum.Plus(t)
		}
	}
	return sum
}

// balanced returns the utilization of some brokers if they divided some client traffic perfectly, and how many more
// like the largest it takes to stay below the overload threshold. None is missing if more of them would not help.
func (m *Model) balanced(brokers []int, total Traffic) (utilization float64, missing int) {
	base := func(b int) Vector {
		return m.Cost(m.accounts[b].other).plus(m.Fixed[b]).plus(Vector{CPU: -m.passing[b]})
	}
	fits, largest, mean := 0.0, 0.0, 0.0
	for _, b := range brokers {
		x := m.fit(b, base(b), m.Cost(total), m.Threshold)
		fits, largest = fits+x, max(largest, x)
		mean += m.UtilizationAt(b, m.accounts[b].other) / float64(len(brokers))
	}
	if utilization = m.level(brokers, total, base); utilization == 0 {
		return mean, 0
	}
	if fits < 1 {
		missing = int(math.Ceil(min(ratio(1-fits, largest), math.MaxInt32) - 1e-9))
	}
	return utilization, missing
}
