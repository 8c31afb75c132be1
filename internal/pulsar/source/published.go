package source

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/tableview"
	"github.com/ballast-lb/ballast/tableview/ownership"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// Why a cycle decides nothing.
var (
	NotHeard = plan.Code{ID: "FROZEN_NOT_HEARD",
		Template: "not every registered broker has reported its load: {brokers} missing"}
	NotCaught = plan.Code{ID: "FROZEN_NOT_CAUGHT_UP", Template: "{topic} has not been read to its end"}
	Blind     = plan.Code{ID: "FROZEN_BLIND", Template: "{topic} has been unreadable for {seconds} s: {error}"}
	Silent    = plan.Code{ID: "FROZEN_SILENT",
		Template: "{topic} has had no events for {seconds} s, the limit is {limit} s"}
	Mixed = plan.Code{ID: "FROZEN_MIXED_MANAGERS",
		Template: "{broker} runs {class}: bundle ownership is uncertain while load managers are mixed"}
	LostEvents = plan.Code{ID: "FROZEN_LOST_EVENTS",
		Template: "{count} events of {topic} may be lost, so bundle ownership is uncertain"}
)

// PublishedOptions say how the cluster is looked at.
type PublishedOptions struct {
	Cluster  cluster.Cluster
	Log      topics.Log
	Settings *settings.Settings // nil = Pulsar's defaults
	Version  string             // Pulsar version of the cluster
	Stepwise bool               // Look and Owner read the topics themselves; nobody calls Run. For simulated time.
	Estimate bool               // fill in brokers that were not heard from their metrics, marked as estimated
	Silence  time.Duration      // a load topic silent for longer is subscribed again, and older load data is not acted on
	Derived  *load.Derived      // decide on averages of our own; nil = on those that the brokers publish
	Balancer bool               // tell what the cluster's own balancer does
	// Relayed is what the leader knows of the brokers' load, by id. It is used until a broker itself is heard.
	Relayed map[string]Heard[event.BrokerLoadData]
	Process Process
	Logger  *slog.Logger
	Now     func() time.Time // nil = time.Now

	DecodeTop func([]byte) (event.TopBundlesLoadData, error) // nil = Pulsar's JSON
}

// Published follow the system topics of an Extensible cluster and make snapshots of what they say.
type Published struct {
	o      PublishedOptions
	load   *tableview.View[event.BrokerLoadData]
	top    *tableview.View[event.TopBundlesLoadData]
	owners *owners
	feeds  []*feed
	owning *feed // one of feeds: that of the ownership topic
	// listing takes the place of owning where ownership is in the metadata store; nil elsewhere.
	listing *listing

	mu     sync.Mutex        // guards o.Derived and recent
	recent *Inputs           // of the last look
	snap   *balance.Snapshot // what it saw

	looking    chan struct{} // one look at a time; guards what follows
	warm       bool          // an observation has waited for the brokers since this process became active
	book       book
	metadata   metadata
	assessor   assessor
	balancer   *balancer
	reads      fetch.Group
	configured map[string]limits                   // by broker, from its last estimate
	estimates  fetch.Map[estimate]                 // by broker
	statistics fetch.Map[[]event.NamedBundleStats] // by broker
	booked     map[string]time.Time                // by broker: when the statistics that are in the book were read

	stale         staleLog
	replays       atomic.Int64 // reports that were refused
	withdrawnLoad withdrawn[event.BrokerLoadData]
	withdrawnTop  withdrawn[event.TopBundlesLoadData]
}

// NewPublished makes the views; Open subscribes them.
func NewPublished(o PublishedOptions) *Published {
	if o.Settings == nil {
		o.Settings = settings.Defaults()
	}
	if o.DecodeTop == nil {
		o.DecodeTop = event.Decode[event.TopBundlesLoadData]
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Process = o.Process.withDefaults()
	v := &Published{o: o, assessor: assessor{Process: o.Process, cluster: o.Cluster}, looking: make(chan struct{}, 1),
		reads: fetch.Group{Inline: o.Stepwise}}
	v.load = tableview.New(tableview.Options[event.BrokerLoadData]{Decode: event.Decode[event.BrokerLoadData],
		Keep: replayed, MaxKeys: maxBrokers, Logger: o.Logger})
	v.top = tableview.New(tableview.Options[event.TopBundlesLoadData]{Decode: o.DecodeTop,
		MaxKeys: maxBrokers, Logger: o.Logger})
	v.owners = newOwners(o.Logger)
	v.load.Listen(v.derive)
	v.load.Listen(v.refused)
	v.load.Listen(v.withdrawnLoad.listen)
	v.top.Listen(v.withdrawnTop.listen)
	v.feeds = []*feed{{topic: topics.BrokerLoadData, fold: v.load}, {topic: topics.TopBundles, fold: v.top}}
	if InMetadataStore(o.Settings) {
		v.listing = newListing(&o)
		return v
	}
	v.owning = &feed{topic: topics.ServiceUnitState, fold: v.owners}
	v.feeds = append(v.feeds, v.owning)
	if o.Balancer {
		v.watch()
	}
	return v
}

// derive folds a report into our own averages.
func (v *Published) derive(c tableview.Change[event.BrokerLoadData]) {
	if v.o.Derived == nil {
		return
	}
	var notes []load.Note
	v.mu.Lock()
	switch c.Kind {
	case tableview.Put:
		notes = v.o.Derived.Hear(c.Key, &c.New.Value, c.New.Received.UnixMilli())
	case tableview.Expired: // see maxBrokers and departedLife
		v.o.Derived.Forget(c.Key)
	default:
	}
	v.mu.Unlock()
	logNotes(v.o.Logger, c.Key, notes)
}

func logNotes(logger *slog.Logger, broker string, notes []load.Note) {
	for _, n := range notes {
		logger.Warn("load report", "broker", broker, "note", n.Kind, "resource", n.Resource, "usage", n.Usage, "limit",
			n.Limit, "before", n.Before)
	}
}

// Watch calls f with what every further ownership record did, in order, whether it was accepted or not.
func (v *Published) Watch(f func(OwnershipEvent)) { v.owners.watch(f) }

// Ownership is who owns what now. It never changes.
func (v *Published) Ownership() *ownership.Snapshot { return v.owners.snapshot() }

// Open subscribes to the topics. It creates none: a topic that is missing means that the cluster does not run the
// Extensible load manager.
func (v *Published) Open(ctx context.Context) error {
	var all errgroup.Group
	all.SetLimit(atOnce(v.o.Stepwise))
	for _, f := range v.feeds {
		all.Go(func() error {
			sub, err := v.subscribe(ctx, f.topic)
			if err == nil {
				f.replace(sub)
			}
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return errors.Join(err, v.Close())
	}
	return nil
}

func (v *Published) subscribe(ctx context.Context, topic string) (topics.Subscription, error) {
	o := topics.SubscribeOptions{From: topics.Earliest, Existing: true}
	if topic == topics.ServiceUnitState {
		o.Compacted = true // brokers delete the history that was compacted
	} else {
		o.Silence = v.o.Silence
	}
	sub, err := v.o.Log.Subscribe(ctx, topic, o)
	if err != nil {
		return nil, fmt.Errorf("subscribe to %s: %w", topic, err)
	}
	return sub, nil
}

// ChannelSubscription returns the subscription of the service unit state channel, or nil if there is none.
func (v *Published) ChannelSubscription() topics.Subscription {
	if v.owning == nil {
		return nil
	}
	return v.owning.subscription()
}

// Estimate switches filling in from metrics on or off.
func (v *Published) Estimate(on bool) { v.o.Estimate = on }

// Close ends the subscriptions.
func (v *Published) Close() error {
	v.reads.Close()
	var errs []error
	for _, f := range v.feeds {
		if sub := f.subscription(); sub != nil {
			errs = append(errs, sub.Close())
		}
	}
	return errors.Join(errs...)
}

// Run feeds the views until ctx ends.
func (v *Published) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, f := range v.feeds {
		g.Go(func() error { return f.run(ctx) })
	}
	return g.Wait()
}

// CatchUp feeds the views with what the topics hold now, for callers that drive them one step at a time.
func (v *Published) CatchUp(ctx context.Context) error {
	for _, f := range v.feeds {
		if err := topics.CatchUp(ctx, f.subscription(), f.fold.Apply); err != nil {
			return fmt.Errorf("%s: %w", f.topic, err)
		}
	}
	return nil
}

// Owner is who owns a bundle by the ownership log or, without one, by the brokers.
func (v *Published) Owner(ctx context.Context, bundle string, likely ...string) (cluster.Ownership, error) {
	if !v.HasChannel() {
		return v.listing.Owner(ctx, bundle, likely...)
	}
	if v.o.Stepwise {
		if err := v.CatchUp(ctx); err != nil {
			return cluster.Ownership{}, err
		}
	}
	return v.owners.owner(bundle)
}

// AwaitVersion returns a bundle's ownership as soon as the ownership log has shown at least a version of it. It fails
// only when ctx ends. The view must be running.
func (v *Published) AwaitVersion(ctx context.Context, bundle string, version int64) (cluster.Ownership, error) {
	return v.owners.await(ctx, bundle, version)
}
