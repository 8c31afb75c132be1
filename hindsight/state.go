package hindsight

import (
	"encoding/json"
	"fmt"

	"github.com/ballast-lb/ballast/balance"
)

// stateVersion is the version of State that this package writes.
const stateVersion = 1

// State is what the strategy remembers between cycles. Its JSON form is a few kB for a cluster of any size: it leaves
// out the history of each bundle, and keeps the volatility and peaks that a new leader needs to do without it.
type State struct {
	Version int `json:"version"`
	// Brokers is a fingerprint of the brokers that were registered at the last cycle.
	Brokers uint64 `json:"brokers"`
	// Undrained is that fingerprint without the drained brokers; 0 = none was drained.
	Undrained uint64 `json:"undrained,omitempty"`
	// Count is the number of undrained brokers at the last cycle; 0 = unknown.
	Count int `json:"count,omitempty"`
	// Changed is when brokers came or went last, Unix ms; 0 = not since the state was new.
	Changed int64 `json:"changed,omitempty"`
	// ScaledIn means that the change at Changed was a scale-in.
	ScaledIn bool `json:"scaledIn,omitempty"`
	// Planned is when bundles last had to move, Unix ms. Plans that relieve a saturated broker do not count: how much it
	// is asked for shows only then.
	Planned int64 `json:"planned,omitempty"`
	// Left is the largest skew just after that plan, if it followed a surge.
	Left float64 `json:"left,omitempty"`
	// Surged is when a surge was last relieved, Unix ms.
	Surged int64 `json:"surged,omitempty"`
	// Lost are the brokers that went within the last hour.
	Lost map[string]loss `json:"lost,omitempty"`
	// Volatility has one sample per minute, oldest first, of how much traffic changed the brokers' shares.
	Volatility []byte `json:"volatility,omitempty"`
	// Peaks are the traffic peaks of the last day.
	Peaks []peak `json:"peaks,omitempty"`
	// Tolerated is the skew that the last cycle left alone; nil if there was none.
	Tolerated *tolerated `json:"tolerated,omitempty"`
	// Unexplained is since when usage outside their bundles has burdened brokers, Unix ms by broker id.
	Unexplained map[string]int64 `json:"unexplained,omitempty"`
	// Unfinished is set if the last rebalance left a skew, which a split or an expired cooldown may help to fix.
	Unfinished bool `json:"unfinished,omitempty"`
	// Rebalancing and Spreading are set if the last plan had moves for skew and for counts.
	Rebalancing bool `json:"rebalancing,omitempty"`
	Spreading   bool `json:"spreading,omitempty"`
	// Progress is when such a plan was last triggered or partly executed, Unix ms.
	Progress int64 `json:"progress,omitempty"`
	// Open is how many moves of the last plan were not carried out. The next plan goes on with them.
	Open int `json:"open,omitempty"`
	// Told is the advice that was given and still holds: code and bundle. Who plans next tells it again.
	Told []string `json:"-"`
	// Base is the memory of the load manager that the strategy works in; nil if it has none.
	Base balance.State `json:"base,omitempty"`

	history    *history
	moved      []string // bundles that Ballast moved since the last plan
	unplaced   int      // bundles that the leaving brokers still had in the last cycle
	pools      *pools
	counter    *counter
	placed     map[string]placed  // by bundle
	previous   *balance.Snapshot  // of the last cycle, with its History
	threatened bool               // a broker was near overload in the current minute
	inherited  map[string]float64 // Tolerated of the previous leader
	surges     [][]surge          // Peaks, decoded for history
	skewed     map[string]int64   // by broker id: since when it is above the tolerance, Unix ms
	stopping   string             // the broker that was handing over its bundles at Changed
	zones      []string           // of the brokers of history
	returned   int                // brokers of zoneOutage that are back
	zoneBack   bool               // and no more are awaited
}

// UnmarshalJSON reads a state that this or an earlier version of the package wrote. Base is read into what it points
// to.
func (st *State) UnmarshalJSON(b []byte) error {
	type plain State // without this method
	fresh := plain{Base: st.Base}
	if err := json.Unmarshal(b, &fresh); err != nil {
		return fmt.Errorf("hindsight: state: %w", err)
	}
	if fresh.Version < 1 || fresh.Version > stateVersion {
		return fmt.Errorf("hindsight: state has version %d, this is written for 1 to %d", fresh.Version, stateVersion)
	}
	*st = State(fresh)
	return nil
}

// stateOf is a copy of the given state that may be changed, or a new one where a caller has none.
func stateOf(state balance.State) *State {
	if st, ok := state.(*State); ok && st != nil {
		next := *st
		return &next
	}
	return &State{Version: stateVersion}
}
