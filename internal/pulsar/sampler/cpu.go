package sampler

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/topics"
)

// DecodeCPU reads a payload of topics.CPUReadings. A newer version gives a *cluster.NewerFormatError.
func DecodeCPU(payload []byte) (r load.CPUReadings, err error) {
	if err := decode(topics.CPUReadings, "CPU reading", payload, load.CPUReadingsVersion, &r); err != nil {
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

// cpuSeries turns the readings of a process's CPU time into windows. The zero value has none.
type cpuSeries struct {
	at      time.Time
	used    time.Duration
	windows []load.CPUWindow
}

// add takes in a reading, and returns the event to publish, or nil if the reading does not complete a window. An event
// covers the minute of the broker's last report, however old that report is when it is read.
func (c *cpuSeries) add(used time.Duration, at time.Time) *load.CPUReadings {
	elapsed := at.Sub(c.at)
	if used < c.used || elapsed < 0 || elapsed > 2*sampleLife { // the first reading, a restart, or a gap
		*c = cpuSeries{at: at, used: used}
		return nil
	}
	if elapsed < period/2 { // the time that the request takes would distort so short a window
		return nil
	}
	cpu := math.Round(1e4*(used-c.used).Seconds()/elapsed.Seconds()) / 100
	c.at, c.used, c.windows = at, used, append(c.windows, load.CPUWindow{Millis: elapsed.Milliseconds(), CPU: cpu})
	first := len(c.windows)
	for kept := int64(0); first > 0 && kept < 2*sampleLife.Milliseconds(); first-- {
		kept += c.windows[first-1].Millis
	}
	c.windows = slices.Clone(c.windows[first:])
	return &load.CPUReadings{Version: load.CPUReadingsVersion, At: at.UnixMilli(), Windows: c.windows}
}
