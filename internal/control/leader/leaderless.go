package leader

import (
	"context"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

const (
	// leaderlessLimit is how long nobody may lead before shedding is handed back to Pulsar. It is longer than a failover
	// from a frozen leader.
	leaderlessLimit = 75 * time.Second
	// briefTerm is how long a leader must last to restart that time. A starved broker lets one be elected now and then,
	// which steps down before it has relieved anything.
	briefTerm = 30 * time.Second

	// handedBack enables Pulsar's shedder, because brokers ignore the case. Its spelling tells the next leader that it is
	// not an operator's override, which cannot be recorded anywhere else while Ballast's topics are unusable.
	handedBack = "tRUE"
)

// watchLeaderless hands shedding back to Pulsar while nobody leads, until ctx ends. That happens when the broker that
// owns Ballast's own topics is too overloaded to serve them, so it needs neither the lock nor the log. During a pause
// or an outage, Pulsar's shedder stays disabled.
func (s *Service) watchLeaderless(ctx context.Context) {
	started, settled, outage := s.Clock.Now().UnixMilli(), int64(0), int64(0)
	for s.Clock.Sleep(ctx, beatEvery) == nil {
		now, led := s.Clock.Now(), max(started, s.follower.beat.Load())
		since := time.UnixMilli(max(started, s.follower.lasting.Load(), outage))
		leads := now.Sub(time.UnixMilli(led)) < 3*beatEvery
		if leads || led == settled || s.follower.paused.Load() || now.Sub(since) < leaderlessLimit {
			continue
		}
		if outage = s.OutageAt(ctx); now.Sub(time.UnixMilli(outage)) < leaderlessLimit {
			continue
		}
		changed, err := s.TakeOvers.handBack(ctx, s.Cluster)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			s.Logger.Error("no instance is leading, and Pulsar's shedder cannot be enabled; retrying", "error", err)
			_ = s.Clock.Sleep(ctx, switchRetry) // the loop sees the end of ctx
			continue
		case changed:
			s.Logger.Warn("enabled Pulsar's shedder until an instance leads again", "leaderless", leaderlessLimit)
		}
		settled = led
	}
}

// handBack enables the shedder that a take-over has disabled, through a cluster that is not guarded by the lock. It
// reports whether it changed the setting.
func (t *TakeOvers) handBack(ctx context.Context, c cluster.Cluster) (bool, error) {
	record := t.applied.Load()
	if record == nil { // this process has never led
		var err error
		if record, err = t.Current(ctx); err != nil {
			return false, err
		}
	}
	if record == nil || record.Set[sheddingKey] == "" || record.original(sheddingKey) == "" {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	dynamic, err := c.DynamicConfig(ctx)
	if err != nil || dynamic[sheddingKey] != record.Set[sheddingKey] {
		return false, err
	}
	if err := c.SetDynamicConfig(ctx, sheddingKey, handedBack); err != nil {
		return false, fmt.Errorf("set %s: %w", sheddingKey, err)
	}
	return true, nil
}
