package rollout

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// Batches have one broker only while a broker is unhealthy. A rollout is often started, or resumed, in that state.
func TestBatchesGrowOnceAnUnhealthyBrokerHasRecovered(t *testing.T) {
	healthy := func() *balance.Snapshot {
		c := loadtest.New(8, 8, 8, 8, 8, 8)
		for i := range 60 {
			c.Add("t/n", i%6, 4, 1)
		}
		return c.Snapshot()
	}
	start := healthy()
	start.Brokers[0].Unhealthy = "HTTP 500"
	p := Plan{Batched: true}
	p.arrange(&drain.Facts{Snapshot: start})
	if got := p.batch(&drain.Facts{Snapshot: healthy()}, start.BrokerIDs()[1:]); len(got) != 3 {
		t.Errorf("all brokers are healthy and at 20%%, but the batch is %v", got)
	}
}

// No broker has restarted before the first one, so its topics move twice.
func TestTheBrokerWithTheFewestTopicsRestartsFirst(t *testing.T) {
	c, p := loadtest.New(8, 8, 8, 8, 8, 8), Plan{Batched: true}
	for i, topics := range []int64{50, 30, 1, 40, 10, 2} {
		c.Add("t/n", i, 20, topics)
		p.Brokers = append(p.Brokers, Broker{ID: loadtest.ID(i), Leads: i == 2})
	}
	snap := c.Snapshot()
	for i := range snap.Brokers {
		snap.Brokers[i].Zone = string(rune('a' + i%3))
	}
	p.arrange(&drain.Facts{Snapshot: snap})
	if got := strings.ReplaceAll(strings.Join(p.ids(), " "), ":8080", ""); got != "b-4 b-1 b-0 b-3 b-2 b-5" {
		t.Errorf("the order is %s; the zone of the leader, b-2, must be last", got)
	}
}
