package dashboard

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/util/units"
)

const (
	gateHolds = 5 * time.Second // every open page asks, and each answer asks every broker
	gateSight = 3 * time.Minute // so old may be what is known of the cluster
)

// gate says whether the next broker may be restarted. The zero value has not been asked yet.
type gate struct {
	mu     sync.Mutex
	at     time.Time
	answer gateDocument
	err    error
}

type gateDocument struct {
	drain.Opening
	Text string `json:"text"` // the answer in a sentence
}

func (a *api) restartGate(ctx context.Context, _ *nothing) (out gateDocument, err error) {
	cy := a.hub.Last()
	if cy == nil {
		return out, errNothing
	}
	if age := time.Since(time.UnixMilli(observedAt(cy))); age > gateSight+2*a.hub.about.Interval {
		return out, huma.Error503ServiceUnavailable("No cluster data for " + units.Duration(age) + ".")
	}
	g := &a.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.at) < gateHolds {
		return g.answer, g.err
	}
	limited, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	answer, err := a.judgeGate(limited)
	if ctx.Err() != nil {
		return out, ctx.Err() // who asked has gone: that says nothing of the brokers
	}
	g.at, g.answer, g.err = time.Now(), answer, err
	return answer, err
}

func (a *api) judgeGate(ctx context.Context) (out gateDocument, err error) {
	a.hub.past.mu.Lock()
	want := a.hub.past.load.Most(time.Now().Add(-drain.Lately).UnixMilli())
	a.hub.past.mu.Unlock()
	want = cmp.Or(a.hub.log.expectedBrokers(a.hub.Last().Snapshot.BrokerIDs()), want)
	drains := a.hub.log.state().Drains
	o, err := a.o.Engine.Gate(ctx, a.hub.Last, want, drains)
	if err != nil {
		return out, huma.Error503ServiceUnavailable(err.Error())
	}
	o.Why = slices.Clone(o.Why)
	for i := range o.Why {
		o.Why[i].Why = readable(o.Why[i].Why)
	}
	answer := *o
	answer.Unexplained, o.Unexplained = plan.Reason{}, readable(o.Unexplained) // the page has the caveat behind "Why?"
	return gateDocument{*o, answer.String()}, nil
}
