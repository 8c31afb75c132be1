//go:build integration

package integration

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// faultCost is what some episodes cost the Go clients.
type faultCost struct {
	waited   time.Duration // while the p99 of all messages was traffic.Late
	perTopic time.Duration // while a topic's messages were late, as a mean over the topics
	latency  time.Duration // of delivery, as a sum over the messages
	messages int
	moved    int // topics
}

func (c *faultCost) add(o faultCost) {
	c.waited += o.waited
	c.perTopic += o.perTopic
	c.latency += o.latency
	c.messages += o.messages
	c.moved += o.moved
}

func (c faultCost) String() string {
	return fmt.Sprintf("clients waited %.0fs, %.0fs per topic; mean latency %.1fs of %d messages; %d topics moved",
		c.waited.Seconds(), c.perTopic.Seconds(), c.latency.Seconds()/float64(max(c.messages, 1)), c.messages, c.moved)
}

// meterWaits adds every second to the rig's cost. Every tenth is printed.
func (r *faultRig) meterWaits(ctx context.Context, t *testing.T) {
	var recovery traffic.Recovery
	for step, last := 1, time.Now(); sleepFor(ctx, time.Second); step++ {
		var all traffic.Waits
		now, late := time.Now(), 0
		for _, waits := range r.load.TakeWaits() {
			all.Add(waits)
			if waits.P99() >= traffic.Late {
				late++
			}
		}
		recovery.Observe(now, all)
		cost := faultCost{waited: recovery.Since(last), messages: len(all.Delivery.Done),
			perTopic: now.Sub(last) * time.Duration(late) / time.Duration(len(r.layout))}
		for _, latency := range all.Delivery.Done {
			cost.latency += latency
		}
		r.mu.Lock()
		r.cost.add(cost)
		r.mu.Unlock()
		if last = now; step%10 == 0 {
			var topics []int
			for _, b := range r.c.Brokers() {
				topics = append(topics, len(r.topicsOn(b)))
			}
			t.Logf("%s: p99 %ss; %d of the topics %v are late", now.Format(time.TimeOnly), seconds(all.P99()), late, topics)
		}
	}
}

// takeCost returns the cost since the last call.
func (r *faultRig) takeCost() (cost faultCost) {
	r.mu.Lock()
	defer r.mu.Unlock()
	cost, r.cost = r.cost, faultCost{}
	return cost
}

// catchUp waits until no message has been late for a few seconds, so that a backlog counts for the episode that caused
// it. A client that does not reconnect goes on counting in later episodes.
func (r *faultRig) catchUp() {
	late := func() time.Duration {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.cost.perTopic
	}
	for end := time.Now().Add(harness.Length(30*time.Second, linkPatience)); time.Now().Before(end); {
		before := late()
		if time.Sleep(3 * time.Second); late() == before {
			return
		}
	}
}
