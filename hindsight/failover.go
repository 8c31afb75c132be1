package hindsight

import (
	"cmp"
	"math"
	"slices"
	"time"
)

const (
	maxTolerated    = 8 // brokers
	toleratedGrowth = 4 // the state can date from the first report of a burst, which covers only part of it
	toleratedLife   = 5 * time.Minute
)

// tolerated is skew that was judged temporary. A process without history, such as a new leader or a one-shot plan,
// would take it for lasting.
type tolerated struct {
	At   int64              `json:"at"`   // Unix ms
	Skew map[string]float64 `json:"skew"` // by broker id, with a margin
}

// noteTolerated records the largest skews, unless one is to be fixed.
func (st *State) noteTolerated(a *projection, t *trigger, shares []float64, now int64) {
	st.Tolerated = nil
	var brokers []int
	for i, share := range shares {
		if a.active[i] && share-1 > t.tolerance {
			brokers = append(brokers, i)
		}
	}
	if len(brokers) == 0 || t.waiting || slices.Contains(t.due, true) {
		return
	}
	slices.SortStableFunc(brokers, func(i, j int) int { return cmp.Compare(shares[j], shares[i]) })
	st.Tolerated = &tolerated{At: now, Skew: map[string]float64{}}
	for _, i := range brokers[:min(len(brokers), maxTolerated)] {
		st.Tolerated.Skew[a.brokers[i]] = math.Ceil(100*(toleratedGrowth*(shares[i]-1))) / 100
	}
}

// inherit adopts the recent judgment of the process that stored the state.
func (st *State) inherit(now int64) {
	if t := st.Tolerated; t != nil && now-t.At < toleratedLife.Milliseconds() {
		st.inherited = t.Skew
	}
}
