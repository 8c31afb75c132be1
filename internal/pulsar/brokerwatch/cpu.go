package brokerwatch

import (
	"context"
	"math"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// cpuEvery is the least time between two reads of the CPU time, which costs a broker eight times a topic's counters.
const cpuEvery = 2*period + time.Second

// maxBatches is how many bundles of a broker have their batch size published.
const maxBatches = 500

// cpuState is the part of a watch that reads the process's CPU time.
type cpuState struct {
	cpu     signal // in percent of one core
	cpuRead largeRead[cpuTime]
	cpuDue  time.Time // no read before then
	windows []loadstate.CPUWindow
}

type cpuTime struct {
	used time.Duration
	at   time.Time
}

// readCPU requests the process's CPU time, and waits for it up to a limit.
func (w *watch) readCPU(ctx context.Context, in input, limit time.Duration) {
	if w.o.Now().Before(w.cpuDue) || w.cpuRead.pending {
		return
	}
	w.cpuRead.start(ctx, w.shared, func(ctx context.Context) (cpuTime, error) {
		used, err := w.o.Counters.ProcessCPU(ctx, w.id)
		w.faults.note(ctx, readsCPU, w.id, err)
		return cpuTime{used, w.o.Now()}, err
	})
	w.takeCPU(ctx, in, limit)
}

// takeCPU publishes the latest windows of CPU usage if a reading arrives within a limit. They cover the minute of the
// broker's last report, however old that report is when it is read.
func (w *watch) takeCPU(ctx context.Context, in input, limit time.Duration) {
	result, ok := w.cpuRead.take(ctx, limit)
	if !ok {
		return
	}
	if result.Err != nil {
		if w.o.Now().Sub(w.cpu.at) >= retry/2 { // an overloaded broker can miss a read just when it matters
			w.cpu, w.cpuDue = signal{}, w.o.Now().Add(retry)
		}
		return
	}
	w.cpuDue = result.Value.at.Add(period / 2) // the time that a request takes would distort a shorter window
	w.cpu.read(100*result.Value.used.Seconds(), result.Value.at, in)
	if w.cpu.rate == 0 || w.cpu.seconds > 2*sampleLife.Seconds() {
		w.windows = nil // the first reading, a restart, or a gap
		return
	}
	w.windows = append(w.windows, loadstate.CPUWindow{Millis: int64(math.Round(1000 * w.cpu.seconds)),
		CPU: math.Round(100*w.cpu.rate) / 100})
	first := len(w.windows)
	for kept := int64(0); first > 0 && kept < 2*sampleLife.Milliseconds(); first-- {
		kept += w.windows[first-1].Millis
	}
	w.windows = w.windows[first:]
	w.cpus.Publish(ctx, w.id, &loadstate.CPUReadings{Version: loadstate.CPUReadingsVersion, At: w.cpu.at.UnixMilli(),
		Windows: w.windows, Batches: w.batches()})
}

// batchesOf returns the messages per entry of the bundles of some topics, which are ordered busiest first.
func batchesOf(topics []*topic) map[string]float64 {
	messages, entries := map[string]float64{}, map[string]float64{}
	for _, t := range topics {
		if t.Profile.Batch > 0 && t.Rates[2] > 0 && (len(messages) < maxBatches || messages[t.Bundle] > 0) {
			messages[t.Bundle] += t.Rates[2]
			entries[t.Bundle] += t.Profile.Entries(t.Rates[2])
		}
	}
	for bundle := range messages {
		messages[bundle] = math.Round(10*messages[bundle]/entries[bundle]) / 10
	}
	return messages
}
