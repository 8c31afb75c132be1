package brokerwatch_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// unanswering are brokers whose client ports cannot be probed. The admin API of some takes 3s for any request.
type unanswering struct {
	*brokers
	late     string // the prefix of their ids
	repaired atomic.Bool
}

func (c *unanswering) isLate(broker string) bool {
	return strings.HasPrefix(broker, c.late) && !c.repaired.Load()
}

func (c *unanswering) Ping(ctx context.Context, broker string) (time.Duration, error) {
	if c.isLate(broker) {
		return cluster.ProbeTimeout, cluster.SystemClock{}.Sleep(ctx, cluster.ProbeTimeout)
	}
	return c.brokers.Ping(ctx, broker)
}

func (c *unanswering) ProbePort(context.Context, string) (cluster.PortTimes, error) {
	return cluster.PortTimes{}, errors.New("its client port is not known")
}

func (c *unanswering) TopicFlow(ctx context.Context, broker, topic string) (*cluster.TopicFlow, error) {
	if c.isLate(broker) {
		time.Sleep(3 * time.Second)
	}
	return c.brokers.TopicFlow(ctx, broker, topic)
}

func TestMissedDeadlinesAreAStallOnlyBesideWaitingClients(t *testing.T) {
	for name, tc := range map[string]struct {
		late         string
		behind, want bool
	}{
		"a starved broker":           {late: "b0", behind: true, want: true},
		"a slow admin API":           {late: "b0"},
		"Ballast's own bad link":     {late: "b"},
		"that link beside a backlog": {late: "b", behind: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &unanswering{brokers: &brokers{began: time.Now().Add(-time.Minute), behind: tc.behind}, late: tc.late}
			leader, _ := leaderAndStandby(t, c, c)
			if d := observeFor(t, leader, 40*time.Second); (d.Stalled && !d.Shared) != tc.want {
				t.Errorf("%s: %+v", name, d)
			}
			c.repaired.Store(true)
			if d := observeFor(t, leader, 8*time.Second); d.Stalled {
				t.Errorf("%s, after its repair: %+v", name, d)
			}
		})
	}
}
