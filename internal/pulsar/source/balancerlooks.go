package source

import (
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// leftFor is how long a bundle that nobody serves is remembered as on its way: clients of one that was unloaded are
// back sooner, and each one remembered keeps a snapshot in memory.
const leftFor = 10 * time.Minute

// lookMoves finds the moves of a cluster whose ownership is on no topic: by who reports a bundle in one look and in the
// next. Moves that follow each other closely are taken for those of one cycle of the balancer.
type lookMoves struct {
	balancer
	lag       time.Duration                // brokers' lists of bundles are up to so old
	snapshots []*balance.Snapshot          // oldest first; the first one is older than lag, if there is one
	owners    map[string]string            // who was the last to report a bundle
	left      map[string]*balance.Snapshot // bundles that nobody reports any more: the snapshot from before
}

// look takes in a snapshot that may be decided on, and returns the balancer's last cycle once it is over. A nil one
// sees nothing.
func (l *lookMoves) look(snap *balance.Snapshot) *cluster.Balanced {
	if l == nil {
		return nil
	}
	now := time.UnixMilli(snap.Now)
	l.lag = time.Duration(max(snap.Settings.StatsUpdateFrequencyInSecs, 1)) * time.Second
	ended := l.cycle(now, l.lag)
	moves, before := l.next(snap)
	for _, m := range moves {
		l.see(m, now, func() *balance.Snapshot { return before })
	}
	return ended
}

// next is what has moved since the snapshot before, and the snapshot from before the first of these moves. A bundle
// whose broker left the registry was not moved by the balancer, nor was one that nobody had served.
func (l *lookMoves) next(snap *balance.Snapshot) (moves []cluster.Move, before *balance.Snapshot) {
	for len(l.snapshots) > 1 && l.snapshots[1].Now <= snap.Now-l.lag.Milliseconds() {
		l.snapshots = l.snapshots[1:]
	}
	owners, left := make(map[string]string, len(snap.Bundles)), map[string]*balance.Snapshot{}
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		was, from := l.owners[b.Name], l.left[b.Name]
		if from == nil && len(l.snapshots) > 0 {
			from = l.snapshots[0]
		}
		switch {
		case b.Owner == "" && (was == "" || snap.Now-from.Now > leftFor.Milliseconds()):
			continue
		case b.Owner == "":
			owners[b.Name], left[b.Name] = was, from
			continue
		case was != "" && was != b.Owner && snap.BrokerIndex(was) >= 0:
			if before == nil || from.Now < before.Now {
				before = from
			}
			moves = append(moves, cluster.Move{Bundle: b.Name, Source: was, Destination: b.Owner, At: snap.Now})
		}
		owners[b.Name] = b.Owner
	}
	l.owners, l.left, l.snapshots = owners, left, append(l.snapshots, snap)
	return moves, before
}
