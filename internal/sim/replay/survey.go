package replay

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/reporter"
	"github.com/ballast-lb/ballast/internal/sim/recording"
)

// MaxGapMillis is the longest interruption that a simulation bridges. After a longer one it restarts from the recorded
// placement.
const MaxGapMillis = 5 * 60_000

// segment is an uninterrupted part of a recording.
type segment struct {
	file     *recording.File // the first one
	from, to int64           // Unix ms
	settings *settings.Settings
	policies recording.Policies
	model    calibration
	phases   phases
	polled   bool   // its brokers do not publish their load
	moves    []move // by choice: those off a broker that was leaving are not included
	splits   int
}

func (s *segment) length() time.Duration { return time.Duration(s.to-s.from) * time.Millisecond }

// survey is what a first pass over a recording finds.
type survey struct {
	segments         []*segment
	brokers, bundles int     // the most at one time
	from, to         int64   // Unix ms of the first and last sample with load data, even outside the segments
	step             int64   // the least ms between two of those
	measuredBytes    float64 // traffic of measured bundles
	totalBytes       float64 // traffic by the brokers' totals
	gaps             []recording.Gap

	owners       Demands
	calibratedAt int64 // Unix ms
}

// usable reports whether a sample shows any load. The first samples of a process may not.
func usable(s *recording.Sample) bool { return len(s.Bundles) > 0 && reporting(s) }

func reporting(s *recording.Sample) bool {
	return slices.ContainsFunc(s.Brokers, func(b recording.Broker) bool { return b.Reporting })
}

func takeSurvey(ctx context.Context, rec *recording.Recording, until int64, progress func(float64)) (*survey, error) {
	v, samples := &survey{}, rec.Samples()
	defer samples.Close()
	for samples.Next() && ctx.Err() == nil {
		s := samples.Sample()
		if s.At > until || !reporting(s) {
			continue
		}
		if v.to != 0 {
			v.step = min(s.At-v.to, cmp.Or(v.step, MaxGapMillis))
		}
		if v.from, v.to = cmp.Or(v.from, s.At), s.At; usable(s) {
			part, err := v.segmentFor(samples.File(), s.At)
			if err != nil {
				return nil, err
			}
			v.add(part, s)
			progress(samples.Progress())
		}
	}
	if err := errors.Join(samples.Err(), ctx.Err()); err != nil {
		return nil, err
	}
	if v.gaps, v.owners = samples.Gaps(), (Demands{}); len(v.segments) > 0 {
		v.segments[len(v.segments)-1].model.finish()
	}
	v.segments = slices.DeleteFunc(v.segments, func(s *segment) bool { return s.length() == 0 })
	if len(v.segments) == 0 {
		return nil, withGaps(errors.New("the recording has fewer than two samples with bundles and load data; "+
			"record a cluster with traffic for a few minutes, or import a longer period"), v.gaps)
	}
	return v, nil
}

func (v *survey) segmentFor(file *recording.File, at int64) (*segment, error) {
	if n := len(v.segments); n > 0 {
		last := v.segments[n-1]
		renamed := file.Anonymized && file.Process != last.file.Process // each process numbers names itself
		if at-last.to <= MaxGapMillis && !renamed {
			return last, nil
		}
		last.model.finish()
	}
	l, err := settings.Resolve(file.PulsarVersion, file.Layers()...)
	if err != nil {
		return nil, err
	}
	polled := file.LoadManager != "" && !reporter.PublishesItself(file.LoadManager)
	part := &segment{file: file, from: at, to: at, settings: l.Settings, model: newCalibration(l.Settings),
		polled: polled, phases: newPhases(l.Settings, polled)}
	v.segments, v.owners, v.calibratedAt = append(v.segments, part), Demands{settings: l.Settings}, 0
	return part, nil
}

func (v *survey) add(part *segment, s *recording.Sample) {
	v.brokers, v.bundles = max(v.brokers, len(s.Brokers)), max(v.bundles, len(s.Bundles))
	part.to, part.policies = s.At, s.Policies

	part.moves = append(part.moves, v.owners.track(s)...)
	part.splits = len(v.owners.splits)
	s = &recording.Sample{At: s.At, Brokers: v.owners.brokers, Bundles: s.Bundles}
	part.phases.add(s.Brokers, part.length())
	recent := len(part.moves)
	for recent > 0 && s.At-part.moves[recent-1].at <= v.owners.handover() {
		recent--
	}
	kept := slices.DeleteFunc(part.moves[recent:], func(m move) bool { return v.owners.goneAt[m.from] == s.At })
	part.moves = part.moves[:recent+len(kept)]

	const minute = 60_000 // load data changes about this often; short recordings use every sample
	if s.At-v.calibratedAt >= minute || s.At-part.from < 10*minute {
		seconds := float64(min(s.At-max(v.calibratedAt, part.from-1), minute)) / 1000
		v.calibratedAt = s.At
		v.addCoverage(s, seconds)
		if s.At-v.owners.lossAt <= loadmodel.SettlingTime(part.settings) {
			seconds /= 100 // in a failover, traffic and usage are measured over different bundles
		}
		part.model.add(s, seconds)
	}
}

func (v *survey) addCoverage(s *recording.Sample, seconds float64) {
	measured, total := 0.0, 0.0
	for i := range s.Bundles {
		if b := &s.Bundles[i]; b.Measured && v.owners.active(i, s.At) {
			measured += b.Traffic.Bytes()
		}
	}
	for i := range s.Brokers {
		total += s.Brokers[i].Traffic.Bytes()
	}
	v.measuredBytes, v.totalBytes = v.measuredBytes+measured*seconds, v.totalBytes+max(total, measured)*seconds
}
