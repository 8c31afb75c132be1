package brokerwatch

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/pulsar/writethrough"
	"github.com/ballast-lb/ballast/topics"
)

const (
	sampleLife      = time.Minute // in the table view
	maxPayload      = 1 << 20     // bytes
	maxDelayPayload = 64 << 10
)

// DecodeSample reads a payload of topics.TrafficSamples. A newer version gives a *cluster.NewerFormatError.
func DecodeSample(payload []byte) (s loadstate.TrafficSample, err error) {
	err = decode(topics.TrafficSamples, "traffic sample", payload, maxPayload, loadstate.TrafficSampleVersion, &s)
	if err != nil {
		return s, err
	}
	for _, w := range s.Windows {
		if w.Millis <= 0 || w.Millis > time.Hour.Milliseconds() {
			return s, fmt.Errorf("a window of a traffic sample has millis=%d; it must be positive and under an hour", w.Millis)
		}
	}
	return s, nil
}

// DecodeCPU reads a payload of topics.CPUReadings. A newer version gives a *cluster.NewerFormatError.
func DecodeCPU(payload []byte) (r loadstate.CPUReadings, err error) {
	err = decode(topics.CPUReadings, "CPU reading", payload, maxPayload, loadstate.CPUReadingsVersion, &r)
	if err != nil {
		return r, err
	}
	for _, w := range r.Windows {
		if w.Millis <= 0 || w.Millis > time.Hour.Milliseconds() || w.CPU < 0 {
			return r, fmt.Errorf("a CPU reading has millis=%d and cpu=%v; the time must be positive and under an hour, "+
				"and the CPU not negative", w.Millis, w.CPU)
		}
	}
	return r, nil
}

// DelayReadings is the payload of topics.DelayProbes: the library's type, and what only Ballast reads.
type DelayReadings struct {
	loadstate.DelayReadings
	// Attribution is set while the broker is overloaded or its clients wait.
	Attribution *culprit.Attribution `json:"attribution,omitempty"`
	// Segment is the broker's busiest, if it has any.
	Segment *cluster.BusySegment `json:"segment,omitempty"`
	// Unchecked means that the watch has only just begun, and has yet to measure the first queues.
	Unchecked bool `json:"unchecked,omitempty"`
}

// DecodeDelay reads a payload of topics.DelayProbes. A newer version gives a *cluster.NewerFormatError.
func DecodeDelay(payload []byte) (r DelayReadings, err error) {
	err = decode(topics.DelayProbes, "delay reading", payload, maxDelayPayload, loadstate.DelayReadingsVersion, &r)
	if err != nil {
		return r, err
	}
	if r.Probe <= 0 || r.Usual < 0 || r.Since > r.At {
		return r, fmt.Errorf("delay readings have probe=%v, usual=%v, since=%d and at=%d; the probe must be positive, "+
			"usual not negative, and since not after at", r.Probe, r.Usual, r.Since, r.At)
	}
	return r, nil
}

// DecodeSweep reads a payload of topics.Sweeps. A newer version gives a *cluster.NewerFormatError.
func DecodeSweep(payload []byte) (s loadstate.Sweep, err error) {
	if err = decode(topics.Sweeps, "sweep", payload, maxPayload, loadstate.SweepVersion, &s); err != nil {
		return s, err
	}
	for _, t := range s.Stuck {
		if t.Topic == "" || t.Bundle == "" || t.Kind == "" || t.Since > t.Seen {
			return s, fmt.Errorf("a stuck topic has topic=%q, bundle=%q, kind=%q, since=%d and seen=%d; none may be empty, "+
				"and since not after seen", t.Topic, t.Bundle, t.Kind, t.Since, t.Seen)
		}
	}
	return s, nil
}

func decode(topic, what string, payload []byte, limit, version int, into any) error {
	if len(payload) > limit {
		return fmt.Errorf("a %s has %d bytes; the limit is %d", what, len(payload), limit)
	}
	if err := cluster.CheckFormat(topic, payload, version); err != nil {
		return err
	}
	if err := json.Unmarshal(payload, into); err != nil {
		return fmt.Errorf("decode a %s: %w", what, err)
	}
	return nil
}

func newSampleFeed[T any](o Options, topic string, decode func([]byte) (T, error)) *writethrough.Feed[T] {
	return writethrough.NewFeed(writethrough.FeedOptions[T]{
		Options: writethrough.Options{Remote: o.SampleLog, Create: o.Create, Logger: o.Logger},
		Topic:   topic, Decode: decode, TTL: sampleLife, ReadOnly: o.Counters == nil, Inline: o.Inline, Now: o.Now,
		Done: func(_ string, err error) { o.Metrics.noteRequest(usesTopic, err) }})
}

// newProbeFeed connects to a topic of Options.DelayLog. Without a log, the readings stay in this process.
func newProbeFeed[T any](o Options, topic string, decode func([]byte) (T, error),
	life time.Duration) *writethrough.Feed[T] {
	log, inline := o.DelayLog, o.Inline
	if log == nil {
		log, inline = topics.NewMemory(topics.MemoryOptions{Now: o.Now}), true
	}
	return writethrough.NewFeed(writethrough.FeedOptions[T]{
		Options: writethrough.Options{Remote: log, Create: o.Create, Logger: o.Logger},
		Topic:   topic, Decode: decode, TTL: life, Inline: inline, Now: o.Now})
}
