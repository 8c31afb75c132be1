package delay_test

import (
	"math"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// counters are those of a topic with one subscription, in messages.
type counters struct {
	cluster.TopicFlow
	sub     cluster.SubscriptionFlow
	pending float64
}

func (c counters) reading(name string, at int64) delay.Reading {
	flow := c.TopicFlow
	flow.Subscriptions = map[string]cluster.SubscriptionFlow{"s": c.sub}
	return delay.Reading{At: at, Topic: &delay.TopicReading{Name: name, Flow: &flow,
		Writes: &cluster.TopicWrites{Stored: c.Received - c.pending, Pending: c.pending}}}
}

// check plays one check of some topics, by name.
func check(m *delay.Meter, at int64, topics map[string]counters) *loadstate.DelayReadings {
	m.Add(delay.Reading{At: at, Probe: &delay.ProbeReading{Took: 5, Peers: 5}})
	for name, c := range topics {
		m.Add(c.reading(name, at))
	}
	m.Add(delay.Reading{At: at, End: &delay.StepEnd{Check: true}})
	return m.Readings()
}

// tenSeconds reads a topic that keeps up with 100 messages a second for 5s. A change then applies to the counters of
// each of the next ten seconds.
func tenSeconds(change func(c *counters, seconds float64)) loadstate.TopicWait {
	var m delay.Meter
	var r *loadstate.DelayReadings
	for second := range 16 {
		n := 100 * float64(second)
		c := counters{TopicFlow: cluster.TopicFlow{Received: n}, sub: cluster.SubscriptionFlow{Delivered: n, Ready: true}}
		if second > 5 {
			change(&c, float64(second-5))
		}
		r = check(&m, now+1000*int64(second), map[string]counters{"t": c})
	}
	return r.Topics[0]
}

func TestWaitOfATopic(t *testing.T) {
	lags := func(c *counters, s float64) { c.sub.Delivered, c.sub.Backlog = c.sub.Delivered-40*s, 40*s }
	for name, c := range map[string]struct {
		change func(*counters, float64)
		want   loadstate.TopicWait
	}{
		"it keeps up":                {func(*counters, float64) {}, loadstate.TopicWait{}},
		"consumers acknowledge late": {func(c *counters, _ float64) { c.sub.Backlog = 6000 }, loadstate.TopicWait{}},
		"writes are in flight":       {func(c *counters, _ float64) { c.pending = 5 }, loadstate.TopicWait{}},
		"deliveries fall behind":     {lags, loadstate.TopicWait{Delivery: 4000, Longest: 4000}},
		"and acknowledgments are late": {func(c *counters, s float64) {
			lags(c, s)
			c.sub.Backlog += 6000
		}, loadstate.TopicWait{Delivery: 4000, Longest: 4000}},
		"traffic triples": {func(c *counters, s float64) {
			c.Received, c.sub.Backlog = c.Received+200*s, 200*s
		}, loadstate.TopicWait{Delivery: 6667, Longest: 6667}},
		"producers and deliveries stop": {func(c *counters, _ float64) {
			c.Received, c.sub.Delivered, c.sub.Backlog = 600, 500, 100
		}, loadstate.TopicWait{Delivery: 10_000, Doubtful: true, Longest: 10_000}},
		"writes are slow": {func(c *counters, _ float64) {
			c.pending, c.sub.Delivered = 80, c.sub.Delivered-80
		}, loadstate.TopicWait{Write: 800}},
		"back-pressure holds the producers": {func(c *counters, s float64) {
			c.pending, c.sub.Delivered, c.Pauses = 20, c.sub.Delivered-20, s
		}, loadstate.TopicWait{Write: delay.Noticeable, Paused: true}},
		"a publish limit": {func(c *counters, s float64) { c.Pauses = s },
			loadstate.TopicWait{Hold: loadstate.HoldPublishLimit}},
		"a slow consumer": {func(c *counters, s float64) {
			lags(c, s)
			c.sub.Ready = int(s)%5 == 0 // it gets permits now and then
		}, loadstate.TopicWait{Delivery: 4000, Doubtful: true, Longest: 4000, Hold: loadstate.HoldConsumers}},
		"a dispatch limit": {func(c *counters, s float64) {
			lags(c, s)
			c.sub.Throttled = min(s, 3)
		}, loadstate.TopicWait{Longest: 4000, Hold: loadstate.HoldDispatchLimit}},
		"an open transaction": {func(c *counters, s float64) {
			lags(c, s)
			c.Transactions = s < 10
		}, loadstate.TopicWait{}},
		"scheduled messages": {func(c *counters, s float64) {
			c.sub.Delivered, c.sub.Scheduled = c.sub.Delivered-40*s, 40*s
		}, loadstate.TopicWait{}},
		"scheduled messages fall due": {func(c *counters, s float64) {
			if c.sub.Delivered -= 80 * min(s, 5); s <= 5 {
				c.sub.Scheduled = 80 * s
			} else {
				c.sub.Backlog, c.sub.Ready = 400, false
			}
		}, loadstate.TopicWait{Delivery: 4000, Doubtful: true, Longest: 4000, Hold: loadstate.HoldSchedule}},
		"more than Pulsar counts": {func(c *counters, s float64) {
			lags(c, s)
			c.sub.Scheduled = 2
		}, loadstate.TopicWait{Delivery: 3980, Doubtful: true}},
		"a backlog expires": {func(c *counters, s float64) {
			if lags(c, s); s > 8 {
				c.sub.Backlog = 0
			}
		}, loadstate.TopicWait{}},
	} {
		got := tenSeconds(c.change)
		waits := got.Since != 0
		got.Topic, got.At, got.Rate, got.Growth, got.Since = "", 0, 0, 0, 0
		if got != c.want || waits != (c.want.Write+c.want.Delivery > 0) {
			t.Errorf("%s: got %+v (waits: %v), want %+v", name, got, waits, c.want)
		}
	}
}

func TestGrowthIsMeasuredAgainstTheRateBeforeTheWait(t *testing.T) {
	w := tenSeconds(func(c *counters, s float64) { c.Received, c.sub.Backlog = c.Received+200*s, 200*s })
	if math.Abs(w.Growth-3) > 0.1 {
		t.Errorf("the growth is %v, want 3", w.Growth)
	}
}

func TestAFailedReadDoesNotShortenTheQueues(t *testing.T) {
	var m delay.Meter
	var r *loadstate.DelayReadings
	for second := range 9 {
		s := float64(second)
		lagging := func(rate float64) counters {
			return counters{TopicFlow: cluster.TopicFlow{Received: 100 * s},
				sub: cluster.SubscriptionFlow{Delivered: (100 - rate) * s, Backlog: rate * s, Ready: true}}
		}
		topics := map[string]counters{"a": lagging(20), "b": lagging(20), "worst": lagging(90)}
		if second == 8 {
			delete(topics, "worst")
		}
		r = check(&m, now+1000*int64(second), topics)
	}
	if n := len(r.Queues); r.Queues[n-2].Messages != 280 || r.Queues[n-1].Messages != 320 {
		t.Errorf("the checks are %+v, want the last two to have 280 and 320 messages", r.Queues)
	}
}

func TestSlowProbesWithoutAWaitBecomeUsual(t *testing.T) {
	var m delay.Meter
	for seconds := int64(0); seconds <= 24; seconds += 6 {
		at := now + 1000*seconds
		m.Add(delay.Reading{At: at, Probe: &delay.ProbeReading{Took: 2000, Peers: 5}})
		m.Add(delay.Reading{At: at + 5000, End: &delay.StepEnd{}})
		if want := seconds+5 < 20; m.Suspected() != want {
			t.Errorf("after %ds, it is suspected: %v", seconds, m.Suspected())
		}
	}
}

func TestPendingWritesAreReadOnlyIfTheyMayMatter(t *testing.T) {
	for name, c := range map[string]struct {
		delivered, holes float64
		want             bool
	}{
		"the subscription keeps up": {200, 0, false},
		"it is behind":              {100, 0, true},
		"it has many holes":         {100, 5000, false},
	} {
		var m delay.Meter
		at := func(received, delivered float64) counters {
			return counters{TopicFlow: cluster.TopicFlow{Received: received, Holes: c.holes},
				sub: cluster.SubscriptionFlow{Delivered: delivered, Ready: true}}
		}
		check(&m, now, map[string]counters{"t": at(0, 0)})
		check(&m, now+1000, map[string]counters{"t": at(100, 100)})
		if got := m.NeedsWrites("t", now+2000, at(200, c.delivered).reading("t", 0).Topic.Flow, true); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// A backlog that arrives with its topic has no lag, because the topic delivers more than it receives from the start.
func TestABacklogThatIsBeingReadIsAWait(t *testing.T) {
	for gain, waits := range map[float64]bool{0: false, 400: true} { // messages a second; 0 = acknowledgments are late
		var m delay.Meter
		var r *loadstate.DelayReadings
		for second := range 5 {
			n := float64(second)
			r = check(&m, now+1000*int64(second), map[string]counters{"t": {TopicFlow: cluster.TopicFlow{Received: 100 * n},
				sub: cluster.SubscriptionFlow{Delivered: (100 + gain) * n, Backlog: 6000 - gain*n, Ready: true}}})
		}
		if w := r.Topics[0]; w.CatchingUp != waits || (w.Delivery >= 30_000) != waits {
			t.Errorf("gaining %v messages a second, the wait is %+v", gain, w)
		}
	}
}

func TestStalledSubscriptionsAreNoEvidenceAgainstTheirBroker(t *testing.T) {
	for delivered, blamed := range map[float64]bool{0: false, 20: true} { // of 100 messages a second
		var m delay.Meter
		confirmed := false
		for second := range int64(40) {
			at, n, late := now+1000*second, 100*float64(second), (100-delivered)*max(0, float64(second)-5.5)
			c := counters{TopicFlow: cluster.TopicFlow{Received: n},
				sub: cluster.SubscriptionFlow{Delivered: n - late, Backlog: late, Ready: true}}
			m.Add(delay.Reading{At: at, Probe: &delay.ProbeReading{Took: 5, Peers: 5}})
			for _, namespace := range []string{"shop/a", "shop/b"} {
				x := c.reading(namespace+"/t", at)
				x.Topic.Bundle = namespace + "/0x00000000_0xffffffff"
				m.Add(x)
			}
			m.Add(delay.Reading{At: at, End: &delay.StepEnd{Check: true}})
			confirmed = confirmed || judge(at, m.Readings())[0].Delay.Confirmed()
		}
		if confirmed != blamed {
			t.Errorf("with %v deliveries a second, the broker is blamed: %v", delivered, confirmed)
		}
	}
}

func TestAWaitThatNobodyCouldFollowUpIsStillASign(t *testing.T) {
	var m delay.Meter
	for _, second := range []int64{0, 1, 2, 3, 70} {
		n, late := 100*float64(second), 40*max(0, float64(second)-1)
		check(&m, now+1000*second, map[string]counters{"t": {TopicFlow: cluster.TopicFlow{Received: n},
			sub: cluster.SubscriptionFlow{Delivered: n - late, Backlog: late, Ready: true}}})
	}
	if !m.Suspected() {
		t.Error("the broker is no longer suspected")
	}
}

// On real brokers, such a segment's producers waited for 20s while one of its consumers kept up.
func TestSegmentThatOutgrowsItsLinkIsHeldBack(t *testing.T) {
	const calm, full, rate = 1, 60, 300_000
	for name, c := range map[string]struct {
		roundTrip, others, listed float64
		held                      bool
	}{
		"a surge":                     {full, 0.1 * rate, 7000, true},
		"the link has no queue":       {calm, 0.1 * rate, 7000, false},
		"a backlog is read beside it": {full, 0.1 * rate, 0.9 * rate, false},
		"other topics fill the link":  {full, rate, 7000, false},
		"it has no statistics yet":    {full, 0.1 * rate, 0, false},
	} {
		var m delay.Meter
		for second := range 15 {
			at, roundTrip := now+1000*int64(second), c.roundTrip
			if second < 3 {
				roundTrip = calm
			}
			m.Add(delay.Reading{At: at, Probe: &delay.ProbeReading{Took: 5 + roundTrip, Peers: 5}})
			m.Add(delay.Reading{At: at, Port: &delay.PortReading{RoundTrip: roundTrip}})
			keepsUp := func(bytesPerSecond, listed float64) counters {
				bytes := bytesPerSecond * float64(second)
				return counters{TopicFlow: cluster.TopicFlow{Received: bytes / 1000, Bytes: bytes, SegmentRate: listed},
					sub: cluster.SubscriptionFlow{Delivered: bytes / 1000}}
			}
			m.Add(keepsUp(rate, c.listed).reading("hot", at))
			m.Add(keepsUp(c.others, 0).reading("other", at))
			m.Add(delay.Reading{At: at, End: &delay.StepEnd{Check: true}})
		}
		snap := &balance.Snapshot{Now: m.Readings().At, Brokers: []balance.Broker{{ID: "b"}}}
		delay.Judge(snap, map[string]delay.Heard{"b": {Readings: m.Readings(), At: snap.Now}}, delay.Hold)
		if b := &snap.Brokers[0]; delay.Growing(b) != c.held || delay.BackPressure(b) != c.held {
			t.Errorf("%s: the delay is %+v with %+v", name, b.Delay, b.Waits)
		}
	}
}
