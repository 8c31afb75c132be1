package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/reporter"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

// statsSource is where the statistics of an Extensible broker's bundles come from.
const statsSource = "the statistics of its topics"

// BrokerLoad is what one broker says about its load now.
type BrokerLoad struct {
	migrate.Broker
	Document  []byte                   // its load report as it answered it; nil of an Extensible broker
	Local     *event.LocalBrokerData   // Modular
	Simple    *event.LoadReport        // Simple
	Load      *balance.Broker          // Extensible: Load, LoadHeard, Estimated; nil = nothing was heard
	top       []event.BundleLoad       // Extensible: its heaviest bundles
	stats     []event.NamedBundleStats // of all its bundles that have topics in use
	statsRead bool
	owned     []string // Extensible: bundles that it owns, those without topics too; else those whose owner was asked for
	Another   bool     // another broker answers at its address: Error says which
}

// Load is what the brokers say about their load now.
type Load struct {
	at      time.Time
	Leader  string
	Brokers []BrokerLoad
	states  map[string]balance.Bundle // Extensible: by the ownership log
	Frozen  []string                  // what of the topics cannot be believed
}

// Watcher looks at the brokers' load. It asks each broker for its load report; where one is Extensible it follows the
// topics that such brokers publish on.
type Watcher struct {
	Reports []engine.Report // see connect.Following; set them before the first Look

	c     *connect.Cluster
	views *source.Published // nil until an Extensible broker was seen
	stop  func()

	planned func() *engine.Cycle // if set, its snapshot is used instead of reading the topics a second time
}

// NewWatcher makes one of a cluster.
func NewWatcher(c *connect.Cluster) *Watcher { return &Watcher{c: c} }

// Close ends following the topics.
func (w *Watcher) Close() {
	if w.stop != nil {
		w.stop()
	}
}

// follow subscribes to the topics of Extensible brokers, once.
func (w *Watcher) follow(ctx context.Context) error {
	if w.views != nil {
		return nil
	}
	views, stop, err := w.c.FollowPublished(ctx, connect.Following{Reports: w.Reports})
	if err == nil {
		w.views, w.stop = views, stop
	}
	return err
}

// Look asks the brokers, all of them or only one. Extensible ones that were not heard are waited for, if that is
// wanted, and then estimated from their metrics.
func (w *Watcher) Look(ctx context.Context, only string, wait time.Duration) (*Load, error) {
	s := w.c
	brokers, silent, err := s.Admin.Answers(ctx)
	if err != nil {
		return nil, err
	}
	registered := map[string]bool{}
	for i := range brokers {
		registered[brokers[i].ID] = true
	}
	if only != "" {
		if brokers, err = pick(brokers, only); err != nil {
			return nil, err
		}
	}
	p := &Load{Brokers: make([]BrokerLoad, len(brokers)), states: map[string]balance.Bundle{}}
	if p.Leader, err = s.Admin.Leader(ctx); err != nil {
		return nil, err
	}
	var g errgroup.Group
	g.SetLimit(8)
	for i := range brokers {
		g.Go(func() error {
			p.Brokers[i] = w.see(ctx, &brokers[i], silent[brokers[i].ID], registered)
			return nil
		})
	}
	_ = g.Wait() // what a broker did not answer is in its Error
	w.moved(ctx, p)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	extensible := slices.ContainsFunc(p.Brokers, func(b BrokerLoad) bool { return b.Runs() == migrate.Extensible })
	if w.planned != nil && w.planned().Snapshot != nil {
		p.take(&cluster.Look{Snapshot: w.planned().Snapshot, Frozen: w.planned().Frozen})
	} else if extensible {
		if err := w.follow(ctx); err != nil {
			return nil, err
		}
		if err := w.listen(ctx, p, wait); err != nil {
			return nil, err
		}
	}
	p.at = time.Now()
	return p, nil
}

// pick is the one broker of an id, or the error that names those there are.
func pick(brokers []balance.Broker, id string) ([]balance.Broker, error) {
	var ids []string
	for i := range brokers {
		if brokers[i].ID == id {
			return brokers[i : i+1], nil
		}
		ids = append(ids, brokers[i].ID)
	}
	return nil, NotRegistered("BROKER", id, ids)
}

// NotRegistered names what was typed and some of the brokers that there are.
func NotRegistered(what, typed string, ids []string) error {
	const most = 6
	ids = brokername.Short(ids)
	rest := ""
	if len(ids) > most {
		ids, rest = ids[:most], " and "+units.Count(len(ids)-most, "other")
	}
	return fmt.Errorf("%s is %q: it is not registered, the brokers are %s%s", what, typed, strings.Join(ids, ", "), rest)
}

// see asks one broker for its load report and its bundles. That of another broker is none.
func (w *Watcher) see(ctx context.Context, b *balance.Broker, failed error, registered map[string]bool) BrokerLoad {
	s := w.c
	out := BrokerLoad{Broker: migrate.Broker{ID: b.ID, Version: b.Version, Configured: b.LoadManager}}
	err := failed
	if err == nil {
		out.Document, err = s.Admin.LoadReportDocument(ctx, b.ID)
	}
	switch {
	case errors.Is(err, webclient.Unsupported):
		out.Report = migrate.UnsupportedReport
		out.stats, err = s.Admin.BundleStats(ctx, b.ID)
		out.statsRead = err == nil
	case err == nil:
		err = out.decode()
	}
	if other, is := reporter.Another(b.ID, event.BrokerReport{Local: out.Local, Simple: out.Simple},
		func(id string) bool { return registered[id] }); is {
		why := reporter.OfAnother.Because(plan.S("other", other))
		return BrokerLoad{Broker: migrate.Broker{ID: b.ID, Error: fmt.Sprintf("%s (%s)", why, why.Code)}, Another: true}
	}
	if err == nil {
		err = failed
	}
	if err == nil && out.Runs() == migrate.Extensible { // another one may hang on that for ever, see admin.Client.OwnerOf
		out.owned, err = s.Admin.Owned(ctx, b.ID)
	}
	if err != nil {
		out.Error = err.Error()
	}
	return out
}

// mostMoved is for how many bundles it is asked who owns them. Of others the first broker with figures counts.
const mostMoved = 64

// moved asks for the owners of bundles that two brokers have statistics of, as they have for a minute after a move.
func (w *Watcher) moved(ctx context.Context, p *Load) {
	served, asked := map[string]bool{}, 0
	for i := range p.Brokers {
		if p.Brokers[i].Runs() == migrate.Extensible {
			continue // it says itself what it owns
		}
		for _, s := range p.Brokers[i].stats {
			if !served[s.Bundle] || asked == mostMoved {
				served[s.Bundle] = true
				continue
			}
			asked++
			owner, err := w.c.Admin.OwnerOf(ctx, s.Bundle)
			at := slices.IndexFunc(p.Brokers, func(b BrokerLoad) bool { return b.ID == owner })
			if err == nil && at >= 0 {
				p.Brokers[at].owned = append(p.Brokers[at].owned, s.Bundle)
			}
		}
	}
}

// decode reads the load report.
func (b *BrokerLoad) decode() error {
	kind, err := event.KindOfReport(b.Document)
	if err != nil {
		return err
	}
	if kind == event.SimpleReport {
		d, err := event.Decode[event.LoadReport](b.Document)
		if err != nil {
			return err
		}
		b.Simple, b.stats, b.Report, b.Named = &d, d.BundleStats, migrate.LoadReport, d.LoadManagerClassName
	} else {
		d, err := event.Decode[event.LocalBrokerData](b.Document)
		if err != nil {
			return err
		}
		b.Local, b.stats, b.Report, b.Named = &d, d.LastStats, migrate.LocalBrokerData, d.LoadManagerClassName
	}
	b.statsRead = true
	return nil
}

// listen takes what Extensible brokers publish into it. What is not heard while it waits is estimated.
func (w *Watcher) listen(ctx context.Context, p *Load, wait time.Duration) error {
	clock := cluster.SystemClock{}
	begun := clock.Now()
	for {
		waited := clock.Now().Sub(begun)
		w.views.Estimate(waited >= wait)
		look, err := w.views.Look(ctx, clock.Now())
		if err != nil {
			return err
		}
		heard, rest := p.take(look), waited-wait
		if heard || rest >= 0 && (len(p.Frozen) == 0 || w.c.Incident() != "") || rest >= topicsRead {
			return nil
		}
		if err := clock.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}

// topicsRead is how long reading the ownership topic may take before its figures are shown as they are.
const topicsRead = 10 * time.Second

// take takes a look at the topics into the Load, and says whether every Extensible broker was heard and the
// ownership topic was read.
func (p *Load) take(look *cluster.Look) bool {
	snap, all := look.Snapshot, true
	p.Frozen = nil
	for _, why := range look.Frozen {
		if why.Code != source.NotHeard.ID {
			p.Frozen = append(p.Frozen, why.String())
			all = false
		}
	}
	for i := range p.Brokers {
		b := &p.Brokers[i]
		if b.Runs() != migrate.Extensible {
			continue
		}
		b.Load, b.top = nil, nil
		if at := snap.BrokerIndex(b.ID); at >= 0 && snap.Brokers[at].Load != nil {
			b.Load = &snap.Brokers[at]
		}
		if at := snap.LoadIndex(b.ID); at >= 0 {
			b.top = snap.Load[at].TopBundles
		}
		all = all && b.Load != nil
	}
	clear(p.states)
	for i := range snap.Bundles {
		p.states[snap.Bundles[i].Name] = snap.Bundles[i]
	}
	return all
}
