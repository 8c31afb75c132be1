// Package promimport turns the broker metrics in a Prometheus-compatible server into a recording. It reads the period
// page by page, so its memory does not grow with the period.
package promimport

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/util/units"
)

const (
	maxPeriod  = 90 * 24 * time.Hour
	maxStep    = replay.MaxGapMillis * time.Millisecond
	maxBundles = 1 << 16 // per namespace
	maxEarly   = 1000    // samples

	pulsar5Bundles = 32 // of a new namespace

	// A page has about pageValues values per metric, within these numbers of points.
	pageValues                   = 2_000_000
	minPagePoints, maxPagePoints = countEvery, 12 * countEvery
)

// Options say what to import. Errors name them by their flags.
type Options struct {
	Selector Selector
	Last     time.Duration // the length of the period
	Until    time.Time     // its end
	Step     time.Duration // 0 = half the scrape interval; for a period above 6h, all of it and at least 1m

	Cluster    Cluster
	Capacities map[string]load.Capacity // override limits, by broker id or "*"
	Capacity   load.Capacity            // overrides the limits of all brokers, except where they have their own entry
	Bundles    int                      // of a namespace whose boundaries are unknown
	// DefaultBundles says that the user did not choose Bundles, so Pulsar 5's own default replaces it on that version.
	DefaultBundles bool
	StatsPeriod    time.Duration // the brokers' statsUpdateFrequencyInSecs, unless Cluster has it

	// Announce takes a sentence on the size of a large import, as soon as that is known. It may be nil.
	Announce func(string)

	largeValues int // replaces the constant in tests
}

// Cluster is what the metrics do not say. The zero value means that nothing is known.
type Cluster struct {
	Name   string
	Sample recording.Sample // has the brokers' limits, the policies and bundle boundaries
	// Bundles lists the bundles of a namespace, and none if it does not exist; nil = Sample is all there is.
	Bundles     func(ctx context.Context, namespace string) ([]string, error)
	StatsPeriod time.Duration // its statsUpdateFrequencyInSecs
	Problem     string        // why a cluster that was named is not used; without names
}

// Check validates the period and the step.
func (o *Options) Check() error {
	switch {
	case o.Last < 10*time.Second || o.Last > maxPeriod:
		return fmt.Errorf("--last is %s: it must be from 10s to %s", period(o.Last), period(maxPeriod))
	case o.Step != 0 && (o.Step%time.Second != 0 || o.Step < 0 || o.Step > min(maxStep, o.Last/2)):
		return fmt.Errorf("--step is %s: it must be whole seconds, at most %s and half of --last", o.Step,
			units.Duration(maxStep))
	case o.Bundles < 1 || o.Bundles > maxBundles:
		return fmt.Errorf("--bundles is %d: it must be from 1 to %d", o.Bundles, maxBundles)
	}
	return nil
}

// Import is a period of one cluster that is ready to be read.
type Import struct {
	server  *Server
	o       Options
	source  *source
	grid    grid
	sampler *sampler
	large   bool                // see planFor
	early   []*recording.Sample // not written yet, because none has had bundles
}

// Result describes what was written.
type Result struct {
	Samples  int
	From, To time.Time
	Brokers  int
	Notes    recording.Notes
}

// Prepare finds the cluster's series. It fails if the server has none, or those of several clusters.
func Prepare(ctx context.Context, server *Server, o Options) (*Import, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	s, err := discover(ctx, server, &o, o.Until.Add(-o.Last).UnixMilli(), o.Until.UnixMilli())
	if err != nil {
		return nil, err
	}
	// A change is dated to within half a scrape interval plus half a step.
	step := cmp.Or(o.Step, (s.scrape / 2).Round(time.Second))
	if o.Step == 0 && o.Last > 6*time.Hour {
		step = max(s.scrape, time.Minute) // brokers measure once a minute
	}
	g := grid{step: step.Milliseconds()}
	g.start = roundUp(s.from, g.step)
	g.n = int((s.to - g.start + g.step) / g.step)
	if g.n < 2 {
		return nil, server.fail("has fewer than two samples at a step of %s in the %s until %s: raise --last, or lower "+
			"--step", units.Duration(step), period(o.Last), timestamp(o.Until.UnixMilli()))
	}
	if o.DefaultBundles && advise.Defaults5.In(s.version) {
		o.Bundles = pulsar5Bundles
	}
	im := &Import{server: server, o: o, source: s, grid: g}
	if o.Cluster.Name != "" && !im.describes(o.Cluster) {
		im.o.Cluster = Cluster{Problem: "it is not the one in the series; check its address and --selector"}
	}
	im.o.StatsPeriod = cmp.Or(im.o.Cluster.StatsPeriod, o.StatsPeriod)
	im.sampler = newSampler(&im.o, s.scrape, step)
	im.sampler.brokers.finalCPU = s.cpuSizes
	return im, nil
}

// describes reports whether the series are a cluster's. A scrape job can overwrite their cluster label.
func (im *Import) describes(c Cluster) bool {
	for _, id := range im.source.brokers {
		if _, ok := c.find(id); ok {
			return true
		}
	}
	return c.Name == im.source.cluster
}

// UsesCluster reports whether Options.Cluster is the cluster of the series.
func (im *Import) UsesCluster() bool { return im.o.Cluster.Name != "" }

// Start describes the cluster as far as the series do.
func (im *Import) Start() recording.Start {
	return recording.Start{Cluster: cmp.Or(im.source.cluster, "unknown"), LoadManager: im.source.loadManager,
		PulsarVersion: im.source.version}
}

// Run writes the recording. o.Start describes the cluster. After a failure or an interruption, the samples that Result
// counts are a readable recording. progress takes the fraction that is done.
func (im *Import) Run(ctx context.Context, o recording.Options, progress func(float64)) (Result, error) {
	const unfinished = "The import did not finish, so the end of the period is missing."
	o.Start.Notes.Warnings = []string{unfinished} // remains if the process is killed
	o.Fast = true
	w, err := recording.NewWriter(o)
	if err != nil {
		return Result{}, err
	}
	pages := make(chan *page)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		defer close(pages)
		return im.fetch(ctx, pages)
	})
	group.Go(func() error {
		for p := range pages {
			if err := im.write(ctx, p, w); err != nil {
				return err
			}
			progress(float64(p.at(p.n)-im.grid.start) / float64(im.grid.at(im.grid.n)-im.grid.start))
		}
		return nil
	})
	err = group.Wait()
	c := &im.sampler.coverage
	if c.samples == 0 {
		return Result{}, cmp.Or(err, error(im.server.fail("has brokers' metrics, but neither %s nor %s by topic, each "+
			"with its throughput and outbound metrics: set exposeBundlesMetricsInPrometheus or "+
			"exposeTopicLevelMetricsInPrometheus on the brokers, and check that --selector and relabeling keep them; "+
			"if they are new, let them collect for ten minutes",
			bundleMetrics.rates[0], topicMetrics.rates[0])))
	}
	notes := im.notes()
	if err != nil {
		notes.Warnings = append(notes.Warnings, unfinished)
	}
	w.Annotate(notes)
	if closeErr := w.Close(); closeErr != nil {
		return Result{}, fmt.Errorf("write the recording: %w", closeErr)
	}
	return Result{Samples: c.samples, From: time.UnixMilli(c.first).UTC(), To: time.UnixMilli(c.last).UTC(),
		Brokers: len(im.sampler.brokers.list), Notes: notes}, err
}

// fetch starts with a short page, because the number of series is unknown.
func (im *Import) fetch(ctx context.Context, pages chan<- *page) error {
	for from, points := 0, minPagePoints; from < im.grid.n; {
		p, err := im.source.fetch(ctx, im.server, im.grid.slice(from, from+points))
		if err != nil {
			return err
		}
		im.planFor(p)
		from += points
		if rows := len(p.bundles) + len(p.topics); rows > 0 {
			points = max(min(pageValues/rows, maxPagePoints, 4*points)/countEvery*countEvery, minPagePoints)
		}
		select {
		case pages <- p:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (im *Import) write(ctx context.Context, p *page, w *recording.Writer) error {
	if err := im.sampler.load(ctx, p); err != nil {
		return err
	}
	const flushBundles = 20_000 // each flush sets up a compressor
	queued, first := 0, p.start == im.grid.start
	for i := range p.n {
		if s := im.sampler.sample(i); s != nil {
			im.early = append(im.early, s)
		}
		if im.sampler.coverage.samples == 0 { // an import that fails for lack of traffic leaves no recording
			im.early = im.early[max(0, len(im.early)-maxEarly):]
			continue
		}
		for _, s := range im.early {
			w.WriteSample(s)
			queued += len(s.Bundles)
		}
		im.early = nil
		if queued >= flushBundles || i == p.n-1 {
			if err := w.Flush(); err != nil {
				return fmt.Errorf("write the recording: %w", err)
			}
			queued = 0
		}
	}
	topics := &im.sampler.largest
	if err := w.WriteLargestTopics(topics.changes, first); err != nil {
		return fmt.Errorf("write the recording: %w", err)
	}
	topics.changes = topics.changes[:0]
	return nil
}
