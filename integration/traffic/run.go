package traffic

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/internal/pulsar/loadgen"
)

// Options of a run. The zero value will do.
type Options struct {
	Size  int           // bytes of a message's payload; 0 = 512
	Group int           // messages that a producer sends back to back; 0 = 1
	Drain time.Duration // how long Stop waits for messages that are still missing; 0 = 1 minute
	Log   *slog.Logger  // the client library's log; nil = none

	// Scheduled makes messages due at fixed times, however far the producers are behind. See Run.TakeWaits.
	Scheduled bool
	Relay     *Relay // serves the topics that are Relayed; needs Scheduled
	// ConnectionTimeout is that of a scheduled run's clients; 0 = none, as is the library's default.
	ConnectionTimeout time.Duration

	Token string      // to authenticate with; "" = none
	TLS   *tls.Config // for a pulsar+ssl:// URL
}

// Run is a load that is on.
type Run struct {
	url       string
	options   Options
	generator *loadgen.Generator
	flows     []*flow
	begun     time.Time

	stopSchedule, stopSending func() // of a scheduled run; they wait for their goroutines
}

// flow is one topic's traffic. It is the loadgen.Observer of its stream.
type flow struct {
	topic  Topic
	stream *loadgen.Stream

	mu      sync.Mutex
	tallies []*tally      // by subscription; the first also counts what was sent
	timed   *timetable    // nil unless the run is scheduled
	work    time.Duration // that a consumer spends on each message
}

// Start puts the layout's load on the cluster at the URL. It returns when all consumers have subscribed and all
// producers are there. Stop has to be called; it is, without a report, when the test ends otherwise.
func Start(t testing.TB, url string, layout Layout, options Options) *Run {
	t.Helper()
	options.Size, options.Drain = cmp.Or(options.Size, 512), cmp.Or(options.Drain, time.Minute)
	r := &Run{url: url, options: options, stopSchedule: func() {}, stopSending: func() {}}
	var streams []*loadgen.Stream
	for i, topic := range layout {
		f := &flow{topic: topic}
		f.stream = &loadgen.Stream{Topic: topic.Name, Subscriptions: max(topic.Subscriptions, 1),
			Consumers: topic.Consumers, Batching: topic.Batching, Group: options.Group,
			Phase: float64(i) / float64(len(layout)), Observer: f}
		r.flows = append(r.flows, f)
		if !topic.Relayed {
			streams = append(streams, f.stream)
		}
	}
	var err error
	if r.generator, err = loadgen.Open(t.Context(), clientOptions(url, options), streams); err != nil {
		t.Fatalf("starting traffic: %v", err)
	}
	t.Cleanup(r.generator.Close)
	r.begun = time.Now()
	for _, f := range r.flows {
		first := r.begun
		if f.topic.Rate > 0 {
			first = first.Add(time.Duration(f.stream.Phase * float64(time.Second) / f.topic.Rate))
		}
		for range f.stream.Subscriptions {
			f.tallies = append(f.tallies, newTally(f.topic, first))
		}
	}
	if options.Scheduled {
		r.startSchedule(t)
	}
	r.SetLoad(1)
	r.generator.Start()
	return r
}

func clientOptions(url string, o Options) pulsar.ClientOptions {
	options := pulsar.ClientOptions{
		URL:               url,
		ConnectionTimeout: 5 * time.Second,
		OperationTimeout:  30 * time.Second,
		KeepAliveInterval: 5 * time.Second, // a broker that is frozen or cut off is noticed in 10 s
		Logger:            log.DefaultNopLogger(),
		MetricsRegisterer: prometheus.NewRegistry(),
	}
	if o.Scheduled { // the library's defaults: on a full link, pings wait behind messages
		options.ConnectionTimeout, options.KeepAliveInterval = o.ConnectionTimeout, 0
	}
	if o.Log != nil {
		options.Logger = log.NewLoggerWithSlog(o.Log)
	}
	if o.Token != "" {
		options.Authentication = pulsar.NewAuthenticationToken(o.Token)
	}
	if o.TLS != nil { // with TLSValidateHostname, the library would expect the service URL's host on every broker
		options.TLSConfig = o.TLS
		options.ConnectionTimeout, options.KeepAliveInterval = 30*time.Second, 30*time.Second // first handshakes are slow
	}
	return options
}

func (f *flow) Sending(seq int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tallies[0].sent = seq + 1
}

func (f *flow) Sent(seq int64, took time.Duration, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if errors.Is(err, context.Canceled) {
		f.tallies[0].sent--
		return
	}
	for _, y := range f.tallies {
		y.ack(seq, took, err)
	}
	if f.timed != nil {
		f.timed.publish.finish(seq, time.Now())
	}
}

func (f *flow) Received(subscription int, seq int64) {
	f.mu.Lock()
	f.tallies[subscription].receive(seq, time.Now())
	if f.timed != nil {
		f.timed.delivery.finish(seq, time.Now())
	}
	work := f.work
	f.mu.Unlock()
	time.Sleep(work)
}

// AwaitFlow waits until a message has arrived on every topic that has a rate.
func (r *Run) AwaitFlow(t testing.TB) {
	t.Helper()
	limit := time.After(2 * time.Minute)
	for {
		var still []string
		for _, topic := range r.Report().Topics {
			if topic.Received == 0 && topic.Topic.Rate > 0 {
				still = append(still, topic.Topic.Name)
			}
		}
		if len(still) == 0 {
			return
		}
		select {
		case <-limit:
			t.Fatalf("after 2 minutes no message has arrived on %v", still)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// AwaitCalm waits until no topic has stalled for three seconds: brokers that have just started load their first topics
// slowly. Stalls until then are forgotten.
func (r *Run) AwaitCalm(t testing.TB) {
	t.Helper()
	if !r.WarmUp() {
		t.Fatal("topics still stall after a minute")
	}
}

// WarmUp is AwaitCalm for tests that only report pauses. It returns false if topics still stall after a minute.
func (r *Run) WarmUp() bool {
	for range 20 {
		r.TakeStalls()
		time.Sleep(3 * time.Second)
		if r.Report().Sum().Stall < 500*time.Millisecond {
			return true
		}
	}
	return false
}

// TakeStalls returns the longest stall of each bundle's topics since the last call, and forgets them.
func (r *Run) TakeStalls() map[string]time.Duration {
	stalls := map[string]time.Duration{}
	for _, f := range r.flows {
		f.mu.Lock()
		stalls[f.topic.Bundle] = max(stalls[f.topic.Bundle], reportAll(f.tallies).Stall)
		for _, y := range f.tallies {
			y.gap = 0
		}
		f.mu.Unlock()
	}
	return stalls
}

// ForgetDowntime makes Downtime count from now on.
func (r *Run) ForgetDowntime() {
	for _, f := range r.flows {
		f.mu.Lock()
		for _, y := range f.tallies {
			y.downtime = 0
		}
		f.mu.Unlock()
	}
}

// SetLoad makes all topics send at a multiple of the layout's rates from now on; 0 stops them.
func (r *Run) SetLoad(factor float64) {
	for _, f := range r.flows {
		f.setRate(factor*f.topic.Rate, r.options.Size)
	}
}

func (f *flow) setRate(messages float64, size int) {
	if f.timed == nil {
		f.stream.SetRate(loadgen.Rate{Messages: messages, Size: size})
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.timed.setRate(messages, time.Now())
}

// Report is how things stand. What is on its way counts as missing.
func (r *Run) Report() Report {
	report := Report{Duration: time.Since(r.begun)}
	for _, f := range r.flows {
		f.mu.Lock()
		report.Topics = append(report.Topics, reportAll(f.tallies))
		f.mu.Unlock()
	}
	return report
}

// Stop ends the load, waits until everything that was acknowledged has arrived or the drain time is over, and reports.
// It reads the backlogs of the subscriptions that still miss messages, to tell lost messages from undelivered ones.
func (r *Run) Stop(t testing.TB) Report {
	t.Helper()
	r.stopSchedule()
	stopped := time.Now()
	for _, f := range r.flows {
		f.mu.Lock()
		for _, y := range f.tallies {
			y.end = stopped
		}
		f.mu.Unlock()
	}
	ctx, cancel := context.WithTimeout(t.Context(), r.options.Drain)
	defer cancel()
	r.flushSchedule(ctx)
	own := slices.DeleteFunc(slices.Clone(r.flows), func(f *flow) bool { return f.topic.Relayed })
	for i, err := range r.generator.Flush(ctx) {
		if f := own[i]; err != nil {
			f.mu.Lock()
			f.tallies[0].fail(fmt.Errorf("flushing: %w", err))
			f.mu.Unlock()
		}
	}
	for ctx.Err() == nil && !r.complete() {
		time.Sleep(20 * time.Millisecond)
	}
	report := Report{Duration: stopped.Sub(r.begun)}
	missing := make([][][]int64, len(r.flows)) // by topic and subscription
	for i, f := range r.flows {
		f.mu.Lock()
		report.Topics = append(report.Topics, reportAll(f.tallies))
		for _, y := range f.tallies {
			missing[i] = append(missing[i], y.missing())
		}
		f.mu.Unlock()
	}
	r.generator.Close()
	if r.options.Relay != nil {
		r.options.Relay.close()
	}
	r.audit(t.Context(), &report, missing)
	return report
}

func (r *Run) complete() bool {
	for _, f := range r.flows {
		f.mu.Lock()
		missing := reportAll(f.tallies).Missing
		f.mu.Unlock()
		if len(missing) > 0 {
			return false
		}
	}
	return true
}
