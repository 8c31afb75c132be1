package source

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
)

// A Modular or Simple broker lists a bundle only in its statistics, which lag and can have gaps. This file decides how
// long other knowledge of an owner outranks them.

// settleDisputes asks the cluster again about the bundles that another broker still reports, long after the cluster
// named their owner. Either those statistics are late or the bundle has moved again, and reports cannot tell which.
// It also asks about those that new segments have just brought into use.
func (l *reportedLook) settleDisputes(ctx context.Context) {
	for _, bundle := range l.o.Process.Watcher.Unreported() {
		l.disputed[bundle] = struct{}{}
	}
	disputed := slices.Sorted(maps.Keys(l.disputed))
	l.disputed = map[string]struct{}{}
	if len(disputed) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(atOnce(l.o.Stepwise))
	for _, bundle := range disputed[:min(len(disputed), ownersChecked)] {
		g.Go(func() error {
			_, _ = l.Owner(ctx, bundle) // without an answer, the dispute stays open
			return nil
		})
	}
	_ = g.Wait()
}

// outranks reports whether what the cluster told of a bundle still counts. It does until the owner's statistics must
// have covered it, and beyond that while another broker reports the bundle.
func (l *reportedLook) outranks(bundle string, told evidence, contested bool) bool {
	e, heard := l.reports.Get(told.owner)
	age, pass := e.Received.Sub(told.at), time.Duration(statsPass(l.snap.Settings))*time.Millisecond
	switch {
	case !heard || l.snap.BrokerIndex(told.owner) < 0:
		return false
	case age < 2*pass:
		return true
	case !contested || age.Milliseconds() > 2*pass.Milliseconds()+lately:
		return false
	}
	l.disputed[bundle] = struct{}{}
	return true
}

// lastOwner returns the owner of a bundle that no report lists, or "" if that is too uncertain. Without an owner, its
// traffic would be missing from its broker's load. But its topics may have been deleted, so it is kept for only one
// missed update, unless statistics are known to have gaps. Any broker's count, because those of a broker whose bundles
// have just arrived cannot show one yet.
func (l *reportedLook) lastOwner(before *balance.Bundle) string {
	i, seen := l.snap.BrokerIndex(before.Owner), max(before.MeasuredAt, before.OwnerSince)
	limit := statsPass(l.snap.Settings) * 5 / 2
	if l.gapAt != 0 && l.snap.Now-l.gapAt < lately {
		limit = lately
	}
	if i < 0 || !before.Known || l.snap.Brokers[i].StartedAt > seen || l.snap.Now-seen >= limit {
		return ""
	}
	return before.Owner
}

// noteGap notices a bundle that is back in its owner's report, without having moved. listed is since when.
func (l *reportedLook) noteGap(before *balance.Bundle, owner string, listed time.Time) {
	if before.Known && before.Owner == owner && before.MeasuredAt > before.OwnerSince &&
		listed.UnixMilli() > before.MeasuredAt {
		l.gapAt = max(l.gapAt, listed.UnixMilli())
	}
}
