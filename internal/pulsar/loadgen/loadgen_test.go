package loadgen

import (
	"context"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
)

func TestPaceFollowsRateChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Stream
		var sent atomic.Int64
		go s.pace(t.Context(), func(context.Context, int64, int) { sent.Add(1) })
		for _, rate := range []float64{0.0001, 50_000, 0, 0.5, 30} {
			s.SetRate(Rate{Messages: rate})
			time.Sleep(2 * maxSleep)
			sent.Store(0)
			time.Sleep(10 * time.Second)
			if got := float64(sent.Load()); math.Abs(got-10*rate) > 1+rate/100 {
				t.Errorf("%v messages in 10 s at a rate of %v", got, rate)
			}
		}
	})
}

const closeTimeout = 30 * time.Second

type unansweredProducer struct{ pulsar.Producer }

func (unansweredProducer) Close() { time.Sleep(closeTimeout) }

func TestCloseWaitsOnceForASilentBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := Generator{stopProducers: func() {}, stopConsumers: func() {}, streams: []*Stream{
			{producer: unansweredProducer{}}, {producer: unansweredProducer{}}, {Topic: "never opened"}}}
		begun := time.Now()
		g.Close()
		if took := time.Since(begun); took != closeTimeout {
			t.Errorf("closing took %v, want %v", took, closeTimeout)
		}
	})
}
