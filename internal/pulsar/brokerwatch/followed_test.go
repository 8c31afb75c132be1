package brokerwatch

import (
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestOnlyASurgeReplacesAFollowedTopicWhileClientsWait(t *testing.T) {
	for sampled, want := range map[float64]bool{180: false, 2000: true} {
		w := &watch{shared: &shared{o: Options{Now: time.Now}}}
		for i := range maxFollowed + 1 {
			listed := cluster.ActiveTopic{Topic: fmt.Sprint(i), Bundle: fmt.Sprint("t/n/", i)}
			listed.Rates[0] = float64(100 - i)
			w.candidates = append(w.candidates, &topic{ActiveTopic: listed, share: 1})
		}
		quiet := w.candidates[maxFollowed]
		w.chooseFollowed(t.Context(), input{idle: true})
		waiting := &loadstate.DelayReadings{Since: 1, Queues: []loadstate.QueueReading{{Wait: 2000}}}
		w.meter = delay.Resume(delay.Heard{Readings: waiting}, true)
		w.chooseFollowed(t.Context(), input{suspected: true, sampled: map[string][3]float64{quiet.Bundle: {sampled}}})
		if quiet.followed != want || len(w.followed) != maxFollowed {
			t.Errorf("at %v bytes/s, followed is %v, among %d topics", sampled, quiet.followed, len(w.followed))
		}
	}
}

func TestOnlyTopicsThatHaveArrivedAreSampledUnlisted(t *testing.T) {
	in := func(bundle string, gone bool) *topic {
		return &topic{ActiveTopic: cluster.ActiveTopic{Bundle: bundle}, answered: true, gone: gone}
	}
	w := new(watch)
	w.bundles = map[string]bool{"listed": true, "arrived": true}
	w.followed = []*topic{in("arrived", false), in("arrived", true), in("listed", false), in("left", false)}
	w.active = []*topic{in("listed", false)}
	if got := w.arrivals(); len(got) != 1 || got[0] != w.followed[0] {
		t.Errorf("%d topics count as arrivals, want only the first", len(got))
	}
}

func TestLateClientsOfAnArrivedBundleAreNoGrowth(t *testing.T) {
	now, in := time.Unix(1e9, 0), input{interval: time.Minute}
	listed := func(namespace string, rate float64) cluster.ActiveTopic {
		return cluster.ActiveTopic{Topic: "persistent://" + namespace + "/t", Bundle: namespace + "/0x00000000_0xffffffff",
			Rates: cluster.Rates{rate, rate, rate / 1000}}
	}
	own, other := listed("t/own", 1e5), listed("t/other", 9e5)
	for age, arrived := range map[time.Duration]bool{time.Minute: true, time.Hour: false} {
		w := new(watch)
		w.bundles, w.arrivedAt = map[string]bool{own.Bundle: true, other.Bundle: true}, now.Add(-age)
		r := culprit.Readings{Listed: []cluster.ActiveTopic{own, other}, ListedAt: now.Add(time.Hour), Current: true,
			Interval: in.interval, Baseline: w.baseline([]cluster.ActiveTopic{own}, now, in)}
		if a := culprit.Explain(&r, culprit.MeasureBytesIn); (a.Arrived > 0) != arrived {
			t.Errorf("with a baseline from %v after the last arrival, the attribution is %+v", age, a)
		}
	}
}
