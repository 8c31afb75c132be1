package replay

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"sort"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/recording"
)

// evidence is what the steps of a recorded engine tell beyond the samples of the cluster. Only `run --record` has any.
type evidence struct {
	sampled  sampledTraffic
	moveTime time.Duration // the mean that one move added to its plan; 0 if there was none
	delays   delays
}

// sampledTraffic is the windows of the traffic samples, by bundle and in order of time.
type sampledTraffic map[string][]sampledRate

type sampledRate struct {
	from, to int64   // Unix ms
	bytes    float64 // per second, in and out
}

// add takes the windows of a sample, which may be nil, that are not known yet. heard is Unix ms.
func (s sampledTraffic) add(sample *loadstate.TrafficSample, heard int64) {
	if sample == nil {
		return
	}
	from := heard
	for _, w := range sample.Windows {
		from -= w.Millis
	}
	for _, w := range sample.Windows {
		for bundle, rates := range w.Bundles {
			x, known := sampledRate{from, from + w.Millis, rates[0] + rates[1]}, s[bundle]
			switch last := len(known) - 1; {
			case last >= 0 && known[last].to > from+w.Millis/2, !(x.bytes >= 0 && x.bytes < math.MaxInt64):
				continue
			case last >= 0 && known[last].to > from-fineStep.Milliseconds():
				x.from = known[last].to
			default: // sampling began because the traffic had already risen
				x.from -= fineStep.Milliseconds()
			}
			s[bundle] = append(known, x)
		}
		from += w.Millis
	}
}

// at returns a bundle's bytes/s in the frame that begins at a time, if a sample covers its middle.
func (s sampledTraffic) at(bundle string, frame int64) (bytes float64, ok bool) {
	rates, middle := s[bundle], frame+fineStep.Milliseconds()/2
	i := sort.Search(len(rates), func(i int) bool { return rates[i].to > middle })
	if i == len(rates) || rates[i].from > middle {
		return 0, false
	}
	return rates[i].bytes, true
}

// readEvidence skips the rest of an engine whose inputs this build cannot decode; Verify reports those. Without
// fine, it reads only the delays.
func readEvidence(ctx context.Context, rec *recording.Recording, fine bool) (evidence, error) {
	e, steps := evidence{sampled: sampledTraffic{}}, rec.Steps()
	defer steps.Close()
	var inputs *inputStream
	var moves moveTimes
	for steps.Next() && ctx.Err() == nil {
		step := steps.Step()
		if step == nil {
			inputs, moves.running = &inputStream{}, 0
			continue
		}
		if inputs == nil {
			continue
		}
		event, _, err := inputs.decode(step.Event, step.Input)
		var decided struct{ Begin []string }
		if cmp.Or(err, json.Unmarshal([]byte(step.Decisions), &decided)) != nil {
			inputs = nil
			continue
		}
		snap := snapshotOf(event)
		if snap != nil {
			e.delays.add(snap)
		}
		if !fine {
			continue
		}
		moves.add(steps.Time(), event, len(decided.Begin))
		if snap != nil {
			for i := range snap.Brokers {
				e.sampled.add(snap.Brokers[i].Sample, snap.Brokers[i].SampleHeard)
			}
		}
	}
	e.moveTime = moves.total / time.Duration(max(moves.count, 1))
	return e, errors.Join(steps.Err(), ctx.Err())
}

// moveTimes measures moves as if they had run one after another, as simulated ones do.
type moveTimes struct {
	running int
	since   time.Time // the end of the previous move, or the beginning of the first
	total   time.Duration
	count   int
}

func (m *moveTimes) add(now time.Time, event engine.Event, begun int) {
	if ended, ok := event.(engine.Ended); ok && m.running > 0 {
		if ended.Outcome.Moved() {
			m.total, m.count = m.total+min(now.Sub(m.since), maxMoveTime), m.count+1
		}
		m.running, m.since = m.running-1, now
	}
	if m.running == 0 {
		m.since = now
	}
	m.running += begun
}
