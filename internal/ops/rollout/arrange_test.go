package rollout

import (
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
