package chaos

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// noticeable is the wait from which clients count as waiting.
const noticeable = time.Second

// film is the truth about a run, with a frame for every second from the start of Ballast.
type film struct {
	frames []frame
	// sent has, by topic, how many messages its producers had sent at each frame.
	sent map[string][]float64
}

// frame is the truth at one moment.
type frame struct {
	at      time.Duration
	brokers []simulate.BrokerTruth
	bundles []bundle
}

type bundle struct {
	simulate.BundleTruth
	wait time.Duration // the age of the oldest message that its consumers have yet to receive
}

// shoot adds the next frame.
func (f *film) shoot(c *simulate.Cluster, layout Cluster) {
	if f.sent == nil {
		f.sent = map[string][]float64{}
	}
	bundles := c.BundleTruths()
	next := frame{at: time.Duration(len(f.frames)) * time.Second, brokers: c.BrokerTruths(),
		bundles: make([]bundle, len(bundles))}
	for i, b := range bundles {
		n, weight := float64(len(b.Topics)), layout.weight(b.Namespace)
		b.Demand, b.Backlog = weight*b.Demand, weight*b.Backlog
		for _, topic := range b.Topics {
			sent, before := f.sent[topic], 0.0
			if len(sent) > 0 {
				before = sent[len(sent)-1]
			} else if sent = make([]float64, len(f.frames), cap(f.frames)); len(sent) > 0 {
				before = b.Backlog // a new segment's, which its producers were holding
			}
			f.sent[topic] = append(sent, before+b.Demand/n)
		}
		next.bundles[i] = bundle{b, age(f.sent[b.Topics[0]], b.Backlog/n)}
	}
	f.frames = append(f.frames, next)
}

// age returns how long ago the first of the last so many messages was sent.
func age(sent []float64, messages float64) time.Duration {
	if messages <= 0 {
		return 0
	}
	last := len(sent) - 1
	first := sent[last] - messages
	i, _ := slices.BinarySearch(sent, first)
	seconds := float64(last - i)
	if i > 0 && i <= last {
		seconds += (sent[i] - first) / (sent[i] - sent[i-1])
	}
	return time.Duration(max(seconds, 0) * float64(time.Second))
}

// at returns the last frame that is not later than a time, or the nearest one.
func (f *film) at(t time.Duration) *frame { return &f.frames[f.index(t)] }

// between returns the frames from one time to another, both included.
func (f *film) between(from, to time.Duration) []frame {
	return f.frames[f.index(from) : f.index(to)+1]
}

func (f *film) index(t time.Duration) int { return min(max(int(t/time.Second), 0), len(f.frames)-1) }

// throughout reports whether something has held for a period before a time.
func (f *film) throughout(period, until time.Duration, holds func(*frame) bool) bool {
	return !f.ever(period, until, func(x *frame) bool { return !holds(x) })
}

// ever reports whether something has held at any moment of a period before a time.
func (f *film) ever(period, until time.Duration, holds func(*frame) bool) bool {
	frames := f.between(until-period, until)
	for i := range frames {
		if holds(&frames[i]) {
			return true
		}
	}
	return false
}

func (f *frame) broker(id string) simulate.BrokerTruth { return brokerNamed(f.brokers, id) }

// has reports whether any bundle matches.
func (f *frame) has(matches func(bundle) bool) bool { return slices.ContainsFunc(f.bundles, matches) }

// demand returns the messages per second that the clients of a broker ask for.
func (f *frame) demand(id string) (sum float64) {
	for _, b := range f.bundles {
		if b.Owner == id {
			sum += b.Demand
		}
	}
	return sum
}

// waits reports whether a bundle's clients are waiting for a reason that is not their own.
func (b bundle) waits() bool { return b.wait >= noticeable && !b.SlowConsumers }

// delays reports whether clients are waiting because a broker is full.
func (f *frame) delays(id string) bool {
	return f.broker(id).Full != "" && f.has(func(b bundle) bool { return b.Owner == id && b.Connected && b.waits() })
}

// serves reports whether a broker can have bundles.
func serves(b simulate.BrokerTruth) bool { return b.Running && b.Registered }
