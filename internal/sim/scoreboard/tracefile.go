package scoreboard

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/util/textfile"
	"github.com/ballast-lb/ballast/internal/util/units"
)

const (
	maxTraceBytes  = 64 << 20
	maxTraceLines  = 2_000_000
	maxTraceCells  = 16_000_000
	maxTracePoints = 100_000
	maxTraceValues = 32_000_000 // after gaps are filled
	maxWarnings    = 10
	// maxLinger is how long a series can outlive its topic on a broker, or be missing at an end of the trace.
	maxLinger = 5 * time.Minute
)

// ReadTrace reads a file of up to 64 MiB: the JSON answer to a Prometheus range query, or CSV with a line per topic, a
// column per topic, or a line per time and topic. Timestamps set the step, and gaps are interpolated. What is skipped
// or filled in becomes a warning, and any other irregularity an error that names the line.
func ReadTrace(r io.Reader) (Trace, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxTraceBytes+1))
	if err != nil {
		return Trace{}, fmt.Errorf("read the trace: %w", err)
	}
	if len(data) > maxTraceBytes {
		return Trace{}, errors.New("the trace is larger than 64 MiB: use fewer topics or a longer step")
	}
	text, err := textfile.Decode(data)
	if err != nil {
		return Trace{}, err
	}
	var b traceBuilder
	if IsQueryResult(text) {
		err = b.readQueryResult(text)
	} else {
		err = b.readCSV(text)
	}
	if err != nil {
		return Trace{}, err
	}
	return b.finish()
}

// UseStep sets the step of a trace without timestamps. A step that the user gave also overrides them, with a warning.
func (t *Trace) UseStep(step time.Duration, given bool) {
	if given && t.Step != 0 && t.Step != step {
		t.Warnings = append(t.Warnings, fmt.Sprintf("The timestamps are %s apart, but --trace-step overrides them with %s.",
			t.Step, step))
	}
	if given || t.Step == 0 {
		t.Step = step
	}
}

// traceBuilder collects series whose gaps are NaN.
type traceBuilder struct {
	Trace
	index   map[string]int // by name
	omitted int            // warnings
	doubted string         // the metric of the latest warning about one
}

func (b *traceBuilder) warn(format string, args ...any) {
	if len(b.Warnings) < maxWarnings {
		b.Warnings = append(b.Warnings, fmt.Sprintf(format, args...))
	} else {
		b.omitted++
	}
}

func gaps(n int) []float64 { return slices.Repeat([]float64{math.NaN()}, n) }

// series finds or adds the series of a name.
func (b *traceBuilder) series(name string, points int) ([]float64, error) {
	i, ok := b.index[name]
	if !ok {
		if (len(b.Series)+1)*points > maxTraceValues {
			return nil, fmt.Errorf("the trace has over %d million values: use fewer topics or a longer step",
				maxTraceValues/1_000_000)
		}
		if b.index == nil {
			b.index = map[string]int{}
		}
		i, b.index[name] = len(b.Series), len(b.Series)
		b.Names, b.Series = append(b.Names, name), append(b.Series, gaps(points))
	}
	return b.Series[i], nil
}

// add joins a series with an earlier one of the same name. A topic that moves has one series per broker.
func (b *traceBuilder) add(name string, values []float64) error {
	into, err := b.series(name, len(values))
	both, either := 0, 0
	for i := range into {
		switch had, has := !math.IsNaN(into[i]), !math.IsNaN(values[i]); {
		case had && has:
			both, into[i] = both+1, max(into[i], values[i])
		case has:
			into[i] = values[i]
		case !had:
			continue
		}
		either++
	}
	if 2*both > either {
		return fmt.Errorf("%.80q has several series at the same time: query one per topic, with sum by (topic), or "+
			"with max by (topic) for replicas", name)
	}
	if both > b.linger() {
		b.warn("%.80q has several series at %d times, and the highest is used. If they are from different clusters, "+
			"query one.", name, both)
	}
	return err
}

// linger is maxLinger in points. It is unlimited in a trace without timestamps.
func (b *traceBuilder) linger() int {
	if b.Step == 0 {
		return maxTracePoints
	}
	return max(1, int(maxLinger/b.Step))
}

var seriesLabel = regexp.MustCompile(`[{, ](topic|bundle|partition)="((?:[^"\\]|\\.)*)"`)

// seriesName shortens a series in PromQL notation to its topic, partition or bundle, if it has one.
func seriesName(text string) string {
	labels := map[string]string{}
	for _, m := range seriesLabel.FindAllStringSubmatch(text, -1) {
		labels[m[1]] = m[2]
	}
	return withPartition(cmp.Or(labels["topic"], labels["bundle"], text), labels["partition"])
}

func withPartition(topic, partition string) string {
	if partition == "" || partition == "-1" {
		return topic
	}
	return topic + "-partition-" + partition
}

var metricName = regexp.MustCompile(`^(?:\{.*__name__=")?(pulsar_\w+)(?:"|\{|$)`)

// noteMetric takes the unit from the name of a Pulsar metric, if a series has one, and refuses counters.
func (b *traceBuilder) noteMetric(series string) error {
	switch m := metricName.FindStringSubmatch(series); {
	case m == nil:
	case strings.HasSuffix(m[1], "_total"):
		return fmt.Errorf("%.80s is a counter: query pulsar_rate_in, or the counter's rate()", m[1])
	case strings.Contains(m[1], "throughput"):
		b.Bytes = true
	case !strings.Contains(m[1], "rate") && m[1] != b.doubted:
		b.doubted = m[1]
		b.warn("%.80s is read as messages per second, but is not a rate: query pulsar_rate_in.", m[1])
	}
	return nil
}

// finish drops empty series and fills the gaps of the others.
func (b *traceBuilder) finish() (Trace, error) {
	names, all, filled, longest, partial := b.Names, b.Series, 0, 0, 0
	b.Names, b.Series = nil, nil
	for i, series := range all {
		if zeroEnds(series, b.linger()) {
			partial++
		}
		n, run := fillGaps(series)
		if n == len(series) {
			b.warn("%.80q is skipped: it has no values.", names[i])
			continue
		}
		b.Names, b.Series, filled, longest = append(b.Names, names[i]), append(b.Series, series), filled+n, max(longest, run)
	}
	if !slices.ContainsFunc(b.Series, func(s []float64) bool { return slices.Max(s) > 0 }) {
		return Trace{}, errors.New("no line has traffic: " + traceLayout + ", separated by commas, semicolons or tabs")
	}
	if b.omitted > 0 {
		b.Warnings = append(b.Warnings, fmt.Sprintf("%s not shown.", units.Count(b.omitted, "more warning")))
	}
	if partial > 0 {
		b.Warnings = append(b.Warnings, fmt.Sprintf("Series that begin late or end early have no traffic outside that "+
			"time: %d of %d.", partial, len(b.Series)))
	}
	if filled > 0 {
		b.Warnings = append(b.Warnings, fmt.Sprintf("Gaps are filled from neighboring values: %d of %d, up to %d in a row.",
			filled, len(b.Series)*len(b.Series[0]), longest))
	}
	return b.Trace, nil
}

// zeroEnds replaces a gap of more than most points at either end with zeros, and reports whether it found one. The
// topic did not exist then.
func zeroEnds(series []float64, most int) (found bool) {
	first, end := slices.IndexFunc(series, func(x float64) bool { return !math.IsNaN(x) }), len(series)
	if first < 0 {
		return false
	}
	for math.IsNaN(series[end-1]) {
		end--
	}
	for _, gap := range [][]float64{series[:first], series[end:]} {
		if len(gap) > most {
			clear(gap)
			found = true
		}
	}
	return found
}

// fillGaps interpolates between values and extends the first and the last. It returns the number of gaps and their
// longest run.
func fillGaps(series []float64) (n, longest int) {
	for i := 0; i < len(series); i++ {
		from := i
		for i < len(series) && math.IsNaN(series[i]) {
			i++
		}
		if n, longest = n+i-from, max(longest, i-from); i-from == len(series) {
			break
		}
		for k := from; k < i; k++ {
			switch {
			case from == 0:
				series[k] = series[i]
			case i == len(series):
				series[k] = series[from-1]
			default:
				series[k] = series[from-1] + (series[i]-series[from-1])*float64(k-from+1)/float64(i-from+1)
			}
		}
	}
	return n, longest
}
