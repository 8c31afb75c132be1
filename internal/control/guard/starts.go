package guard

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// WithStarts returns the snapshot with the remembered start time of each broker that has not restarted. Observe takes
// any change for a restart, but each leader makes its own estimate, and it is unknown while a broker does not answer.
// The snapshot itself is not changed.
func WithStarts(st State, snap *balance.Snapshot) *balance.Snapshot {
	out := *snap
	out.Brokers = slices.Clone(snap.Brokers)
	for i := range out.Brokers {
		b := &out.Brokers[i]
		if before := st.Seen[b.ID].Started; before > 0 && !cluster.Restarted(before, b.StartedAt) {
			b.StartedAt = before
		}
	}
	return &out
}
