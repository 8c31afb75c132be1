package source

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// doubts marks the brokers of which nothing is known now: they are no destinations, what they serve stays with them,
// and the others go on. silence is how old load data may become; 0 = any age.
func doubts(in *Inputs, missing []string, silence time.Duration) {
	why := map[string]plan.Reason{}
	for _, id := range missing {
		why[id] = StaleUnpublished.Because(plan.S("broker", id))
	}
	for i := range in.Load {
		l := &in.Load[i]
		broker, age := plan.S("broker", l.Key), in.Now-l.At
		if what := unusable(&l.Value); what != "" {
			why[l.Key] = StaleUnusable.Because(broker, plan.S("what", what))
		} else if silence > 0 && age > silence.Milliseconds() {
			why[l.Key] = StaleReport.Because(broker, plan.N("age", int(age)), plan.N("limit", int(silence.Milliseconds())))
		}
	}
	in.Brokers = slices.Clone(in.Brokers)
	for i := range in.Brokers {
		b := &in.Brokers[i]
		if b.LoadManager == "" { // one that died stays in the registry until its metadata session ends
			why[b.ID] = cluster.StaleNoAnswer.Because(plan.S("broker", b.ID))
		}
		b.Stale = why[b.ID]
	}
	in.Load = slices.DeleteFunc(slices.Clone(in.Load),
		func(l Heard[event.BrokerLoadData]) bool { return !why[l.Key].IsZero() })
}

// unusable says which of a broker's figures is no number to decide on, "" if all are. It is unknown then, not 0.
func unusable(d *event.BrokerLoadData) string {
	for _, f := range []struct {
		name  string
		value float64
	}{{"weightedMaxEMA", d.WeightedMaxEMA}, {"msgThroughputEMA", d.MsgThroughputEMA},
		{"msgThroughputIn", d.MsgThroughputIn}, {"msgThroughputOut", d.MsgThroughputOut}} {
		if math.IsNaN(f.value) || math.IsInf(f.value, 0) || f.value < 0 {
			return fmt.Sprintf("%s is %v", f.name, f.value)
		}
	}
	return ""
}

// staleLog says it once when a broker becomes stale, and when it is not any more.
type staleLog struct {
	mu    sync.Mutex
	code  map[string]string // by broker
	first time.Time         // when it was looked first
}

// look says what has changed. A steady broker publishes only every patience: before that it is normal that nothing is
// heard.
func (l *staleLog) look(brokers []balance.Broker, at time.Time, patience time.Duration, logger *slog.Logger) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first.IsZero() {
		l.first = at
	}
	now := map[string]string{}
	for i := range brokers {
		id, why, before := brokers[i].ID, brokers[i].Stale, l.code[brokers[i].ID]
		switch {
		case why.Code == StaleUnpublished.ID && at.Sub(l.first) <= patience:
			continue
		case !why.IsZero() && before != why.Code:
			logger.Warn("a broker is stale: no bundles move to or from it", "broker", id, "code", why.Code,
				"why", why.String())
		case why.IsZero() && before != "":
			logger.Info("a broker is no longer stale", "broker", id)
		}
		if !why.IsZero() {
			now[id] = why.Code
		}
	}
	l.code = now
}

// ErrFrozen is wrapped by the error that says why a snapshot of the cluster may not be decided on.
var ErrFrozen = errors.New("the cluster data is too incomplete to plan")

// Trusted looks until the snapshot may be decided on, for a time at most: the error is ErrFrozen then, beside the last
// look. Where ctx ends before, its error says what was waited for.
func Trusted(ctx context.Context, v cluster.Viewer, clock cluster.Clock, wait time.Duration) (*cluster.Look, error) {
	look, err := Until(ctx, v, clock, wait, func(l *cluster.Look) bool { return len(l.Frozen) == 0 })
	if look == nil || len(look.Frozen) == 0 {
		return look, err
	}
	why := fmt.Sprintf("%s (%s)", look.Frozen[0], look.Frozen[0].Code)
	if err != nil {
		return nil, fmt.Errorf("still waiting for cluster data: %s: %w", why, err)
	}
	return look, fmt.Errorf("%w: %s", ErrFrozen, why)
}

// Until looks until a look is good, for a time at most. Where ctx ends before, there is its error beside the last look.
func Until(ctx context.Context, v cluster.Viewer, clock cluster.Clock, wait time.Duration,
	good func(*cluster.Look) bool) (*cluster.Look, error) {
	pause := 50 * time.Millisecond // the first load comes at once
	for end := clock.Now().Add(wait); ; pause = min(2*pause, time.Second) {
		look, err := v.Look(ctx, clock.Now())
		if err != nil || good(look) || !clock.Now().Before(end) {
			return look, err
		}
		if err := clock.Sleep(ctx, pause); err != nil {
			return look, err
		}
	}
}
