package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics"
)

// ErrNoSweeps means that no leader looks for stuck topics.
var ErrNoSweeps = errors.New("no running leader looks for stuck topics")

const (
	// confirmTime is how long a leader can take to settle the suspects of a broker's statistics.
	confirmTime = 2 * time.Minute
	// findingDelay is how long a stuck topic takes from its sweep into the decision log, where the gate reads it.
	findingDelay = 15 * time.Second
)

// Topics finds out whether a rollout leaves topics stuck.
type Topics struct {
	c      *connect.Cluster
	census brokerwatch.Census
}

// NewTopics makes the check of one rollout.
func NewTopics(c *connect.Cluster) *Topics {
	owner := func(ctx context.Context, bundle string) (string, error) { return c.Admin.OwnerOf(ctx, bundle) }
	return &Topics{c, brokerwatch.Census{Source: c.Swept(), OwnerOf: owner}}
}

// Note notes the topics and their clients before some brokers are drained.
func (t *Topics) Note(ctx context.Context, brokers []string) { t.census.Take(ctx, brokers) }

// Check returns once every topic is seen to work. After a doubt, it waits until the leader has checked every broker's
// topics in statistics from after the call, so that the gate knows those that are stuck. It gives up with an error
// after two statistics periods and the time to confirm.
func (t *Topics) Check(ctx context.Context, doubted func(error)) error {
	c, began := t.c, time.Now()
	leaders, err := c.Admin.Publishers(ctx, topics.Leader)
	if err != nil {
		return fmt.Errorf("find the leader: %w", err)
	}
	if leaders == 0 {
		return ErrNoSweeps
	}
	brokers, err := c.Admin.BrokerIDs(ctx)
	if err != nil {
		return fmt.Errorf("list the brokers: %w", err)
	}
	if err = t.census.Verify(ctx, brokers); err == nil {
		return nil
	}
	doubted(err)
	interval := time.Duration(loadmodel.Interval(c.Settings.Settings)) * time.Millisecond
	return awaitSweeps(ctx, c.Topics, brokers, began, 2*interval+confirmTime)
}

func awaitSweeps(ctx context.Context, log topics.Log, brokers []string, began time.Time, limit time.Duration) error {
	limited, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("it took over %s", units.Duration(limit)))
	defer cancel()
	limited, silent := context.WithCancelCause(limited)
	defer silent(nil)
	silence := time.AfterFunc(3*brokerwatch.SweepBeat/2, func() { silent(ErrNoSweeps) }) // of an earlier release
	defer silence.Stop()
	sub, err := log.Subscribe(limited, topics.Sweeps, topics.SubscribeOptions{From: topics.Latest})
	if err != nil {
		return fmt.Errorf("read %s: %w", topics.Sweeps, err)
	}
	defer sub.Close()
	var gap error
	var stuckAt time.Time
	for len(brokers) > 0 {
		var m topics.Message
		if m, err = sub.Receive(limited); err != nil {
			err = fmt.Errorf("the sweep of %s has not ended: %w", brokers[0], cmp.Or(context.Cause(limited), err))
			break
		}
		x, invalid := brokerwatch.DecodeSweep(m.Payload)
		if invalid != nil {
			continue
		}
		silence.Stop()
		cluster.Progressed(ctx)
		if len(x.Stuck) > 0 {
			stuckAt = time.Now()
		}
		if lastingGap(x) {
			gap = fmt.Errorf("the sweeps of %s are incomplete: %s", m.Key, x.Gap)
		}
		if lastingGap(x) || x.At-x.Checked <= time.Since(began).Milliseconds() { // the leader has its own clock
			brokers = slices.DeleteFunc(brokers, func(id string) bool { return id == m.Key })
		}
	}
	return cmp.Or(cluster.SystemClock{}.Sleep(ctx, max(0, findingDelay-time.Since(stuckAt))), err, gap)
}

// lastingGap reports whether a broker's sweeps fail for longer than a restart explains.
func lastingGap(x loadstate.Sweep) bool {
	return x.Gap != "" && x.At-x.GapSince > confirmTime.Milliseconds()
}

// checkTopics waits for the sweeps after a restart. The rollout goes on without them, as it does without a leader.
func (r *Rollout) checkTopics(ctx context.Context, at *Stopped) error {
	if r.Swept == nil || len(at.Left) == 0 {
		return nil
	}
	r.enter(at, "checking for stuck topics")
	err := step(ctx, r.Swept(ctx))
	if err != nil && ctx.Err() == nil {
		r.Say("Going on without a search for stuck topics: %v.", err)
	}
	if errors.Is(err, ErrNoSweeps) {
		r.Swept = nil
	}
	return ctx.Err()
}
