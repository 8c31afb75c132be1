package source

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/modular"
	"github.com/ballast-lb/ballast/tableview"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// NoneFresh freezes: no registered broker's load is known.
var NoneFresh = plan.Code{ID: "FROZEN_NONE_FRESH",
	Template: "none of the {brokers} registered brokers has usable load data: {why}"}

// ReportedOptions say how a cluster without the Extensible load manager is looked at.
type ReportedOptions struct {
	Cluster  ReportCluster
	Log      topics.Log // where the brokers' load reports are: the cluster's own log, or one in memory
	History  *History   // the averages of bundles; nil = they begin and end with this process
	Settings *settings.Settings
	Version  string // Pulsar version of the cluster
	// Class is the load manager that the cluster runs. Strategies compare the brokers with it, whatever engine was chosen.
	Class string
	Stale time.Duration // a report that was heard longer ago is too old; 0 = never
	// Interval is how often the reporter reads the brokers, if it leaves out unchanged reports; otherwise 0.
	Interval time.Duration
	// Faults is why the reporter of this process cannot read brokers' reports, by broker id; nil = nobody says. They count
	// for brokers that were not heard lately: another process may report instead.
	Faults   func() map[string]plan.Reason
	Repairs  modular.Options
	Derived  *load.Derived // decide on averages of our own; nil = as the Extensible load manager averages
	Balancer bool          // tell what the cluster's own balancer does
	Process  Process
	Stepwise bool // Look and Owner read the topics themselves; nobody calls Run. For simulated time.
	Now      func() time.Time
	Logger   *slog.Logger
}

// Reported follow the load reports of a cluster whose brokers do not publish load or ownership themselves, and make
// snapshots that every strategy can decide on: the reports in the form of both load managers, the histories of the
// bundles, and load data and top bundles as brokers of the Extensible load manager would publish them. A broker of
// which nothing fresh is known is stale: it is no destination, its bundles stay with it, and the others go on.
type Reported struct {
	o    ReportedOptions
	view *tableview.View[report]
	feed *feed
	due  chan time.Time // the history is to be written

	mu       sync.Mutex // guards what follows, and Derived; never held while something is asked
	loads    map[string]*foldedLoad
	verified map[string]evidence // bundles whose owner the cluster told
	asked    map[string]struct{} // bundles whose owner was asked for since the last look
	freed    map[string]struct{} // those of them that had none

	looking   chan struct{}        // one look at a time; guards what follows
	since     map[string]time.Time // registered brokers: when they were seen first
	starts    map[string]start     // of registered Modular brokers
	disputed  map[string]struct{}  // bundles whose owner the next look asks for
	gapAt     int64                // when a report last turned out to have left out a bundle, Unix ms
	stale     staleLog
	sampled   modular.Table[int64]
	counted   map[string]time.Time // when the report was heard that was last taken into the histories
	averages  map[string]event.TimeAverageBrokerData
	bundles   inventory
	metadata  metadata
	assessor  assessor
	activated time.Time         // when the process started or became the leader; zero on standby
	confirmed bool              // the owners were confirmed since the process became active
	last      *balance.Snapshot // of the last look; nil before
	moves     *lookMoves
}

// foldedLoad is a broker's load data, averaged over its reports.
type foldedLoad struct {
	data    event.BrokerLoadData
	bundles map[string]time.Time // since when the broker has reported each
	changed time.Time            // when its statistics were heard to change; zero = not yet
	fault   string               // why the newest report cannot be used
}

// evidence is an owner that the cluster told, and when.
type evidence struct {
	owner string
	at    time.Time
}

// NewReported makes the views; Open subscribes them.
func NewReported(o ReportedOptions) *Reported {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.History == nil {
		o.History = NewHistory(HistoryOptions{Logger: o.Logger})
	}
	o.Process = o.Process.withDefaults()
	v := &Reported{o: o, due: make(chan time.Time, 1),
		assessor: assessor{Process: o.Process, cluster: o.Cluster}, looking: make(chan struct{}, 1),
		loads: map[string]*foldedLoad{}, since: map[string]time.Time{},
		counted: map[string]time.Time{}, averages: map[string]event.TimeAverageBrokerData{}, verified: map[string]evidence{},
		asked: map[string]struct{}{}, freed: map[string]struct{}{}}
	v.view = tableview.New(tableview.Options[report]{Decode: decodeReport, Logger: o.Logger})
	if o.Balancer {
		v.moves = new(lookMoves)
	}
	v.view.Listen(v.fold)
	v.feed = &feed{topic: topics.LocalBrokerData, fold: v.view}
	return v
}

// fold takes a report into the broker's averages. They begin anew when the broker gained or lost a bundle, as those of
// an Extensible broker do. Pulsar: BrokerLoadDataReporter.
func (v *Reported) fold(c tableview.Change[report]) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch c.Kind {
	case tableview.Removed, tableview.Expired:
		delete(v.loads, c.Key)
		return
	case tableview.Put:
	default:
		return
	}
	r := &c.New.Value
	f := v.loads[c.Key]
	if f == nil {
		f = &foldedLoad{}
		v.loads[c.Key] = f
	}
	if f.fault = r.unusable(); f.fault != "" {
		return
	}
	served, same := make(map[string]time.Time, len(r.stats())), f.bundles != nil
	for i := range r.stats() {
		since, had := f.bundles[r.stats()[i].Bundle]
		if !had {
			since, same = c.New.Received, false
		}
		served[r.stats()[i].Bundle] = since
	}
	if c.Old != nil && !slices.Equal(c.Old.Value.stats(), r.stats()) {
		f.changed = c.New.Received
	}
	at, set := c.New.Received.UnixMilli(), v.o.Settings
	update := func(r *report) {
		usage, _ := r.usage()
		load.UpdateBrokerLoad(&f.data, usage, r.totals(), load.WeightsOf(set), set.LoadBalancerHistoryResourcePercentage, at)
	}
	if !same || len(served) != len(f.bundles) {
		f.data = event.NewBrokerLoadData()
	} else if step := v.o.Interval; step > 0 && c.Old != nil && c.Old.Value.unusable() == "" {
		// Pulsar's averages take one step per reading, including the unchanged ones that were not published.
		for range min(c.New.Received.Sub(c.Old.Received), v.o.Stale).Round(step)/step - 1 {
			update(&c.Old.Value)
		}
	}
	f.bundles = served
	update(r)
	f.data.ReportedAt = at
	if v.o.Derived == nil {
		return
	}
	logNotes(v.o.Logger, c.Key, v.o.Derived.Hear(c.Key, &f.data, at))
}

// Open subscribes to the reports and to the history.
func (v *Reported) Open(ctx context.Context) error {
	sub, err := v.o.Log.Subscribe(ctx, v.feed.topic, topics.SubscribeOptions{From: topics.Earliest, Silence: v.o.Stale})
	if err != nil {
		return fmt.Errorf("subscribe to %s: %w", v.feed.topic, err)
	}
	v.feed.replace(sub)
	if err := v.o.History.Open(ctx); err != nil {
		return errors.Join(err, v.Close())
	}
	return nil
}

// Close ends the subscriptions.
func (v *Reported) Close() error {
	var errs []error
	if sub := v.feed.subscription(); sub != nil {
		errs = append(errs, sub.Close())
	}
	return errors.Join(append(errs, v.o.History.Close())...)
}

// Run feeds the views, and writes the history when that is due, until ctx ends.
func (v *Reported) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return v.feed.run(ctx) })
	g.Go(func() error { return v.o.History.run(ctx) })
	g.Go(func() error {
		for {
			select {
			case now := <-v.due:
				v.save(ctx, now)
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
	return g.Wait()
}

func (v *Reported) save(ctx context.Context, now time.Time) {
	if err := v.o.History.checkpoint(ctx, now); err != nil && ctx.Err() == nil {
		v.o.Logger.Warn("cannot store the load averages; will retry", "error", err)
	}
}

// Leave writes the averages of this moment, so that whoever acts next goes on with them.
func (v *Reported) Leave(ctx context.Context) error {
	return v.o.History.Write(ctx, v.o.Now())
}

// CatchUp feeds the views with what the topics hold now, for callers that drive them one step at a time.
func (v *Reported) CatchUp(ctx context.Context) error {
	if err := topics.CatchUp(ctx, v.feed.subscription(), v.feed.fold.Apply); err != nil {
		return fmt.Errorf("%s: %w", v.feed.topic, err)
	}
	return v.o.History.catchUp(ctx)
}

// Owner is who serves a bundle, as the brokers say: their reports lag. likely are brokers that may have it.
func (v *Reported) Owner(ctx context.Context, bundle string, likely ...string) (cluster.Ownership, error) {
	v.mu.Lock()
	v.asked[bundle] = struct{}{}
	v.mu.Unlock()
	owner, err := v.o.Cluster.OwnerOf(ctx, bundle, likely...)
	if err != nil {
		return cluster.Ownership{Bundle: bundle, State: event.Free}, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if owner == "" {
		delete(v.verified, bundle)
		v.freed[bundle] = struct{}{}
		return cluster.Ownership{Bundle: bundle, State: event.Free}, nil
	}
	v.verified[bundle] = evidence{owner, v.o.Now()}
	return cluster.Ownership{Bundle: bundle, Owner: owner, State: event.Owned}, nil
}

// trouble is what keeps the topics from being believed.
func (v *Reported) trouble(now time.Time) (out []plan.Reason) {
	st, topic := v.feed.subscription().Status(), plan.S("topic", v.feed.topic)
	switch {
	case !st.Connected:
		out = append(out, disconnected(v.feed.topic, st, now))
	case v.o.Stale > 0 && !st.LastHeard.IsZero() && now.Sub(st.LastHeard) > v.o.Stale:
		out = append(out, Silent.Because(topic, plan.N("seconds", seconds(now, st.LastHeard)),
			plan.N("limit", int64(v.o.Stale.Seconds()))))
	}
	if name, behind := v.o.History.behind(now); behind {
		out = append(out, NotCaught.Because(plan.S("topic", name)))
	}
	return out
}

// sameManager says whether a broker runs what the cluster runs.
func (v *Reported) sameManager(b *balance.Broker) bool {
	return managerClass(b.LoadManager) == managerClass(v.o.Class)
}
