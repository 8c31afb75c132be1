package replay

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

// frame is the recorded cluster at one step of a simulation.
type frame struct {
	brokers []string
	demands []simulate.Demand
}

// frames resamples a segment at a fixed step. Brokers report traffic one statistics period after it happened, but
// ownership at once. Traffic is therefore read that far ahead, or the recorded balancer would seem to foresee it.
type frames struct {
	samples *recording.Reader
	topics  *recording.TopicReader
	meter   *meter // hears every sample that is read
	at, end int64  // Unix ms: the next frame to read, and the last sample of the segment
	step    time.Duration
	lead    int // frames by which traffic is read ahead
	early   int // frames that next has yet to return from before the segment
	demands Demands
	window  []frame
	latest  frame // as read
}

// history returns the traffic from before the segment, which its first sample reports. Call it before next.
func (f *frames) history() (frame, error) {
	x, err := f.read()
	f.window = append(f.window, x)
	return frame{x.brokers, slices.Clone(x.demands)}, err
}

func (f *frames) next() (frame, error) {
	for len(f.window) <= f.lead {
		x, err := f.read()
		if err != nil {
			return frame{}, err
		}
		f.window = append(f.window, x)
	}
	now, later := f.window[0], f.window[f.lead-f.early].demands
	ahead := later
	if f.early > 0 {
		now.demands, f.early = slices.Clone(now.demands), f.early-1
	} else {
		f.window = slices.Delete(f.window, 0, 1)
	}
	for i := range now.demands {
		d := &now.demands[i]
		for len(ahead) > 0 && ahead[0].Name != d.Name && ahead[0].Name < d.Name {
			ahead = ahead[1:]
		}
		if len(ahead) > 0 && ahead[0].Name == d.Name {
			owner := d.Owner
			*d = ahead[0]
			d.Owner = owner
		} else if sum, ok := trafficOfParts(d, later); ok {
			setTraffic(d, sum)
		}
	}
	return now, nil
}

func (f *frames) read() (x frame, err error) {
	for f.samples.Sample().At < min(f.at, f.end) || !usable(f.samples.Sample()) {
		if !f.samples.Next() {
			return x, cmp.Or(f.samples.Err(), errors.New("files were deleted during the replay; replay a copy"))
		}
		f.meter.hear(f.samples.Sample())
	}
	// A sample applies from the fine step that it falls in. Until then the previous owners stay.
	if s := f.samples.Sample(); s.At-f.at < fineStep.Milliseconds() || f.latest.brokers == nil {
		for _, b := range s.Brokers {
			if !trafficUnknown(&b, s) {
				x.brokers = append(x.brokers, b.ID)
			}
		}
		x.demands, err = f.demands.Of(s)
		for bundle, t := range f.topics.At(s.At) {
			if d, hash := x.find(bundle), event.TopicHash(t.Topic); d != nil && d.Range.Contains(hash) {
				d.Largest, d.NextShares = &simulate.Topic{Name: t.Topic, Hash: hash, Share: t.Share}, t.Next
			}
		}
		f.latest = x
	}
	f.at += f.step.Milliseconds()
	return frame{f.latest.brokers, slices.Clone(f.latest.demands)}, err
}

// trafficUnknown reports whether an import has only the usage of a broker. Simulated, it would seem to be empty.
func trafficUnknown(b *recording.Broker, s *recording.Sample) bool {
	return !b.Reporting && b.CPU.Limit > 0 &&
		!slices.ContainsFunc(s.Bundles, func(x recording.Bundle) bool { return x.Owner == b.ID })
}
