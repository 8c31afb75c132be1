package source

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// Look reads the registry and the policies and makes the snapshot of this moment.
func (v *Published) Look(ctx context.Context, now time.Time) (*cluster.Look, error) {
	if v.o.Stepwise {
		if err := v.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	now, err := inTurn(ctx, v.looking, now, v.o.Stepwise)
	if err != nil {
		return nil, err
	}
	defer func() { <-v.looking }()
	return v.look(ctx, now)
}

// inTurn waits for the one slot in looking, and returns now plus the time that took.
func inTurn(ctx context.Context, looking chan<- struct{}, now time.Time, stepwise bool) (time.Time, error) {
	asked := time.Now()
	select {
	case looking <- struct{}{}:
	case <-ctx.Done():
		return now, fmt.Errorf("wait for the previous observation of the cluster: %w", ctx.Err())
	}
	if stepwise {
		return now, nil
	}
	return now.Add(time.Since(asked)), nil
}

func (v *Published) look(ctx context.Context, now time.Time) (*cluster.Look, error) {
	in := Inputs{Now: now.UnixMilli(), Version: v.o.Version, Settings: v.o.Settings}
	var err error
	if in.Cluster, err = v.o.Cluster.Name(ctx); err != nil {
		return nil, err
	}
	if in.Brokers, err = v.o.Cluster.Brokers(ctx); err != nil {
		return nil, fmt.Errorf("read the registry of brokers: %w", err)
	}
	v.forgetDeparted(in.Brokers, now)
	if in.Leader, err = v.o.Cluster.Leader(ctx); err != nil {
		return nil, fmt.Errorf("find the leader: %w", err)
	}
	look := new(cluster.Look)
	if v.HasChannel() {
		if err := v.reread(ctx); err != nil {
			v.o.Logger.Warn("cannot reread the service unit state channel", "error", err)
		}
		look.Frozen = v.trouble(now)
	}
	standby := v.o.Process.Standby()
	if look.Missing = v.reported(&in, now, false); v.o.Estimate && !standby {
		look.Missing = v.estimate(ctx, &in, now, look.Missing)
		if !v.warm && slices.ContainsFunc(look.Missing, v.estimating) { // a plan without them would have to be undone
			look.Frozen = append(look.Frozen, NotHeard.Because(plan.S("brokers", strings.Join(look.Missing, ", "))))
		}
	}
	recent := in
	doubts(&in, look.Missing, v.o.Silence)
	var anew bool
	if v.HasChannel() {
		in.Owners, anew = v.owners.changes()
	} else {
		anew = v.listOwners(ctx, &in, look, now)
	}
	v.stale.look(in.Brokers, now, steady(v.o.Settings), v.o.Logger)
	for i := range in.Brokers {
		if b := &in.Brokers[i]; b.LoadManager != "" && b.LoadManager != extensible.Class {
			look.Frozen = append(look.Frozen, Mixed.Because(plan.S("broker", b.ID), plan.S("class", b.LoadManager)))
			break
		}
	}
	p := v.book.turn(in, anew)
	if !standby && (!v.HasChannel() || v.ownershipStatus().CaughtUp) {
		v.complete(ctx, p, now)
	}
	if err := v.metadata.refresh(ctx, v.o.Cluster, now, p.namespaces); err != nil {
		return nil, err
	}
	p.Policies, recent.Policies = v.metadata.policies, v.metadata.policies
	v.warm = !standby && (v.warm || len(look.Frozen) == 0)
	look.Snapshot, look.Balanced = p.Snapshot, v.balancer.cycle(now, cycleGap)
	v.assessor.assess(ctx, look, now, gaps{unreadable: v.unreadable(now), passive: standby || !v.o.Estimate})
	v.mu.Lock()
	v.recent, v.snap = &recent, p.Snapshot
	v.mu.Unlock()
	return look, nil
}

// forgetDeparted drops what is known of the brokers that have left the registry.
func (v *Published) forgetDeparted(registered []balance.Broker, now time.Time) {
	v.withdrawnLoad.keep(registered)
	v.withdrawnTop.keep(registered)
	ids := make([]string, len(registered))
	for i := range registered {
		ids[i] = registered[i].ID
	}
	evictDeparted(v.load, ids, now)
	evictDeparted(v.top, ids, now)
	v.estimates.Keep(ids)
	v.statistics.Keep(ids)
	maps.DeleteFunc(v.booked, func(id string, _ time.Time) bool { return !slices.Contains(ids, id) })
	maps.DeleteFunc(v.configured, func(id string, _ limits) bool { return !slices.Contains(ids, id) })
}

// unreadable returns why one of the topics cannot be read, or the zero reason.
func (v *Published) unreadable(now time.Time) plan.Reason {
	for _, f := range v.feeds {
		if st := f.subscription().Status(); !st.Connected {
			return disconnected(f.topic, st, now)
		}
	}
	return plan.Reason{}
}

func disconnected(topic string, st topics.Status, now time.Time) plan.Reason {
	return Blind.Because(plan.S("topic", topic), plan.N("seconds", seconds(now, st.BlindSince)),
		plan.S("error", st.LastError))
}

// steady is how often a broker publishes whose load stays as it is, and a minute for what is late.
func steady(s *settings.Settings) time.Duration {
	return time.Duration(s.LoadBalancerReportUpdateMaxIntervalMinutes+1) * time.Minute
}

// Before is the cluster as it was just before an ownership record: the registry and the policies of the last look, the
// load and the owners of now without the record. nil before the first look.
func (v *Published) Before(e OwnershipEvent) *balance.Snapshot {
	v.mu.Lock()
	recent, before := v.recent, &book{snap: v.snap}
	v.mu.Unlock()
	if recent == nil {
		return nil
	}
	in := *recent
	in.Now = e.At.UnixMilli()
	v.reported(&in, e.At, true)
	in.Owners = v.owners.all()
	for i := range in.Owners {
		if in.Owners[i].Bundle == e.Bundle {
			in.Owners[i] = owned(e.Bundle, e.Outcome.Before)
		}
	}
	return before.turn(in, true).Snapshot
}

// reported collects what the registered brokers reported, and returns those that did not. Load data of a broker that is
// not registered is left out: only the registry says who is alive. What brokers took back counts still: they do so
// after each move, and may publish again only when their load has changed, or after
// loadBalancerReportUpdateMaxIntervalMinutes. With top so do their lists of bundles, which may name some that were
// split since.
func (v *Published) reported(in *Inputs, now time.Time, top bool) (missing []string) {
	reports, lists := v.load.Snapshot(), v.top.Snapshot()
	in.Load = make([]Heard[event.BrokerLoadData], 0, len(in.Brokers))
	in.Top = make([]Heard[event.TopBundlesLoadData], 0, len(in.Brokers))
	for i := range in.Brokers {
		id := in.Brokers[i].ID
		e, ok := reports.Get(id)
		if !ok {
			e, ok = v.withdrawnLoad.get(id)
		}
		d := e.Value
		if ok && v.o.Derived != nil {
			v.mu.Lock()
			d, ok = v.o.Derived.At(id, &e.Value, now.UnixMilli())
			v.mu.Unlock()
		}
		if relayed, known := v.o.Relayed[id]; !ok && known && (v.o.Estimate || !relayed.Estimated) {
			in.Load = append(in.Load, relayed)
			continue
		}
		if !ok {
			missing = append(missing, id)
			continue
		}
		in.Load = append(in.Load, Heard[event.BrokerLoadData]{Key: id, Value: d, At: e.Received.UnixMilli()})
		t, ok := lists.Get(id)
		if !ok && top {
			t, ok = v.withdrawnTop.get(id)
		}
		if ok {
			in.Top = append(in.Top, Heard[event.TopBundlesLoadData]{Key: id, Value: t.Value, At: t.Received.UnixMilli()})
		}
	}
	return missing
}

// atOnce is how many brokers are asked at once.
func atOnce(stepwise bool) int {
	if stepwise {
		return 1
	}
	return 8
}

// trouble is what keeps the ownership topic from being believed. What the others do not say is not known of single
// brokers: see doubts.
func (v *Published) trouble(now time.Time) []plan.Reason {
	st, topic := v.owning.subscription().Status(), plan.S("topic", topics.ServiceUnitState)
	switch {
	case !st.Connected:
		return []plan.Reason{disconnected(topics.ServiceUnitState, st, now)}
	case !st.CaughtUp:
		return []plan.Reason{NotCaught.Because(topic)}
	case st.Lossy():
		return []plan.Reason{LostEvents.Because(topic, plan.N("count", st.Lost+st.Uncertain+st.Skipped))}
	}
	return nil
}

// seconds is 0 for an unknown time, and for one that has come since the observation began.
func seconds(now, since time.Time) int64 {
	if since.IsZero() || since.After(now) {
		return 0
	}
	return int64(now.Sub(since).Seconds())
}
