package delay_test

import (
	"fmt"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

const now = 1_000_000

// suspected returns readings whose suspicion is so many ms old, with one check a second that found these queues.
func suspected(age int64, wait float64, messages ...float64) *loadstate.DelayReadings {
	r := &loadstate.DelayReadings{At: now, Probe: 90, Usual: 5, Since: now - age}
	for _, namespace := range []string{"a", "b"} { // enough to blame the broker
		r.Topics = append(r.Topics, partitions(namespace, loadstate.TopicWait{Delivery: 4 * wait})...)
	}
	for i, m := range messages {
		r.Queues = append(r.Queues, loadstate.QueueReading{At: now - 1000*int64(len(messages)-1-i), Wait: wait, Messages: m})
	}
	return r
}

func judge(heardAt int64, readings ...*loadstate.DelayReadings) []balance.Broker {
	snap, heard := &balance.Snapshot{Now: now}, map[string]delay.Heard{}
	for i, r := range readings {
		id := fmt.Sprint(i)
		snap.Brokers, heard[id] = append(snap.Brokers, balance.Broker{ID: id}), delay.Heard{Readings: r, At: heardAt}
	}
	delay.Judge(snap, heard, delay.Hold)
	return snap.Brokers
}

func TestOnlyTheDataPathConfirmsADelay(t *testing.T) {
	for name, c := range map[string]struct {
		readings *loadstate.DelayReadings
		age      int64
		want     balance.DelayState
	}{
		"calm":                  {&loadstate.DelayReadings{At: now, Probe: 5, Usual: 5}, 0, balance.DelayNone},
		"a slow probe alone":    {suspected(9000, 0), 0, balance.DelaySuspected},
		"short queues":          {suspected(9000, 499, 10, 20), 0, balance.DelaySuspected},
		"a pause or a burst":    {suspected(4000, 3000, 10, 20), 0, balance.DelaySuspected},
		"growing queues":        {suspected(5000, 500, 10, 20), 0, balance.DelayWaiting},
		"queues at their limit": {suspected(9000, 5000, 100, 104, 97), 0, balance.DelayWaiting},
		"shrinking queues":      {suspected(9000, 5000, 100, 95, 85), 0, balance.DelayCatchingUp},
		"old readings":          {suspected(9000, 5000, 10, 20), delay.Life + 1, balance.DelayNone},
	} {
		if got := judge(now-c.age, c.readings)[0].Delay.State; got != c.want {
			t.Errorf("%s: the state is %q, want %q", name, got, c.want)
		}
	}
}

// Captured from real brokers with a CPU quota: two hiccups, 11s apart, fell into one suspicion. The second confirmed a
// delay, and a broker at half of its capacity lost 24 topics.
func TestEmptyQueuesRestartTheHold(t *testing.T) {
	for name, c := range map[string]struct {
		waits []float64 // one a second
		want  balance.DelayState
	}{
		"a second hiccup":         {[]float64{0, 0, 0, 0, 0, 0, 1473}, balance.DelaySuspected},
		"busy topics between":     {[]float64{1307, 20, 30, 20, 40, 20, 1473}, balance.DelaySuspected},
		"a burst after a hiccup":  {[]float64{1307, 0, 0, 900, 1800, 2700, 2700}, balance.DelaySuspected},
		"a surge after a hiccup":  {[]float64{1307, 0, 900, 1800, 2700, 3600, 4500}, balance.DelayWaiting},
		"queues that grow slowly": {[]float64{0, 160, 230, 300, 370, 440, 510}, balance.DelayWaiting},
	} {
		r := suspected(11_000, 1000, c.waits...)
		for i, wait := range c.waits {
			r.Queues[i].Wait = wait
		}
		if got := judge(now, r)[0].Delay.State; got != c.want {
			t.Errorf("%s: the state is %q, want %q", name, got, c.want)
		}
	}
}

func TestDelayIsSharedByMostOfTheCheckedBrokers(t *testing.T) {
	waiting, calm, catchingUp := suspected(9000, 900, 10, 20), suspected(0, 0, 0), suspected(9000, 900, 20, 10)
	justFound := suspected(1000, 900, 20)
	for name, c := range map[string]struct {
		others []*loadstate.DelayReadings
		want   bool
	}{
		"alone":                        {nil, false},
		"two of three":                 {[]*loadstate.DelayReadings{waiting, calm}, true},
		"a peer that is not confirmed": {[]*loadstate.DelayReadings{justFound, calm}, true},
		"two of four":                  {[]*loadstate.DelayReadings{waiting, calm, calm}, false},
		"peers that are catching up":   {[]*loadstate.DelayReadings{catchingUp, catchingUp}, false},
	} {
		if got := judge(now, append([]*loadstate.DelayReadings{waiting}, c.others...)...)[0].Delay.Shared; got != c.want {
			t.Errorf("%s: shared is %v, want %v", name, got, c.want)
		}
	}
}

func TestFullBrokersBesideAnEmptyOneShareNoCause(t *testing.T) {
	for namespace, want := range map[string]bool{"shop/orders": true, "pulsar/system": false} {
		bundle := namespace + "/0x00000000_0xffffffff"
		waiting, heard := suspected(9000, 900, 10, 20), map[string]delay.Heard{}
		snap := &balance.Snapshot{Now: now, Bundles: []balance.Bundle{{Name: bundle}},
			Brokers: []balance.Broker{{ID: "0"}, {ID: "1"}, {ID: "2", Bundles: []int{0}}}}
		for i, r := range []*loadstate.DelayReadings{waiting, waiting, {At: now, Probe: 5, Usual: 5}} {
			heard[fmt.Sprint(i)] = delay.Heard{Readings: r, At: now}
		}
		if delay.Judge(snap, heard, delay.Hold); snap.Brokers[0].Delay.Shared != want {
			t.Errorf("beside a broker with only %s, the delay is %+v", bundle, snap.Brokers[0].Delay)
		}
	}
}

// Captured from real brokers: the check after an empty one came 6s later, and met a hiccup. A broker at 40% of its CPU
// lost 8 topics, and counted as degraded.
func TestTheTimeBetweenChecksIsNoWait(t *testing.T) {
	for wait, want := range map[float64]balance.DelayState{1650: balance.DelaySuspected, 5000: balance.DelayWaiting} {
		r := suspected(21_000, wait)
		r.Queues = []loadstate.QueueReading{{At: now - 6000}, {At: now, Wait: wait, Messages: 10}}
		if got := judge(now, r)[0].Delay.State; got != want {
			t.Errorf("at a wait of %vms, the state is %q, want %q", wait, got, want)
		}
	}
}
