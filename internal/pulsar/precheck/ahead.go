package precheck

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// aheadPause is the time between two searches for bundles that are due.
	aheadPause = 30 * time.Second
	// aheadEvery is how often a bundle's new topics are checked, and aheadRetry how soon a failure is retried.
	aheadEvery, aheadRetry = 30 * time.Minute, 5 * time.Minute
	// aheadBrokers is how many brokers are asked at once.
	aheadBrokers = 4
	// aheadBatch is how many questions a move's own check may have to wait for.
	aheadBatch = 32
)

// lookahead checks bundles for transactions before a plan needs them, so that relief does not wait for a request per
// topic and subscription of a large one.
type lookahead struct {
	reads *fetch.Group // nil = nothing is checked ahead
	leads func() bool
	// all extends the checks to every bundle with topics, because a fallback excludes only the namespaces that are
	// pinned by then. The open transactions are no substitute: they are a sample of one instant.
	all func() bool

	pass fetch.Value[struct{}]
	due  map[string]time.Time // by bundle; only the pass in flight uses it
	// failed has the time of each bundle's last check, if that has failed and is less than aheadEvery ago.
	failed sync.Map
}

// checkAhead starts a pass over a snapshot's bundles when that is due. It does not wait.
func (p *commitProtector) checkAhead(snap *balance.Snapshot) {
	if snap == nil || p.ahead.reads == nil || !p.enabled.Load() {
		return
	}
	p.ahead.pass.Refresh(p.ahead.reads, p.clock.Now(), aheadPause, func(ctx context.Context) (struct{}, error) {
		p.checkDue(ctx, snap)
		return struct{}{}, nil
	})
}

// checkDue checks the bundles that are due: the busiest brokers first, and on each the busiest bundles.
func (p *commitProtector) checkDue(ctx context.Context, snap *balance.Snapshot) {
	now, due := p.clock.Now(), p.ahead.due
	maps.DeleteFunc(due, func(_ string, at time.Time) bool { return !now.Before(at) })
	for bundle, at := range p.ahead.failed.Range {
		if now.Sub(at.(time.Time)) >= aheadEvery {
			p.ahead.failed.Delete(bundle)
		}
	}
	byBroker, traffic := map[string][]*balance.Bundle{}, map[string]float64{}
	bytes := func(b *balance.Bundle) float64 { return loadmodel.TrafficOf(&b.Stats).Bytes() }
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		traffic[b.Owner] += bytes(b)
		_, pinned := snap.Pinned[b.Namespace]
		_, failed := p.ahead.failed.Load(b.Name) // the failure may be the only reason for the pin
		wanted := b.Stats.Topics > smallBundle || p.ahead.all() && b.Stats.Topics > 0
		if wanted && (!pinned || failed) && b.Owner != "" && due[b.Name].IsZero() && event.IsOrdinary(b.Name) {
			byBroker[b.Owner] = append(byBroker[b.Owner], b)
		}
	}
	if len(byBroker) == 0 && !p.ahead.all() {
		return
	}
	open, unused := p.detector.survey(ctx, surveyAge)
	p.found.add(p.pin(open))
	if unused {
		return
	}
	brokers := slices.SortedFunc(maps.Keys(byBroker), func(a, b string) int {
		return cmp.Or(cmp.Compare(traffic[b], traffic[a]), cmp.Compare(a, b))
	})
	checked, retry := make([][]string, len(brokers)), make([]time.Duration, len(brokers))
	var g errgroup.Group
	g.SetLimit(aheadBrokers)
	for i, broker := range brokers {
		slices.SortStableFunc(byBroker[broker], func(a, b *balance.Bundle) int { return cmp.Compare(bytes(b), bytes(a)) })
		g.Go(func() (err error) {
			retry[i] = topicListAge // a bundle that is left over is too new for the broker's list
			if checked[i], err = p.checkBroker(ctx, broker, byBroker[broker]); err != nil {
				retry[i] = aheadRetry
			}
			return err
		})
	}
	if err := g.Wait(); err != nil && ctx.Err() == nil {
		p.cluster.Logger.Debug("cannot check all bundles for transactions ahead of their moves", "error", err)
	}
	for i, broker := range brokers {
		for _, b := range byBroker[broker] {
			due[b.Name] = now.Add(retry[i])
		}
	}
	for _, bundle := range slices.Concat(checked...) {
		due[bundle] = now.Add(aheadEvery)
	}
}

// checkBroker returns the bundles that need no further check, and the first error. A bundle that cannot be checked
// does not hide the others, unless their broker hangs.
func (p *commitProtector) checkBroker(ctx context.Context, broker string, bundles []*balance.Bundle) (checked []string,
	failure error) {
	ctx = cluster.WithClass(ctx, cluster.ClassBackground)
	if !p.ahead.leads() {
		return nil, nil
	}
	list, err := p.detector.on.Topics(ctx, broker, topicListAge)
	if err != nil {
		return nil, err
	}
	byBundle := map[string][]*admin.TopicStats{}
	for i := range list {
		byBundle[list[i].Bundle] = append(byBundle[list[i].Bundle], &list[i])
	}
	for _, b := range bundles {
		if len(byBundle[b.Name]) == 0 || p.pinnedSincePlan(b.Namespace) {
			continue
		}
		err := p.checkBundle(ctx, b, byBundle[b.Name])
		failure = cmp.Or(failure, err)
		switch {
		case !p.ahead.leads(), err != nil && (ctx.Err() != nil || cluster.ContactWith(p.detector.on, broker).Hangs):
			return checked, failure
		case err == nil:
			checked = append(checked, b.Name)
			p.ahead.failed.Delete(b.Name)
		default:
			p.noteFailure(b)
		}
	}
	return checked, failure
}

// noteFailure pins the namespace of a bundle whose check has failed again, so that a fallback excludes it. A single
// failure pins nothing, because a busy broker's would delay its relief.
func (p *commitProtector) noteFailure(b *balance.Bundle) {
	now := p.clock.Now()
	if _, again := p.ahead.failed.Swap(b.Name, now); again && p.ahead.all() {
		p.found.add([]balance.MoveCost{{Kind: balance.CostUnchecked, Scope: b.Namespace, At: now.UnixMilli(),
			Until: now.Add(aheadRetry + 2*aheadPause).UnixMilli()}})
	}
}

// checkBundle pins a bundle's namespace if one of its topics uses transactions. It stops when the leadership ends.
func (p *commitProtector) checkBundle(ctx context.Context, b *balance.Bundle, topics []*admin.TopicStats) error {
	t := p.detector
	known, err := t.marked(ctx, b.Owner, b.Namespace, topicListAge)
	// Deleting a topic also changes the mark. Where that happens often, no answer would last until it is needed.
	if !p.ahead.all() && (known == nil || known.replaced && p.clock.Now().Sub(known.since) < aheadEvery) {
		return err
	}
	known = cmp.Or(known, newAnswers("", p.clock.Now())) // a mark only saves questions
	// A reader's subscription may be gone before its turn, which a broker logs as an error.
	open := slices.DeleteFunc(known.open(topics, 0), func(q openQuestion) bool {
		return strings.Contains(strings.ToLower(q.subscription), "reader-")
	})
	for batch := range slices.Chunk(open, aheadBatch) {
		if !p.ahead.leads() {
			return nil
		}
		release, err := t.awaitTurn(ctx, b.Owner)
		if err != nil {
			return err
		}
		topic, err := known.firstUsed(ctx, t.on, b.Owner, batch)
		release()
		if err != nil {
			return err
		}
		if topic != "" {
			p.found.add(p.pin([]string{topic}))
			break
		}
	}
	return nil
}
