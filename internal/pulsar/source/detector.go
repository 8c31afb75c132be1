package source

import (
	"context"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/ownercheck"
	"github.com/ballast-lb/ballast/tableview/ownership"
	"github.com/ballast-lb/ballast/topics"
)

// TopicFacts asks for what the ownership topic's statistics say, with the addresses of the given brokers.
type TopicFacts func(ctx context.Context, brokers []string) (*ownercheck.Topic, error)

// Detector watches the ownership log that views follow, and says what should not be there.
type Detector struct {
	views *Published
	facts TopicFacts

	mu      sync.Mutex
	watcher *ownercheck.Watcher
	live    bool         // the log was read to its end at the last look, and was not interrupted since
	until   ownership.ID // what had been on the topic then
	backlog time.Time    // when it was read to its end first
	breaks  int64        // interruptions of the subscription so far
}

// WatchLimits are the limits for a cluster with these settings.
func WatchLimits(s *settings.Settings) ownercheck.Limits {
	l := ownercheck.DefaultLimits
	l.InFlight = s.LoadBalancerInFlightServiceUnitStateWaitingTimeInMillis
	l.Monitor = s.LoadBalancerServiceUnitStateMonitorIntervalInSeconds * 1000
	l.Tombstone = s.LoadBalancerServiceUnitStateTombstoneDelayTimeInSeconds * 1000
	return l
}

// NewDetector makes a detector. facts is nil when the topic's statistics are not to be asked for.
func NewDetector(v *Published, l ownercheck.Limits, facts TopicFacts) *Detector {
	s := &Detector{views: v, facts: facts, watcher: ownercheck.New(l)}
	v.Watch(s.hear)
	return s
}

// hear takes an event. What had been on the topic before, and what follows an interruption, may have gaps that
// compaction made.
func (s *Detector) hear(e OwnershipEvent) {
	st := s.views.ownershipStatus()
	s.mu.Lock()
	defer s.mu.Unlock()
	if st.Resubscribe != s.breaks {
		s.live, s.breaks = false, st.Resubscribe
	}
	s.watcher.Hear(ownercheck.Event{Outcome: e.Outcome, Data: e.Data, ID: e.ID, At: e.At.UnixMilli(), Producer: e.Producer,
		Continuous: s.live && e.ID.Compare(s.until) > 0})
}

// Look is what is wrong now. The snapshot is of the same moment. An error means that the topic's statistics could not
// be read: what depends on them is not judged then, everything else is.
func (s *Detector) Look(ctx context.Context, now time.Time, snap *balance.Snapshot) ([]ownercheck.Anomaly, error) {
	p := ownercheck.Facts{Now: now.UnixMilli(), Brokers: snap.BrokerIDs()}
	var failed error
	if s.facts != nil { // before the log is read: what it says is no newer than what was delivered
		p.Topic, failed = s.facts(ctx, p.Brokers)
	}
	if s.views.o.Stepwise {
		if err := s.views.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	st := s.views.ownershipStatus()
	p.Owners, p.Loaded = s.views.Ownership(), s.views.loaded()
	p.Channel = &ownercheck.Channel{Connected: st.Connected, CaughtUp: st.CaughtUp, Error: st.LastError,
		Last: ownership.ID(st.Last), Lost: st.Lost + st.Uncertain + st.Skipped}
	if !st.BlindSince.IsZero() {
		p.Channel.BlindSince = st.BlindSince.UnixMilli()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if st.CaughtUp && st.Connected && !s.live {
		s.live, s.until, s.breaks = true, ownership.ID(st.Last), st.Resubscribe
		if s.backlog.IsZero() {
			s.backlog = now
		}
	}
	if !s.backlog.IsZero() {
		p.Backlog = s.backlog.UnixMilli()
	}
	return s.watcher.Look(p), failed
}

// ownershipStatus is the health of the subscription to the ownership topic.
func (v *Published) ownershipStatus() topics.Status {
	if sub := v.owning.subscription(); sub != nil {
		return sub.Status()
	}
	return topics.Status{}
}

// CaughtUp says whether the ownership topic is followed and was read to its end, or there is none.
func (v *Published) CaughtUp() bool {
	if !v.HasChannel() {
		return true
	}
	st := v.ownershipStatus()
	return st.Connected && st.CaughtUp
}

// loaded are the bundles that brokers report load of, as they were heard.
func (v *Published) loaded() []ownercheck.Loaded {
	var out []ownercheck.Loaded
	for e := range v.top.Snapshot().All() {
		l := ownercheck.Loaded{Broker: e.Key, Heard: e.Received.UnixMilli()}
		for _, b := range e.Value.TopBundlesLoadData {
			l.Bundles = append(l.Bundles, b.BundleName)
		}
		out = append(out, l)
	}
	return out
}
