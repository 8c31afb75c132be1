package inspect

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// growingSegment stores 1,000 bytes a second for three subscriptions.
type growingSegment struct {
	cluster.Sampled
	began time.Time
}

func (s growingSegment) TopicCounters(context.Context, string, string) (*cluster.TopicCounters, error) {
	return &cluster.TopicCounters{Totals: cluster.Rates{1000 * time.Since(s.began).Seconds()},
		Segment: &cluster.SegmentTraffic{PerByte: cluster.Rates{1, 3, 0.004}}}, nil
}

func TestLiveRatesOfASegmentIncludeItsConsumers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const name = "segment://t/n/clicks/0000-ffff-0"
		got := liveRates(t.Context(), growingSegment{began: time.Now()}, "b1", []cluster.ActiveTopic{{Topic: name}})[name]
		if math.Abs(got[0]-1000) > 1 || math.Abs(got[1]-3000) > 1 {
			t.Errorf("got %v, want 1,000 bytes/s in and 3,000 out", got)
		}
	})
}
