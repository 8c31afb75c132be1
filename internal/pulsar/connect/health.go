package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

const (
	healthValid = 2 * time.Second        // how long a passed health check vouches for a destination
	drainWait   = time.Second            // for the checks before a drain is planned; each move waits for the rest
	wakeTime    = 5 * time.Second        // for the checks of brokers that have joined
	awakeIn     = 300 * time.Millisecond // a broker whose check takes less is warm
	wakeChecks  = 8                      // of one broker, at most

	// metadataLimit ends the metadata read before the health check counts as hanging, so that the error names the cause.
	metadataLimit = source.HealthLimit - time.Second/2
)

// healthy runs a broker's health check and, beside it, a read of the metadata store, which that check does not need.
func (c *Cluster) healthy(ctx context.Context, broker string) error {
	if !c.Settings.Ballast.BallastHealthChecks {
		return nil
	}
	if err := c.roll.failedCheck(broker); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, 2)
	go func() { results <- c.runsCheck(ctx, broker) }()
	go func() { results <- c.readsMetadata(ctx, broker) }()
	first := <-results
	if first != nil {
		cancel()
	}
	second := <-results
	return cmp.Or(c.roll.failedCheck(broker), first, second) // an outage may have cut them short
}

func (c *Cluster) runsCheck(ctx context.Context, broker string) error {
	err := c.Admin.Healthy(ctx, broker)
	failure := c.unhealthy(broker, err)
	if c.refusals.Delete(broker); err != nil && failure == nil {
		c.refusals.Store(broker, err)
	}
	return failure
}

// RefusedCheck returns the error of the first of some brokers that refused its last health check, or nil. Such a broker
// counts as healthy for moves, but nothing is known about its storage.
func (c *Cluster) RefusedCheck(brokers []string) error {
	for _, id := range brokers {
		if err, refused := c.refusals.Load(id); refused {
			return err.(error)
		}
	}
	return nil
}

func (c *Cluster) readsMetadata(ctx context.Context, broker string) error {
	ctx, cancel := context.WithTimeout(ctx, metadataLimit)
	defer cancel()
	err := c.Admin.ReadsMetadata(ctx, broker)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("a read of the metadata store through %s got no answer within %v", broker, metadataLimit)
	}
	return c.unhealthy(broker, err)
}

// topicNotCreated is part of the 404 answer of Pulsar 3.0 when it cannot create the health check's topic. Any other
// 404 means that the route is missing, for example behind a proxy.
const topicNotCreated = "not found after create"

// unhealthy returns the error of a check unless the request was refused, which says nothing about the broker.
func (c *Cluster) unhealthy(broker string, err error) error {
	var failed *webclient.Error
	if !errors.As(err, &failed) || failed.Kind == webclient.Timeout || failed.Kind == webclient.Unreachable ||
		failed.Kind == webclient.Canceled || failed.Status >= http.StatusInternalServerError ||
		failed.NotFound() && strings.Contains(failed.Error(), topicNotCreated) {
		return err
	}
	c.Logger.Debug("cannot run a broker's health check", "broker", broker, "error", err)
	return nil
}

// probe returns the probe of a view from Follow, else nil.
func (c *Cluster) probe(views source.View) *source.ClientProbe {
	found, _ := c.followers.Load(views)
	if f, ok := found.(*follower); ok {
		return f.process.Clients.CheckWith(c.healthy)
	}
	return nil
}

// Checked returns a copy of a snapshot with the brokers' health, and their latency if q asks for it and the
// cluster has traffic. Recent results are reused if views, which may be nil, is from Follow.
func (c *Cluster) Checked(ctx context.Context, views source.View, snap *balance.Snapshot,
	q source.Inquiry) *balance.Snapshot {
	probe := c.probe(views)
	if probe == nil {
		probe = source.NewClientProbe(c.Admin.Counters, c.clientMetricsInterval(), c.Logger).CheckWith(c.healthy)
		defer probe.Close()
	}
	q.Latency, q.MaxAge = q.Latency && !loadmodel.Of(snap).Idle(), max(q.MaxAge, healthValid)
	return probe.Check(ctx, cluster.SystemClock{}, snap, q)
}

// vetter checks brokers before a leader gives them bundles: those that join, all when a drain begins, and the
// destination of each move.
type vetter struct {
	viewer  cluster.Viewer
	probe   *source.ClientProbe
	healthy func(context.Context, string) error
	clock   cluster.Clock

	draining atomic.Bool // a drain has begun since the last observation

	mu    sync.Mutex
	awake []string // the brokers that answered in the last observation; nil = there was none
}

// vet puts a vetter between a governing Service and its view.
func vet(s *leader.Service, probe *source.ClientProbe, healthy func(context.Context, string) error,
	clock cluster.Clock) *vetter {
	v := &vetter{viewer: s.Viewer, probe: probe, healthy: healthy, clock: clock}
	s.Viewer = vettedViewer{v.viewer, v}
	owned := s.Owned
	s.Owned = func(broker string) func(context.Context, *balance.Snapshot) ([]string, error) {
		v.draining.Store(true)
		return owned(broker)
	}
	return v
}

// outageAt implements leader.Service.OutageAt. The routine checks can take over half a minute to notice an outage.
func (v *vetter) outageAt(ctx context.Context) int64 {
	snap := v.probe.Check(ctx, v.clock, nil, source.Inquiry{MaxAge: healthValid})
	if snap != nil && !placement.Outage(snap).IsZero() {
		return v.clock.Now().UnixMilli()
	}
	return v.probe.Health().OutageAt
}

type vettedViewer struct {
	cluster.Viewer
	*vetter
}

// Look implements cluster.Viewer. It consumes client readings and due checks, so it serves the engine alone.
func (v vettedViewer) Look(ctx context.Context, now time.Time) (*cluster.Look, error) {
	look, err := v.viewer.Look(ctx, now)
	if err == nil && v.wake(ctx, look.Snapshot) {
		look, err = v.viewer.Look(ctx, v.clock.Now())
	}
	if err != nil {
		return look, err
	}
	checked := *look
	if checked.Health = v.probe.Health(); len(look.Frozen) > 0 {
		return &checked, nil
	}
	checked.Clients = v.probe.TakeReadings(look.Snapshot, now)
	if v.draining.Swap(false) {
		checked.Snapshot = v.probe.Check(ctx, v.clock, look.Snapshot,
			source.Inquiry{Latency: !loadmodel.Of(look.Snapshot).Idle(), MaxAge: healthValid, Wait: drainWait})
	}
	return &checked, nil
}

// wake checks the brokers that have joined until they answer quickly, and reports whether there were any. A broker
// takes seconds for each of the first topics that it loads; those are then no client's.
func (v *vetter) wake(ctx context.Context, snap *balance.Snapshot) bool {
	awake, joined := []string{}, []string(nil)
	v.mu.Lock()
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; b.Stale.Code != source.StaleNoAnswer.ID {
			if awake = append(awake, b.ID); v.awake != nil && !slices.Contains(v.awake, b.ID) && !b.Delay.Stalled {
				joined = append(joined, b.ID)
			}
		}
	}
	v.awake = awake
	if v.mu.Unlock(); joined == nil {
		return false
	}
	until := v.clock.Now().Add(wakeTime)
	v.probe.Warm(ctx, v.clock.Now(), joined, wakeTime, func(ctx context.Context, id string) error {
		for n := 1; ; n++ {
			begun := v.clock.Now()
			err := v.healthy(ctx, id)
			if now := v.clock.Now(); err != nil || n == wakeChecks || now.Sub(begun) < awakeIn || now.After(until) {
				return err
			}
		}
	})
	return true
}

// check skips a move whose destination turns out to be unhealthy or slow, and a decision that meets an outage. The next
// snapshot shows that, so the next plan chooses another broker or waits.
func (v *vetter) check(ctx context.Context, d plan.Decision) finding {
	if why := v.objection(ctx, d); !why.IsZero() {
		return finding{skip: why.String()}
	}
	return finding{}
}

func (v *vetter) objection(ctx context.Context, d plan.Decision) plan.Reason {
	mayBeSlow := guard.AuthorityOf(d) == guard.ByOperator || drain.LastResort(d) || cluster.InWave(ctx)
	snap := v.probe.Check(ctx, v.clock, nil, source.Inquiry{Brokers: []string{cmp.Or(d.Destination, d.Source)},
		MaxAge: healthValid, Latency: d.Destination != "" && !mayBeSlow && v.probe.Busy(d.Bundle)})
	if snap == nil {
		return plan.Reason{}
	}
	switch outage := placement.Outage(snap); {
	case outage.Code == placement.AllFailHealthCheck.ID && engine.IgnoresOutage(d):
		return plan.Reason{}
	case !outage.IsZero() && (!guard.Ordered(d) || d.Destination == ""):
		return outage
	case snap.BrokerIndex(d.Destination) < 0:
		return plan.Reason{}
	}
	to := snap.BrokerIndex(d.Destination)
	if snap.Brokers[to].CurrentHealth().CheckError == "" && !placement.IsSlow(snap, to) {
		return plan.Reason{} // the guard has judged the rest of its condition
	}
	conditions := placement.Assess(snap, loadmodel.NewScale(snap))
	if o := conditions.Of(to); o.Bars() || (o == placement.Slow || o == placement.Delayed) && !mayBeSlow {
		return conditions.Reason(to)
	}
	return plan.Reason{}
}
