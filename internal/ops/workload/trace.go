package workload

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/loadgen"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/util/textfile"
)

// isQueryResult looks at the start of a file, because a workload can be JSON too.
func isQueryResult(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return false
	}
	start, _ := io.ReadAll(io.LimitReader(file, 4096)) // the file's reader reports any failure
	text, _ := textfile.Decode(start)                  // likewise
	return scoreboard.IsQueryResult(text)
}

// readTrace makes a topic of each series. Its values are messages per second, unless the file says bytes.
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
	trace.UseStep(w.options.TraceStep, w.options.TraceStepGiven)
	w.Warnings = append(w.Warnings, trace.Warnings...)
	perMessage := 1.0
	if trace.Bytes {
		perMessage = defaultSize
		w.Warnings = append(w.Warnings, fmt.Sprintf("The trace is in bytes: it is played as messages of %d bytes.",
			defaultSize))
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
				rates[i] = loadgen.Rate{Messages: series[step] / perMessage, Size: defaultSize}
			}
			if !yield(phase{time.Duration(step+1) * trace.Step, rates}, nil) {
				return
			}
		}
	}
	return nil
}
