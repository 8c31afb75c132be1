package workload

import (
	"fmt"
	"os"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/loadgen"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

// readTrace makes a topic of each series and takes its values as messages per second.
func (w *Workload) readTrace(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	trace, err := scoreboard.ReadTrace(file)
	if err != nil {
		return err
	}
	ns := w.addNamespace("trace", min(max(len(trace.Series), defaultBundles), 128))
	for i := range trace.Series {
		s := &loadgen.Stream{Topic: ns.topic(fmt.Sprint("series-", i+1)), Subscriptions: 1}
		if err := w.addStream(ns, s); err != nil {
			return err
		}
	}
	w.source = func(yield func(phase, error) bool) {
		rates := make([]loadgen.Rate, len(trace.Series))
		for step := range trace.Series[0] {
			for i, series := range trace.Series {
				rates[i] = loadgen.Rate{Messages: series[step], Size: defaultSize}
			}
			if !yield(phase{time.Duration(step+1) * w.options.TraceStep, rates}, nil) {
				return
			}
		}
	}
	return nil
}
