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
	started := s.Clock.Now().UnixMilli()
	var settled, outage, remembered int64
	for s.Clock.Sleep(ctx, beatEvery) == nil {
		now, led := s.Clock.Now(), max(started, s.follower.beat.Load())
		since := time.UnixMilli(max(started, s.follower.lasting.Load(), outage))
		leads := now.Sub(time.UnixMilli(led)) < 3*beatEvery
		if epoch := s.follower.lastingEpoch.Load(); leads && epoch != remembered && s.TakeOvers.remember(ctx) == nil {
			remembered = epoch
		}
		pause := s.follower.pause.Load()
		paused := pause != nil && (pause.Until == 0 || now.UnixMilli() < pause.Until)
		if leads || led == settled || paused || now.Sub(since) < leaderlessLimit {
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

// remember reads the take-over for handBack, which cannot rely on its topic.
func (t *TakeOvers) remember(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	record, err := t.Current(ctx)
	if err == nil {
		t.applied.Store(record)
	}
	return err
}

// handBack enables the shedder that a take-over has disabled, through a cluster that is not guarded by the lock. It
// reports whether it changed the setting.
func (t *TakeOvers) handBack(ctx context.Context, c cluster.Cluster) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*askLimit)
	defer cancel()
	dynamic, err := c.DynamicConfig(ctx)
	if err != nil || dynamic[sheddingKey] != takeOverSettings[sheddingKey] {
		return false, err
	}
	record := t.applied.Load()
	if record == nil || record.Set[sheddingKey] == "" { // unknown, or from a fallback that has ended
		if record, err = t.Current(ctx); err != nil {
			return false, err
		}
	}
	if record == nil || record.Set[sheddingKey] == "" || record.original(sheddingKey) == "" {
		return false, nil
	}
	if err := c.SetDynamicConfig(ctx, sheddingKey, handedBack); err != nil {
		return false, fmt.Errorf("set %s: %w", sheddingKey, err)
	}
	return true, nil
}
