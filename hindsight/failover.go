package hindsight

import (
	"fmt"
	"math"
	"time"
)

const (
	maxTolerated  = 16               // brokers
	toleratedLife = 12 * time.Minute // an unchanged state is stored every ten minutes
)

// tolerated is skew that was judged temporary. A process without history, such as a new leader or a one-shot plan,
// would take it for lasting.
type tolerated struct {
	At   int64              `json:"at"`   // Unix ms
	Skew map[string]float64 `json:"skew"` // by broker id, with a margin
}

// tolerate records a broker's skew, rounded up to a power of two so that the record rarely changes.
func (st *State) tolerate(broker string, skew float64, now int64) {
	if st.Tolerated == nil {
		st.Tolerated = &tolerated{At: now, Skew: map[string]float64{}}
	}
	if len(st.Tolerated.Skew) < maxTolerated {
		_, exponent := math.Frexp(max(1.2*skew, 0.125))
		st.Tolerated.Skew[broker] = math.Ldexp(1, exponent)
	}
}

// CheckpointKey changes when the state should be stored although the plan is the same, because a process that starts
// from the older state would decide differently.
func (st *State) CheckpointKey() string {
	var skew map[string]float64
	if st.Tolerated != nil {
		skew = st.Tolerated.Skew
	}
	return fmt.Sprint(skew, len(st.Peaks), len(st.Unexplained))
}

// inherit adopts the recent judgment of the process that stored the state.
func (st *State) inherit(now int64) {
	if t := st.Tolerated; t != nil && now-t.At < toleratedLife.Milliseconds() {
		st.inherited = t.Skew
	}
}
