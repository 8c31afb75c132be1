package delay

import (
	"cmp"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// maxArrivals limits the readings that are kept of one topic.
const maxArrivals = 40

// arrivals are the readings of what a topic has received, oldest first. Its queues are first in, first out, so they
// tell how long the oldest message in a queue has waited, even if the rate has changed meanwhile.
type arrivals []arrival

type arrival struct {
	at              int64 // Unix ms
	messages, bytes float64
}

// with returns a copy that ends with one more reading.
func (a arrivals) with(at int64, flow *cluster.TopicFlow) arrivals {
	if n := len(a); n > 0 && a[n-1].at >= at {
		a = a[:n-1]
	}
	return append(slices.Clone(a), arrival{at, flow.Received, cmp.Or(flow.Bytes, flow.Received)})
}

// covering drops the readings that neither the rate nor a queue of so many messages needs.
func (a arrivals) covering(queued float64) arrivals {
	last := a[len(a)-1]
	for len(a) > 2 && last.at-a[1].at >= trendTime && last.messages-a[1].messages >= queued {
		a = a[1:]
	}
	if len(a) > maxArrivals {
		a = slices.Delete(slices.Clone(a), 1, 2)
	}
	return a
}

// rate returns the bytes per second over about trendTime, or 0 if there is only one reading.
func (a arrivals) rate() float64 {
	if len(a) < 2 {
		return 0
	}
	last, first := a[len(a)-1], len(a)-2
	for first > 0 && last.at-a[first-1].at <= trendTime {
		first--
	}
	return 1000 * (last.bytes - a[first].bytes) / float64(last.at-a[first].at)
}

// age returns how many ms ago the oldest of the latest so many messages arrived. It is 0 if that is negligible or
// unknown, and for a single message, which can be in flight however rarely messages come.
func (a arrivals) age(messages float64) float64 {
	if len(a) < 2 || messages < 2 {
		return 0
	}
	last := a[len(a)-1]
	oldest := last.messages - messages
	from, to := a[0], last // a message from before the first reading is dated by the mean rate since
	for i := len(a) - 2; i >= 0; i-- {
		if a[i].messages <= oldest {
			from, to = a[i], a[i+1]
			break
		}
	}
	age := float64(last.at - from.at)
	if to.messages > from.messages {
		age -= float64(to.at-from.at) * (oldest - from.messages) / (to.messages - from.messages)
	}
	// That rate is too low while producers are held back, so it dates no message much earlier.
	if age = min(age, float64(last.at-a[0].at+Life)); age < negligible {
		return 0
	}
	return math.Round(age)
}
