//go:build integration

package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

const (
	segmentMessage = 4000 // bytes of payload
	// segmentCost is the bits that a broker sends for each message: to the bookie and three consumers, with all headers.
	segmentCost = 4 * 8 * (segmentMessage + 330)
	manyKeys    = 1024
	// departed is a stream that leaves just before the first split, when Pulsar still ignores its registration.
	departed = "departed-stream"
)

// hotSegmentRig is three brokers whose links are limited, and 8% full of classic traffic.
type hotSegmentRig struct {
	*scalableRig
	links  []harness.Link
	topics []scalableTopic
	leader *program // nil under Pulsar alone
}

// One segment with many keys asks for 140% of its broker's link, three times on different topics. The last keeps its
// load for ten minutes, and must stay divided. The others must merge again meanwhile. Pulsar alone has one surge.
func TestHotSegmentIsDivided(t *testing.T) {
	onPulsar5(t)
	full(t)
	for _, manager := range []harness.Manager{harness.Modular, harness.Extensible} {
		for _, balancer := range ballastAnd("alone") {
			t.Run(manager.String()+"-"+balancer, func(t *testing.T) {
				r := startHotSegmentRig(t, linkCase{manager, "true", balancer})
				r.topics[0].each(t, "close", departed)
				if r.leader == nil {
					r.surge(t, r.topics[0], manyKeys)
					return
				}
				r.surges(t)
				t.Run("ten minutes", r.staysDivided)
				t.Run("one key", r.oneKey)
				for _, link := range r.links {
					link.Limit(t, 100*linkBits, harness.DeepQueue) // for the backlogs
				}
				r.topics[0].each(t, "open", departed)
				for i, s := range r.topics {
					s.audit(t, fmt.Sprint("topic ", i+1))
				}
			})
		}
	}
}

func startHotSegmentRig(t *testing.T, s linkCase) *hotSegmentRig {
	c := pool.Fresh(t, s.options())
	r := &hotSegmentRig{scalableRig: startScalableRig(t, c)}
	namespace := c.CreateNamespace(t, 6)
	c.Place(t, namespace, c.Brokers()...)
	shape := traffic.Shape{Bundles: c.Bundles(t, namespace), TopicsPerBundle: 1, Rate: 3 * 0.08 * linkBits / linkCost}
	background := traffic.Start(t, c.ServiceURL(), traffic.MustLayout(t, shape), traffic.Options{Size: linkMessage})
	t.Cleanup(func() { t.Log(background.Stop(t)) })
	for _, others := range [][]string{{departed}, nil, nil, nil} {
		topic := r.create(t, c.CreateNamespace(t, 32), slices.Concat(eachKind, others)...)
		r.offer(t, topic, 0.02, manyKeys)
		r.topics = append(r.topics, topic)
	}
	for _, b := range c.Brokers() {
		link := b.Link(t)
		link.Limit(t, linkBits, harness.DeepQueue)
		r.links = append(r.links, link)
	}
	if s.balancer == "Ballast" {
		r.leader = governRecorded(t, c, r.dir, controlplane.FreeAddress(t), loggingReadings...)
	}
	time.Sleep(linkStatistics)
	return r
}

// offer makes a topic ask for a fraction of a link.
func (r *hotSegmentRig) offer(t *testing.T, s scalableTopic, level float64, keys int) {
	s.do(t, "send", level*linkBits/segmentCost, segmentMessage, keys)
}

// watch calls a function with a topic's longest wait every second, until it returns false.
func (r *hotSegmentRig) watch(t *testing.T, s scalableTopic, step func(elapsed, wait time.Duration) bool) {
	sent, since := make([]int64, len(r.links)), time.Now()
	for begun, steps := time.Now(), 0; ; steps++ {
		f := s.do(t, "report")
		if steps%5 == 0 {
			used := make([]float64, len(r.links))
			for i, link := range r.links {
				_, now := link.Bytes(t)
				used[i], sent[i] = 8*float64(now-sent[i])/time.Since(since).Seconds()/linkBits, now
			}
			if since = time.Now(); steps > 0 {
				t.Logf("%s %ss: links at %s%%, %d segments, %+v", since.Format(time.TimeOnly), seconds(time.Since(begun)),
					percents(used), len(s.active(t)), f.Consumers)
			}
		}
		if !step(time.Since(begun), f.longestWait()) {
			return
		}
		time.Sleep(time.Second)
	}
}

// surge returns the time until no consumer of a topic was late any more, which is at most linkSurgeCap.
func (r *hotSegmentRig) surge(t *testing.T, s scalableTopic, keys int) (recovery time.Duration) {
	var longest, divided time.Duration
	r.offer(t, s, 1.4, keys)
	r.watch(t, s, func(elapsed, wait time.Duration) bool {
		if wait >= traffic.Late {
			recovery, longest = elapsed, max(longest, wait)
		}
		if divided == 0 && len(s.active(t)) > 1 {
			divided = elapsed
		}
		return elapsed < recovery+linkWell && recovery < linkSurgeCap
	})
	if recovery == 0 {
		t.Error("no consumer was late, so this surge measures nothing")
	}
	harness.Figure(t, "surge of "+s.name, fmt.Sprintf("split after %ss (0 = never), last late after %ss, by up to %ss",
		seconds(divided), seconds(recovery), seconds(longest)))
	return recovery
}

func (r *hotSegmentRig) surges(t *testing.T) {
	var recoveries []float64
	for i, s := range r.topics[:3] {
		if i > 0 {
			r.offer(t, r.topics[i-1], 0.02, manyKeys)
			time.Sleep(durationFrom(t, "BALLAST_REST", 30*time.Second))
		}
		recoveries = append(recoveries, r.surge(t, s, manyKeys).Seconds())
	}
	middle, longest := median(recoveries), slices.Max(recoveries)
	harness.Target(t, "median recovery, s", round(middle), "at most 60", middle <= 60)
	harness.Target(t, "longest recovery, s", round(longest), "at most 90", longest <= 90)
}

func (r *hotSegmentRig) staysDivided(t *testing.T) {
	loaded, late := r.topics[2], 0
	r.watch(t, loaded, func(elapsed, wait time.Duration) bool {
		if wait >= traffic.Late {
			late++
		}
		if len(loaded.active(t)) < 2 {
			t.Fatalf("the loaded halves have merged after %v", elapsed)
		}
		return elapsed < 10*time.Minute
	})
	harness.Figure(t, "seconds with a late consumer", late)
	for _, s := range r.topics[:2] {
		if active, policy := s.layout(t); len(active) != 1 || len(policy) > 0 {
			t.Errorf("without load, %s has the segments %v and the policy %v", s.name, active, policy)
		}
	}
	first := r.topics[0]
	if merged := first.stats(t, first.active(t)[0]); merged.Subscriptions[departed] == nil {
		t.Errorf("the merged segment has not inherited %s: %v", departed, merged)
	}
}

// oneKey cannot be divided: Ballast splits once, and says that it did not help.
func (r *hotSegmentRig) oneKey(t *testing.T) {
	r.offer(t, r.topics[2], 0.02, manyKeys)
	time.Sleep(durationFrom(t, "BALLAST_REST", 30*time.Second))
	s := r.topics[3]
	r.offer(t, s, 1.4, 1)
	r.watch(t, s, func(elapsed, _ time.Duration) bool { return elapsed < 90*time.Second })
	r.leader.says(t, "one key may carry its traffic", time.Minute)
	if active := s.active(t); len(active) != 2 {
		t.Errorf("the topic has the segments %v, want those of one split", active)
	}
}
