package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/loadgen"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

// recordedBundle is a bundle over the whole recording. Its Traffic is a sum and its Topics a maximum.
type recordedBundle struct {
	simulate.Demand
	first, streams int // its part of Workload.streams
}

// moment is the traffic up to a time since the start of a recording.
type moment struct {
	until   time.Duration
	demands []simulate.Demand
}

// moments reads all samples and closes the reader. An interruption is shortened to a minute.
func moments(samples *recording.Reader) iter.Seq2[moment, error] {
	return func(yield func(moment, error) bool) {
		defer samples.Close()
		var demands replay.Demands
		var m moment
		for last := int64(0); samples.Next(); {
			if len(samples.Sample().Bundles) == 0 { // a gap in an import
				continue
			}
			first, step := last == 0, samples.Sample().At-last
			if last = samples.Sample().At; first {
				continue
			}
			var err error
			if step > replay.MaxGapMillis {
				step = time.Minute.Milliseconds()
			}
			m.until += time.Duration(step) * time.Millisecond
			if m.demands, err = demands.Of(samples.Sample()); !yield(m, err) {
				return
			}
		}
		if err := samples.Err(); err != nil {
			yield(m, err)
		}
	}
}

func (w *Workload) readRecording(ctx context.Context, path string) error {
	rec, err := recording.Open(path)
	if err != nil {
		return err
	}
	samples, byName := rec.Samples(), map[string]*recordedBundle{}
	var bundles []*recordedBundle // in the order of appearance
	for m, err := range moments(samples) {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		for _, d := range m.demands {
			if b := byName[d.Name]; b != nil {
				b.Traffic, b.Topics = b.Traffic.Plus(d.Traffic), max(b.Topics, d.Topics)
			} else {
				byName[d.Name] = &recordedBundle{Demand: d}
				bundles = append(bundles, byName[d.Name])
			}
		}
	}
	for _, gap := range samples.Gaps() {
		w.Warnings = append(w.Warnings, "Gap in "+gap.String()+".")
	}
	w.source = func(yield func(phase, error) bool) {
		rates := make([]loadgen.Rate, len(w.streams))
		for m, err := range moments(rec.Samples()) {
			clear(rates)
			for _, d := range m.demands {
				byName[d.Name].setRates(rates, d.Traffic)
			}
			if !yield(phase{m.until, rates}, err) {
				return
			}
		}
	}
	return w.addBundles(bundles)
}

func (b *recordedBundle) setRates(rates []loadgen.Rate, t simulate.Traffic) {
	if b == nil || t.MsgIn == 0 {
		return
	}
	size := int(min(max(math.Round(t.BytesIn/t.MsgIn), loadgen.MinSize), maxSize))
	for i := range b.streams {
		rates[b.first+i] = loadgen.Rate{Messages: t.MsgIn / float64(b.streams), Size: size}
	}
}

// addBundles recreates the bundles that had producers. The children of a recorded split get topics of their own but no
// boundary: splitting is up to the balancer under test.
func (w *Workload) addBundles(bundles []*recordedBundle) error {
	namespaces, ranges := map[string]*Namespace{}, map[string][]event.Range{}
	for i, b := range bundles {
		if b.Traffic.MsgIn == 0 {
			continue
		}
		ns := namespaces[b.Namespace]
		if ns == nil {
			ns = w.addNamespace(fmt.Sprint("recorded-", len(namespaces)+1), 1)
			ns.boundaries, namespaces[b.Namespace] = []string{"0x00000000", "0xffffffff"}, ns
		}
		if !slices.ContainsFunc(ranges[b.Namespace], func(r event.Range) bool { return r.Contains(b.Range.Lower) }) {
			ranges[b.Namespace] = append(ranges[b.Namespace], b.Range)
			ns.addBoundaries(b.Range)
		}
		b.first, b.streams = len(w.streams), min(b.Topics, w.options.TopicsPerBundle)
		names, err := loadgen.TopicsIn(ns.topic(fmt.Sprintf("b%d-", i)), b.Range, b.streams)
		if err != nil {
			return err
		}
		fanOut := int(min(math.Round(b.Traffic.MsgOut/b.Traffic.MsgIn), maxSubscriptions))
		for _, name := range names {
			if err := w.addStream(ns, &loadgen.Stream{Topic: name, Subscriptions: fanOut}); err != nil {
				return fmt.Errorf("%w: lower --topics-per-bundle", err)
			}
		}
	}
	if w.Topics == 0 {
		return errors.New("the recording has no published messages to play")
	}
	return nil
}

func (ns *Namespace) addBoundaries(r event.Range) {
	ns.boundaries = append(ns.boundaries, fmt.Sprintf("0x%08x", r.Lower), fmt.Sprintf("0x%08x", r.Upper))
	slices.Sort(ns.boundaries)
	ns.boundaries = slices.Compact(ns.boundaries)
	ns.Bundles = len(ns.boundaries) - 1
}
