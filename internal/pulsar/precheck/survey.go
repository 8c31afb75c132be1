package precheck

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics/event"
)

// surveyTopics is how many topics one pass of a survey reads for the first time, and how many it reads again.
const surveyTopics = 200

// survey keeps a leader's findings true. It searches the bundles in the background, because a broker that needs relief
// or an evacuation may no longer answer, and it ends a finding whose cause is gone.
type survey struct {
	*harmFinder
	reads *fetch.Group
	leads func() bool

	pass     fetch.Value[struct{}]
	searched map[string]time.Time // by bundle; only the pass in flight uses it
}

// start starts a pass over a snapshot's bundles when that is due. It does not wait.
func (s *survey) start(snap *balance.Snapshot) {
	if s == nil || snap == nil {
		return
	}
	s.pass.Refresh(s.reads, s.clock.Now(), aheadPause, func(ctx context.Context) (struct{}, error) {
		ctx, cancel := context.WithTimeout(cluster.WithClass(ctx, cluster.ClassBackground), workLimit)
		defer cancel()
		s.recheck(ctx, snap)
		s.searchDue(ctx, snap)
		return struct{}{}, nil
	})
}

// recheck reads the topics with findings again, the oldest finding first. After a failure, the finding stands.
func (s *survey) recheck(ctx context.Context, snap *balance.Snapshot) {
	found := slices.DeleteFunc(s.found.current(s.clock.Now()), func(c balance.MoveCost) bool {
		return !searched(c) || c.Topic == ""
	})
	slices.SortStableFunc(found, func(a, b balance.MoveCost) int { return cmp.Compare(a.At, b.At) })
	account, _ := balance.MoveCosts(nil).With(found[:min(len(found), surveyTopics)]...)
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		var topics []string
		for _, c := range account.Of(b.Name) {
			topics = append(topics, c.Topic)
		}
		if len(topics) > 0 && settled(snap, b) && s.leads() {
			_, _ = s.read(ctx, admin.Search{Broker: b.Owner, Bundle: b.Name, Topics: topics})
		}
	}
}

// searchDue searches the bundles that were searched longest ago, if that was aheadEvery ago.
func (s *survey) searchDue(ctx context.Context, snap *balance.Snapshot) {
	now := s.clock.Now()
	maps.DeleteFunc(s.searched, func(bundle string, _ time.Time) bool {
		return snap.BundleIndex(bundle) < 0 || !snap.Bound(bundle).IsZero()
	})
	s.mu.Lock()
	s.forgetTopics(now)
	s.mu.Unlock()
	var due []*balance.Bundle
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if b.Stats.ProducerCount+b.Stats.ConsumerCount > 0 && settled(snap, b) && now.Sub(s.searched[b.Name]) >= aheadEvery {
			due = append(due, b)
		}
	}
	slices.SortStableFunc(due, func(a, b *balance.Bundle) int { // one broker's list serves all its bundles
		return cmp.Or(s.searched[a.Name].Compare(s.searched[b.Name]), cmp.Compare(a.Owner, b.Owner))
	})
	budget, failed := surveyTopics, map[string]bool{}
	for _, b := range due {
		if budget <= 0 || ctx.Err() != nil || !s.leads() {
			return
		}
		if failed[b.Owner] {
			continue
		}
		list, err := s.on.Topics(ctx, b.Owner, cluster.ReliefListAge)
		search := admin.Search{Broker: b.Owner, Bundle: b.Name}
		for _, t := range inBundle(list, b.Name) {
			if t.Producers+t.Consumers > 0 {
				search.Topics = append(search.Topics, t.Topic)
			}
		}
		if len(search.Topics) > 0 {
			var found admin.Fragility
			found, err = s.read(ctx, search)
			if budget -= len(search.Topics); !found.Moved {
				s.searched[b.Name] = now
			}
		}
		if err != nil { // a relief then prefers other bundles, until a search succeeds
			s.found.add(s.unverified(b.Name, err))
			failed[b.Owner], s.searched[b.Name] = true, now.Add(aheadPause-aheadEvery)
		}
	}
}

// settled reports whether a bundle of clients has an owner that can be asked about it.
func settled(snap *balance.Snapshot, b *balance.Bundle) bool {
	i := snap.BrokerIndex(b.Owner)
	return i >= 0 && snap.Brokers[i].Stale.IsZero() && (b.State == "" || b.State == event.Owned) &&
		event.IsOrdinary(b.Name) && snap.Bound(b.Name).IsZero()
}
