package delay

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// queueMargin is by how many ms a round trip through the queue of a full link exceeds the usual one.
	queueMargin = 5
	// So many round trips count. A link that is merely busy has a queue only now and then.
	leastRoundTrips, mostRoundTrips = 4, 6

	// together is the time, in ms, within which applications begin to wait for a common reason.
	together = 30_000
	// clearWait is the wait, in ms, that blames a broker without a probe. A surge elsewhere can cause a shorter one.
	clearWait = 2 * Noticeable
	// reportedWait is the wait, in ms, from which an application's own delay is reported.
	reportedWait = 5_000

	most, nearlyAll = 0.6, 0.9 // of the checked traffic
	grown           = 1.2      // times a topic's usual rate
)

// Queued reports whether all of the latest round trips to a broker, or all but one, passed through a queue.
func Queued(r *loadstate.DelayReadings) bool {
	return len(r.RoundTrips) >= leastRoundTrips && throughQueue(r, slices.Sorted(slices.Values(r.RoundTrips))[1])
}

// NeedsRoundTrips reports whether further round trips could show a queue, or the usual one has yet to be found. Those
// from before a link filled would otherwise hide its queue for several steps.
func NeedsRoundTrips(r *loadstate.DelayReadings) bool {
	n := len(r.RoundTrips)
	return n > 0 && (n < leastRoundTrips && r.UsualRoundTrip == 0 || throughQueue(r, r.RoundTrips[n-1]) && !Queued(r))
}

// throughQueue compares a round trip with the usual one, or else with the usual probe, which includes one.
func throughQueue(r *loadstate.DelayReadings, roundTrip float64) bool {
	usual := cmp.Or(r.UsualRoundTrip, r.Usual)
	return usual > 0 && roundTrip > usual+queueMargin
}

// finding is the cause of a broker's delay, and the longest wait in ms that is not an application's own.
type finding struct {
	cause    loadstate.Cause
	evidence loadstate.Evidence
	wait     float64
}

// comparison has what the brokers' readings show about each other. A broker's peers are the control of its readings:
// what waits there too is not its fault, and what flows there is not the application's.
type comparison struct {
	readings []*loadstate.DelayReadings // by broker; nil = it has none

	probed, queued int                // brokers with round trips, and those among them with a queue
	slowWrites     brokers            // on which writes wait without a queue on the link
	lagging        map[string]brokers // by namespace: where it waits alone
	flowing        map[string]brokers // by partitioned topic: where a partition keeps up
}

type brokers []int

func (b brokers) besides(broker int) bool {
	return slices.ContainsFunc(b, func(i int) bool { return i != broker })
}

func compare(readings []*loadstate.DelayReadings) *comparison {
	c := &comparison{readings: readings, lagging: map[string]brokers{}, flowing: map[string]brokers{}}
	for i, r := range readings {
		if r == nil {
			continue
		}
		if len(r.RoundTrips) > 0 {
			c.probed++
		}
		if Queued(r) {
			c.queued++
			continue
		}
		topics := checked(r)
		if slices.ContainsFunc(topics, writeWaits) {
			c.slowWrites = append(c.slowWrites, i)
		}
		alone := share(topics, deliveryWaits) < most
		for _, t := range topics {
			switch namespace, partitioned := event.NamespaceOf(t.Bundle), cluster.ParentTopic(t.Topic); {
			case deliveryWaits(t) && alone:
				c.lagging[namespace] = append(c.lagging[namespace], i)
			case t.Write+t.Longest == 0 && t.Rate > 0 && partitioned != "":
				c.flowing[partitioned] = append(c.flowing[partitioned], i)
			}
		}
	}
	return c
}

// checked returns the topics that were read lately.
func checked(r *loadstate.DelayReadings) []loadstate.TopicWait {
	if len(r.Queues) == 0 {
		return nil
	}
	at := r.Queues[len(r.Queues)-1].At
	return filter(r.Topics, func(t loadstate.TopicWait) bool { return at-t.At <= trendTime })
}

func writeWaits(t loadstate.TopicWait) bool { return t.Write >= Noticeable }

// deliveryWaits reports whether consumers that ask for messages do not get them.
func deliveryWaits(t loadstate.TopicWait) bool { return !t.Doubtful && t.Delivery >= clearWait }

// find names the cause of a broker's delay. The evidence about the broker comes first.
func (c *comparison) find(broker int) finding {
	r := c.readings[broker]
	topics := checked(r)
	fullLink := Queued(r) && (c.queued < c.probed || c.probed == 1) // or the queue is on Ballast's own link
	waits := func(t loadstate.TopicWait) bool { return Wait(t, fullLink) >= Noticeable }
	waiting := filter(topics, waits)
	concurs := func(t loadstate.TopicWait) bool { return concurrent(r, t) }
	longest := 0.0
	for _, t := range waiting {
		longest = max(longest, Wait(t, fullLink))
	}
	slowWrites := filter(topics, writeWaits)
	switch {
	case Stalled(r):
		return finding{loadstate.CauseCPU, loadstate.EvidenceStall, longest}
	case fullLink && (slices.ContainsFunc(waiting, concurs) || share(topics, waits) >= most), probesQueue(r, topics):
		return finding{loadstate.CauseLink, loadstate.EvidenceQueue, longest}
	case stall(r) >= BriefStall && len(waiting) > 1:
		return finding{loadstate.CauseCPU, loadstate.EvidenceStall, longest}
	case c.waitTogether(broker, topics):
		return finding{loadstate.CauseLink, loadstate.EvidenceApplications, longest}
	case c.fallsShort(broker, topics):
		return finding{loadstate.CauseLink, loadstate.EvidenceThroughput, longest}
	case r.Delayed && share(topics, func(t loadstate.TopicWait) bool { return deliveryWaits(t) && concurs(t) }) >= most &&
		len(waiting) > 1:
		return finding{loadstate.CauseLink, loadstate.EvidenceThroughput, longest}
	case hasBacklog(r, topics) && !c.slowWrites.besides(broker):
		return finding{cause: loadstate.CauseLink, wait: longest}
	case len(slowWrites) > 1 && (c.slowWrites.besides(broker) || share(topics, writeWaits) < nearlyAll):
		return finding{cause: loadstate.CauseStorage, wait: longest}
	case len(slowWrites) > 1:
		return finding{cause: loadstate.CauseUnknown, wait: longest}
	case len(r.Topics) == 0 && Waits(r): // an earlier release has measured it
		return finding{cause: loadstate.CauseUnknown, wait: r.Queues[len(r.Queues)-1].Wait}
	case len(waiting) > 0 || slices.ContainsFunc(r.Topics, reported):
		return finding{cause: loadstate.CauseApplication}
	}
	return finding{}
}

// hasBacklog reports whether topics are still working off what a confirmed delay has left. That is no fault of theirs.
func hasBacklog(r *loadstate.DelayReadings, topics []loadstate.TopicWait) bool {
	return r.Delayed && slices.ContainsFunc(topics, func(t loadstate.TopicWait) bool {
		return t.CatchingUp && Waiting(t) && concurrent(r, t)
	})
}

// concurrent reports whether a probe can explain a topic's wait. Deliveries that were behind before the broker came
// under suspicion have their own reason.
func concurrent(r *loadstate.DelayReadings, t loadstate.TopicWait) bool {
	return writeWaits(t) || t.Since >= r.Since-trendTime
}

// probesQueue stands in for Queued if the client port cannot be probed. The admin API can be slow for its own reasons,
// so it must be slow in every check, and nearly all traffic must wait.
func probesQueue(r *loadstate.DelayReadings, topics []loadstate.TopicWait) bool {
	return len(r.RoundTrips) == 0 && nearlyAllWaits(r, topics) &&
		!slices.ContainsFunc(r.Queues, func(q loadstate.QueueReading) bool { return q.Wait > 0 && !q.SlowProbe })
}

// nearlyAllWaits reports whether nearly all traffic has begun to wait since the broker came under suspicion.
func nearlyAllWaits(r *loadstate.DelayReadings, topics []loadstate.TopicWait) bool {
	return share(topics, func(t loadstate.TopicWait) bool { return Waiting(t) && concurrent(r, t) }) >= nearlyAll
}

// ownWait reports whether a topic's deliveries wait on this broker, and its namespace does not lag elsewhere.
func (c *comparison) ownWait(broker int, t loadstate.TopicWait) bool {
	return deliveryWaits(t) && !c.lagging[event.NamespaceOf(t.Bundle)].besides(broker)
}

// waitTogether reports whether most traffic waits, and the deliveries of different namespaces began to at about the
// same time.
func (c *comparison) waitTogether(broker int, topics []loadstate.TopicWait) bool {
	waiting := filter(topics, func(t loadstate.TopicWait) bool { return c.ownWait(broker, t) })
	return share(topics, Waiting) >= most && slices.ContainsFunc(waiting, func(a loadstate.TopicWait) bool {
		return slices.ContainsFunc(waiting, func(b loadstate.TopicWait) bool {
			return event.NamespaceOf(a.Bundle) != event.NamespaceOf(b.Bundle) && max(a.Since-b.Since, b.Since-a.Since) < together
		})
	})
}

// fallsShort reports whether the broker has stopped following demand: most of its traffic waits, and that traffic has
// grown, or other partitions of the same topics keep up on its peers. Slow writes alone can be the storage's, so they
// count only under back-pressure.
func (c *comparison) fallsShort(broker int, topics []loadstate.TopicWait) bool {
	short := func(t loadstate.TopicWait) bool {
		if c.ownWait(broker, t) {
			return t.Growth >= grown || c.flowing[cluster.ParentTopic(t.Topic)].besides(broker)
		}
		return t.Paused && t.Growth >= grown && !c.slowWrites.besides(broker)
	}
	return len(filter(topics, short)) > 1 && share(topics, short) >= most
}

// reported reports whether a topic's own delay is worth reporting.
func reported(t loadstate.TopicWait) bool {
	return t.Write+t.Longest >= reportedWait || t.Hold == loadstate.HoldPublishLimit
}

// share returns the fraction of some topics' traffic for which a condition holds.
func share(topics []loadstate.TopicWait, holds func(loadstate.TopicWait) bool) float64 {
	part, all := 0.0, 0.0
	for _, t := range topics {
		rate := max(t.Rate, 1) // a topic whose producers are held receives nothing
		if all += rate; holds(t) {
			part += rate
		}
	}
	return part / max(all, 1)
}

func filter(topics []loadstate.TopicWait, keep func(loadstate.TopicWait) bool) []loadstate.TopicWait {
	return slices.DeleteFunc(slices.Clone(topics), func(t loadstate.TopicWait) bool { return !keep(t) })
}
