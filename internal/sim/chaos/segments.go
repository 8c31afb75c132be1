package chaos

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const (
	hotSegment = "hot-segment"
	hotKey     = "hot-key"
	reshape    = "reshape"

	// reshapePause is the time between a split and a merge, which is far less than Pulsar's own cooldowns.
	reshapePause = 30 * time.Second

	// splitTime is how soon the clients of a segment that no broker can carry must have recovered.
	splitTime = 90 * time.Second
	// mergeTime is how long after their load has gone Pulsar merges segments, and Ballast has noticed that.
	mergeTime = 6*time.Minute + 30*time.Second
)

// live has a team's scalable topic. Only a team with one of segmentKinds has it, on top of its other traffic.
var live = application{name: "live", bundles: 8, share: 0.02}

// segmentKinds are for written schedules. No seed draws them.
var segmentKinds = []kind{
	{name: hotSegment, tells: "the scalable topic of team-{n} asks for {size} of its broker's capacity, with many keys",
		seconds: span{60, 420}, size: span{0.9, 1.5}, occupies: "traffic/{n}", begin: (*world).heatScalable},
	{name: hotKey, tells: "one key of the scalable topic of team-{n} asks for {size} of its broker's capacity",
		seconds: span{60, 420}, size: span{0.9, 1.5}, occupies: "traffic/{n}", begin: (*world).heatScalable},
	{name: reshape, tells: "the scalable topic of team-{n} has {size} of its broker's capacity, and splits and merges",
		seconds: span{60, 600}, size: span{0.1, 0.5}, occupies: "traffic/{n}", begin: (*world).reshape},
}

func scalableTopic(team int) string { return "topic://" + live.of(team) + "/events" }

func (e Event) ofScalable() bool {
	return e.Kind == hotSegment || e.Kind == hotKey || e.Kind == reshape
}

func (s Schedule) hasScalable(team int) bool {
	return slices.ContainsFunc(s.Events, func(e Event) bool { return e.ofScalable() && e.Broker == team })
}

func (s Schedule) calmScalable(team int) simulate.Traffic {
	return simulate.Messages(live.share*s.demand(team), messageBytes)
}

func (w *world) heatScalable(e Event) func() {
	t := w.cluster.Scalable(scalableTopic(e.Broker))
	t.SetTraffic(simulate.Messages(w.capacityShare(e), messageBytes), e.Kind == hotKey)
	return func() { t.SetTraffic(w.schedule.calmScalable(e.Broker), false) }
}

// reshape splits and merges a topic in turn, once statistics have its traffic. That traffic stays afterwards.
func (w *world) reshape(e Event) func() {
	w.heatScalable(e)
	t := w.cluster.Scalable(scalableTopic(e.Broker))
	t.Registered = true
	w.cluster.Every(statisticsLag+reshapePause, reshapePause, func() bool {
		if active := t.Active(); len(active) == 1 {
			w.must(t.Split(active[0]))
		} else {
			t.Merge(active[0], active[1])
		}
		return w.now()+reshapePause <= e.end()
	})
	return nil
}

// notesSegment notes the split of a segment.
func (n *network) notesSegment(_ http.ResponseWriter, r *http.Request) bool {
	bundles, err := n.run.cluster.Bundles(r.Context(), namespaceOf(r))
	abortOn(err)
	var bundle string
	abortOn(n.run.cluster.With(r.Context(), func(c *simulate.Cluster) {
		for _, s := range c.Scalable(scalableTopic(numberOf(namespaceOf(r)))).Segments {
			if strconv.FormatInt(s.ID, 10) == r.PathValue("id") {
				bundle = bundleWith(s.String(), bundles)
			}
		}
	}))
	n.run.noteRequest(n.name, sentAt(r), splitSegment, bundle, n.run.ownerOf(bundle), "")
	return false
}

// makesQueueSkip: no segment is split, and so none is merged, before its queue has been registered.
func makesQueueSkip(t *trace) *Violation {
	for _, x := range t.scalable {
		if len(x.Skips) > 0 {
			return violation(since(time.UnixMilli(x.Skips[0])), "the queue of %s skips messages: it is not registered", x.Name)
		}
	}
	return nil
}

// tooHot returns the events of a kind that are too much for any broker for splitTime, and meet no other event.
// Half of their traffic fits on every broker.
func (t *trace) tooHot(kind string) (events []Event) {
	for _, e := range t.Events {
		_, shared := t.during(e.At-aftermath, e.end(), func(other Event) bool { return other != e })
		if e.Kind != kind || shared || min(e.end(), t.Duration) <= e.At+splitTime {
			continue
		}
		if !slices.ContainsFunc(t.Cluster.Brokers, func(b Broker) bool {
			needs := e.Size * t.Cluster.Brokers[e.Broker-1].capacity() / b.capacity()
			return needs <= 1 || needs/2+t.Cluster.Utilization >= 1
		}) {
			events = append(events, e)
		}
	}
	return events
}

// leavesSegmentHot: the clients of a segment with many keys recover in time, and for as long as its load lasts.
func leavesSegmentHot(t *trace) *Violation {
	for _, e := range t.tooHot(hotSegment) {
		for _, f := range t.between(e.At+splitTime, e.end()) {
			if f.has(func(b bundle) bool { return b.Namespace == live.of(e.Broker) && b.late() && b.wait > reconnect }) {
				return violation(f.at, "%v, and its clients wait after %v", e, f.at-e.At)
			}
		}
	}
	return nil
}

// splitsHotKey: Ballast tries one split for a hot key, and then says that it has not helped.
func splitsHotKey(t *trace) *Violation {
	for _, e := range t.tooHot(hotKey) {
		splits := slices.DeleteFunc(slices.Clone(t.requests), func(r request) bool {
			return r.action != splitSegment || r.at < e.At || r.at > e.end()
		})
		says := slices.ContainsFunc(t.cycles, func(cy cycle) bool {
			return cy.at > e.At && slices.ContainsFunc(cy.Plan.Advice, func(x plan.LeftOut) bool {
				return x.Why.Code == engine.SplitDidNotHelp.ID
			})
		})
		switch {
		case len(splits) > 1:
			return violation(splits[1].at, "%v again, although %v", splits[1], e)
		case !says:
			return violation(min(e.end(), t.Duration), "%v, but Ballast never says that a split has not helped", e)
		}
	}
	return nil
}

// keepsSegmentsApart: once their load has gone, the halves of one split merge, and the topic's policy is restored.
func keepsSegmentsApart(t *trace) *Violation {
	for _, x := range t.scalable {
		active := x.Active()
		apart := len(active) == 2 && x.NextID == 3 // further splits take further merges
		if t.lastFault()+mergeTime <= t.Duration && (apart || len(active) == 1 && x.Override != nil) {
			return violation(t.Duration, "%s still has %d segments and the policy %s", x.Name, len(active), x.Override)
		}
	}
	return nil
}
