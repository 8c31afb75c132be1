package source

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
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
	now = inTurn(&v.looking, now, v.o.Stepwise)
	defer v.looking.Unlock()
	look, err := v.look(ctx, now)
	if err != nil || !v.counters.begin(ctx, look) {
		return look, err
	}
	return v.look(ctx, time.Now())
}

// inTurn locks what one look at a time holds, and says when that was: time has passed if another one was under way.
func inTurn(looking *sync.Mutex, now time.Time, stepwise bool) time.Time {
	asked := time.Now()
	looking.Lock()
	if stepwise {
		return now
	}
	return now.Add(time.Since(asked))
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
	v.withdrawnLoad.keep(in.Brokers)
	v.withdrawnTop.keep(in.Brokers)
	if in.Leader, err = v.o.Cluster.Leader(ctx); err != nil {
		return nil, fmt.Errorf("ask for the leader: %w", err)
	}
	if in.Policies, err = v.policies(ctx, now); err != nil {
		return nil, fmt.Errorf("read the policies: %w", err)
	}
	if err := v.reread(ctx); err != nil {
		v.o.Logger.Warn("the ownership topic cannot be read again", "error", err)
	}
	look := &cluster.Look{Frozen: v.trouble(now)}
	look.Missing = v.loads(ctx, &in, now)
	recent := in
	doubts(&in, look.Missing, v.o.Silence)
	v.stale.look(in.Brokers, now, steady(v.o.Settings), v.o.Logger)
	for i := range in.Brokers {
		if b := &in.Brokers[i]; b.LoadManager != "" && b.LoadManager != extensible.Class {
			look.Frozen = append(look.Frozen, Mixed.Because(plan.S("broker", b.ID), plan.S("class", b.LoadManager)))
			break
		}
	}
	var anew bool
	in.Owners, anew = v.owners.changes()
	p := v.book.turn(in, anew)
	p.count(v.counters.measured())
	if v.owning.subscription().Status().CaughtUp {
		v.complete(ctx, p, now)
	}
	v.counters.seen(p.Snapshot)
	v.mu.Lock()
	v.recent, v.snap = &recent, p.Snapshot
	v.mu.Unlock()
	look.Snapshot, look.Clients, look.Balanced = p.Snapshot, v.counters.harm(now), v.balancer.cycle(now, cycleGap)
	return look, nil
}

// steady is how often a broker publishes whose load stays as it is, and a minute for what is late.
func steady(s *settings.Settings) time.Duration {
	return time.Duration(s.LoadBalancerReportUpdateMaxIntervalMinutes+1) * time.Minute
}

// policyAge is how old policies may be: reading them takes a request for every namespace.
const policyAge = 30 * time.Second

func (v *Published) policies(ctx context.Context, now time.Time) (*policy.Set, error) {
	v.mu.Lock()
	recent, read := v.recent, v.read
	v.mu.Unlock()
	if recent != nil && now.Sub(read) < policyAge {
		return recent.Policies, nil
	}
	set, err := v.o.Cluster.Policies(ctx)
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	v.read = now
	v.mu.Unlock()
	return set, nil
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

// loads is reported, with estimates for what is missing where that is wanted. It returns what is missing still.
func (v *Published) loads(ctx context.Context, in *Inputs, now time.Time) (missing []string) {
	missing = v.reported(in, now, false)
	if !v.o.Estimate {
		return missing
	}
	var still []string
	for _, b := range in.Brokers {
		if b.LoadManager == "" && slices.Contains(missing, b.ID) { // it does not answer
			still = append(still, b.ID)
		}
	}
	missing = slices.DeleteFunc(missing, func(id string) bool { return slices.Contains(still, id) })
	fresh, failed := make([]estimate, len(missing)), make([]error, len(missing))
	v.each(ctx, missing, func(ctx context.Context, i int) {
		if fresh[i] = v.estimates[missing[i]]; fresh[i].at.IsZero() || now.Sub(fresh[i].at) >= measuredAgain {
			fresh[i].at = now
			fresh[i].load, fresh[i].top, failed[i] = v.o.Cluster.EstimateLoad(ctx, missing[i])
		}
	})
	like := sizes(in.Load)
	v.estimates = make(map[string]estimate, len(missing))
	for i, id := range missing {
		if failed[i] != nil {
			v.o.Logger.Warn("load cannot be estimated", "broker", id, "error", failed[i])
			still = append(still, id)
			continue
		}
		e := fresh[i]
		v.estimates[id] = e
		for r, u := range resources(&e.load) {
			if limit := like[r]; limit > 0 && u.Limit > 0 {
				*u = event.ResourceUsage{Usage: u.Usage / u.Limit * limit, Limit: limit}
			}
		}
		at := e.at.UnixMilli()
		in.Load = append(in.Load, Heard[event.BrokerLoadData]{Key: id, Value: e.load, At: at, Estimated: true})
		in.Top = append(in.Top, Heard[event.TopBundlesLoadData]{Key: id,
			Value: event.TopBundlesLoadData{TopBundlesLoadData: e.top}, At: at, Estimated: true})
	}
	return still
}

// resources are the usages of a broker's load data.
func resources(d *event.BrokerLoadData) [5]*event.ResourceUsage {
	return [...]*event.ResourceUsage{&d.CPU, &d.Memory, &d.DirectMemory, &d.BandwidthIn, &d.BandwidthOut}
}

// sizes are the limits of the broker in the middle, by resource; 0 = nobody says. Metrics have percentages alone: a
// broker whose load comes from them counts as large as that one.
func sizes(heard []Heard[event.BrokerLoadData]) (middle [5]float64) {
	for r := range middle {
		var limits []float64
		for i := range heard {
			if limit := resources(&heard[i].Value)[r].Limit; limit > 0 {
				limits = append(limits, limit)
			}
		}
		if slices.Sort(limits); len(limits) > 0 {
			middle[r] = limits[len(limits)/2]
		}
	}
	return middle
}

// estimate is a broker's load from its metrics.
type estimate struct {
	at   time.Time
	load event.BrokerLoadData
	top  []event.BundleLoad
}

// measuredAgain is after how long brokers' own figures may be new.
const measuredAgain = time.Minute

// eachLimit is how long all brokers together may take to tell what they do not publish. The next look goes on.
const eachLimit = 10 * time.Second

// each asks several brokers at once. Simulated time needs one after the other.
func (v *Published) each(ctx context.Context, brokers []string, ask func(ctx context.Context, i int)) {
	ctx, cancel := context.WithTimeout(ctx, eachLimit)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(atOnce(v.o.Stepwise))
	for i := range brokers {
		g.Go(func() error { ask(ctx, i); return nil })
	}
	_ = g.Wait() // no call returns an error
}

// complete asks the brokers for the traffic of bundles that they do not publish, where it is not known: an Extensible
// broker publishes its ten heaviest bundles unless it is told to publish more.
func (v *Published) complete(ctx context.Context, p *page, now time.Time) {
	if now.Sub(v.completed) < measuredAgain {
		return
	}
	v.completed = now
	brokers := slices.DeleteFunc(p.unknown(), func(id string) bool { // who does not answer need not be asked
		return p.Brokers[p.BrokerIndex(id)].LoadManager == ""
	})
	told, failed := make([][]event.NamedBundleStats, len(brokers)), make([]error, len(brokers))
	v.each(ctx, brokers, func(ctx context.Context, i int) {
		told[i], failed[i] = v.o.Cluster.BundleStats(ctx, brokers[i])
	})
	pass := statsPass(v.o.Settings)
	for i, id := range brokers {
		if failed[i] != nil {
			v.o.Logger.Warn("the traffic of bundles that a broker does not publish is not known", "broker", id,
				"error", failed[i])
			continue
		}
		m := &measured{broker: id, at: p.Now, over: pass, late: pass, all: true}
		for _, s := range told[i] {
			m.bundles = append(m.bundles, event.BundleLoad{BundleName: s.Bundle, Stats: s.Stats})
		}
		p.take(m)
	}
	p.settle()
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
		return []plan.Reason{Blind.Because(topic, plan.N("seconds", seconds(now, st.BlindSince)),
			plan.S("error", st.LastError))}
	case !st.CaughtUp:
		return []plan.Reason{NotCaught.Because(topic)}
	case st.Lossy():
		return []plan.Reason{LostEvents.Because(topic, plan.N("count", st.Lost+st.Uncertain+st.Skipped))}
	}
	return nil
}

func seconds(now, since time.Time) int64 {
	if since.IsZero() {
		return 0
	}
	return int64(now.Sub(since).Seconds())
}
