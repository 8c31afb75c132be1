package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/reporter"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

// BrokerLoad is what one broker says about its load now.
type BrokerLoad struct {
	event.BrokerReport // of a Modular or Simple broker

	Broker     balance.Broker // as registered; of an Extensible one, with its Load if that was heard
	Document   []byte         // the report as it was answered
	Extensible bool
	Error      error
}

// Load is the brokers' own reports, also while they run different load managers.
type Load struct {
	Brokers []BrokerLoad
	Frozen  []string          // what of the topics cannot be believed
	snap    *balance.Snapshot // nil unless a broker is Extensible
}

// Watcher looks at the brokers' load. It asks each broker for its load report; where one is Extensible it follows the
// topics that such brokers publish on.
type Watcher struct {
	c     *connect.Cluster
	views *source.Published // nil until an Extensible broker was seen
	stop  func()
}

// NewWatcher makes one of a cluster.
func NewWatcher(c *connect.Cluster) *Watcher { return &Watcher{c: c} }

// Close ends following the topics.
func (w *Watcher) Close() {
	if w.stop != nil {
		w.stop()
	}
}

// Look asks the brokers, all of them or only one. Extensible ones that were not heard are waited for, if that is
// wanted, and then estimated from their metrics.
func (w *Watcher) Look(ctx context.Context, only string, wait time.Duration) (*Load, error) {
	brokers, silent, err := w.c.Admin.Answers(ctx)
	if err != nil {
		return nil, err
	}
	ids := (&balance.Snapshot{Brokers: brokers}).BrokerIDs()
	if err := Registered("BROKER", only, ids); err != nil {
		return nil, err
	}
	p := new(Load)
	for _, b := range brokers {
		if only == "" || b.ID == only {
			p.Brokers = append(p.Brokers, BrokerLoad{Broker: b, Error: silent[b.ID]})
		}
	}
	var g errgroup.Group
	g.SetLimit(8)
	for i := range p.Brokers {
		g.Go(func() error {
			b := &p.Brokers[i]
			if b.Error == nil {
				b.Error = w.see(ctx, b, ids)
			}
			return ctx.Err()
		})
	}
	if err := g.Wait(); err != nil || !slices.ContainsFunc(p.Brokers, func(b BrokerLoad) bool { return b.Extensible }) {
		return p, err
	}
	if w.views == nil {
		if w.views, w.stop, err = w.c.FollowPublished(ctx, connect.Following{}); err != nil {
			w.views = nil
			return nil, err
		}
	}
	return p, w.listen(ctx, p, wait)
}

// Registered returns an error unless what was typed is empty or one of the brokers.
func Registered(what, typed string, ids []string) error {
	if typed == "" || slices.Contains(ids, typed) {
		return nil
	}
	return NotRegistered(what, typed, ids)
}

// NotRegistered names what was typed and some of the brokers that there are.
func NotRegistered(what, typed string, ids []string) error {
	return fmt.Errorf("%s is %q: it is not registered, the brokers are %s", what, typed,
		units.SomeOf(brokername.Short(ids), 6))
}

// see asks a broker for its load report. That of another registered broker is an error.
func (w *Watcher) see(ctx context.Context, b *BrokerLoad, ids []string) (err error) {
	b.Document, err = w.c.Admin.LoadReportDocument(ctx, b.Broker.ID)
	if b.Extensible = errors.Is(err, webclient.Unsupported); b.Extensible {
		return nil
	}
	if err == nil {
		b.BrokerReport, err = event.DecodeReport(b.Document)
	}
	if other, is := reporter.Another(b.Broker.ID, b.BrokerReport,
		func(id string) bool { return slices.Contains(ids, id) }); is {
		return fmt.Errorf("%s (%s)", reporter.OfAnother.Because(plan.S("other", other)), reporter.OfAnother.ID)
	}
	return err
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

// take takes an observation of the topics into the Load, and reports whether every Extensible broker was heard and the
// ownership topic was read.
func (p *Load) take(look *cluster.Look) bool {
	p.snap, p.Frozen = look.Snapshot, nil
	for _, why := range look.Frozen {
		if why.Code != source.NotHeard.ID {
			p.Frozen = append(p.Frozen, why.String())
		}
	}
	all := len(p.Frozen) == 0
	for i := range p.Brokers {
		b := &p.Brokers[i]
		if at := p.snap.BrokerIndex(b.Broker.ID); at >= 0 && b.Extensible {
			b.Broker = p.snap.Brokers[at]
		}
		all = all && (!b.Extensible || b.Broker.Load != nil)
	}
	return all
}
