// Package workload plays a recording, a trace or a YAML workload as real traffic on a test cluster.
package workload

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/loadgen"
)

// The limits of a workload.
const (
	maxTopics        = 20_000
	maxConsumers     = 100_000
	maxSubscriptions = 100     // per topic
	maxSize          = 4 << 20 // bytes per message
	maxRate          = 1e7     // messages per second in total
	maxDuration      = 366 * 24 * time.Hour
)

const (
	defaultSize    = 1024
	defaultBundles = 16
)

var validName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,99}$`)

const nameRule = "use up to 100 ASCII letters, digits, '.', '_' and '-'"

// Options say how a source becomes traffic. Errors name them by their flags.
type Options struct {
	Tenant          string
	Scale           float64       // multiplies every rate
	Speed           float64       // 2 plays the source in half the time
	Duration        time.Duration // stops early; 0 = at the end of the source
	TraceStep       time.Duration // between two values of a trace without timestamps
	TraceStepGiven  bool          // TraceStep also overrides timestamps
	TopicsPerBundle int           // at most, of a recording
}

// Workload is the plan of a run.
type Workload struct {
	Tenant       string       `json:"tenant"`
	Namespaces   []*Namespace `json:"namespaces"`
	Topics       int          `json:"topics"`
	Consumers    int          `json:"consumers"`
	Seconds      float64      `json:"seconds"`
	Messages     float64      `json:"messages"` // published in total
	Bytes        float64      `json:"bytes"`
	PeakMessages float64      `json:"peakMessagesPerSecond"`
	PeakBytes    float64      `json:"peakBytesPerSecond"`
	Warnings     []string     `json:"warnings,omitempty"`

	options Options
	streams []*loadgen.Stream
	source  iter.Seq2[phase, error] // before Scale, Speed and Duration
}

// Namespace is a namespace that a run creates.
type Namespace struct {
	Name    string `json:"name"` // tenant/namespace
	Bundles int    `json:"bundles"`
	Topics  int    `json:"topics"`

	boundaries []string // nil = equal ranges
}

// phase is a period of constant rates. It starts when the previous one ends.
type phase struct {
	until time.Duration  // since the start
	rates []loadgen.Rate // by stream; reused by the next phase
}

// Check validates the options.
func (o Options) Check() error {
	switch {
	case !validName.MatchString(o.Tenant):
		return fmt.Errorf("--tenant is %q: %s", o.Tenant, nameRule)
	case !(o.Scale > 0 && o.Scale <= 1e6):
		return fmt.Errorf("--scale is %v: it must be above 0 and at most 1000000", o.Scale)
	case !(o.Speed >= 0.01 && o.Speed <= 10_000):
		return fmt.Errorf("--speed is %v: it must be from 0.01 to 10000", o.Speed)
	case o.TraceStep < time.Second || o.TraceStep > 24*time.Hour:
		return fmt.Errorf("--trace-step is %v: it must be from 1s to 24h", o.TraceStep)
	case o.TopicsPerBundle < 1:
		return fmt.Errorf("--topics-per-bundle is %d: it must be at least 1", o.TopicsPerBundle)
	}
	return nil
}

// Read plans a workload from a recording (a directory or .avro file), a trace (.csv, .tsv, .txt, or an answer of
// Prometheus) or a YAML file.
func Read(ctx context.Context, path string, o Options) (*Workload, error) {
	info, err := os.Stat(path)
	if err := cmp.Or(o.Check(), err); err != nil {
		return nil, err
	}
	w := &Workload{Tenant: o.Tenant, options: o}
	switch ext := strings.ToLower(filepath.Ext(path)); {
	case info.IsDir() || ext == ".avro":
		err = w.readRecording(ctx, path)
	case ext == ".csv" || ext == ".tsv" || ext == ".txt" || isQueryResult(path):
		err = w.readTrace(path)
	default:
		err = w.readYAML(path)
	}
	if err == nil {
		err = w.summarize(ctx)
	}
	if err != nil && !strings.Contains(err.Error(), path) {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return w, err
}

func (w *Workload) addNamespace(name string, bundles int) *Namespace {
	ns := &Namespace{Name: w.Tenant + "/" + name, Bundles: bundles}
	w.Namespaces = append(w.Namespaces, ns)
	return ns
}

func (ns *Namespace) topic(name string) string { return "persistent://" + ns.Name + "/" + name }

func (w *Workload) addStream(ns *Namespace, s *loadgen.Stream) error {
	w.streams = append(w.streams, s)
	ns.Topics, w.Topics, w.Consumers = ns.Topics+1, w.Topics+1, w.Consumers+s.Subscriptions
	if w.Topics > maxTopics || w.Consumers > maxConsumers {
		return fmt.Errorf("the workload exceeds %d topics or %d subscriptions", maxTopics, maxConsumers)
	}
	return nil
}

// eachPhase visits the phases as they are played, until visit fails.
func (w *Workload) eachPhase(ctx context.Context, visit func(phase) error) error {
	o := w.options
	for p, err := range w.source {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if p.until > maxDuration {
			return fmt.Errorf("the workload is longer than %.0f days", maxDuration.Hours()/24)
		}
		if p.until = time.Duration(float64(p.until) / o.Speed); o.Duration > 0 {
			p.until = min(p.until, o.Duration)
		}
		for i := range p.rates {
			p.rates[i].Messages *= o.Scale
		}
		if err := visit(p); err != nil || o.Duration > 0 && p.until == o.Duration {
			return err
		}
	}
	return nil
}

func (p phase) total() (messages, bytes float64) {
	for _, r := range p.rates {
		messages, bytes = messages+r.Messages, bytes+r.Messages*float64(r.Size)
	}
	return messages, bytes
}

func (w *Workload) summarize(ctx context.Context) error {
	return w.eachPhase(ctx, func(p phase) error {
		messages, bytes := p.total()
		if !(messages <= maxRate) {
			return fmt.Errorf("the workload reaches %.3g msg/s; the limit is %.0f: lower --scale", messages, maxRate)
		}
		seconds := p.until.Seconds() - w.Seconds
		w.Seconds, w.Messages, w.Bytes = p.until.Seconds(), w.Messages+messages*seconds, w.Bytes+bytes*seconds
		w.PeakMessages, w.PeakBytes = max(w.PeakMessages, messages), max(w.PeakBytes, bytes)
		return nil
	})
}
