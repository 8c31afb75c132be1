package replay

import (
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

// report is what the brokers said about themselves in one sample.
type report struct {
	at       int64   // Unix ms
	seconds  float64 // that it stands for
	readings []reading
	catchUp  bool // it can cover the backlog of a lost broker's clients
}

// reading is a broker's usage of each resource, as a fraction of its limit.
type reading struct {
	broker string
	usage  loadmodel.Vector
	known  [loadmodel.Resources]bool
}

// meter measures utilization and overload on both sides from the brokers' reports, including those outside the
// segments. Frames are read ahead of the simulation, so reports wait in a queue.
type meter struct {
	c                   *Comparison
	recorded, simulated tally
	episodes            episodes
	usages              usages

	queue   []report
	heardAt int64 // Unix ms
	losses  losses
	longest int64 // ms that one report can stand for
	segment int

	certain  float64 // simulated minutes of overload that do not depend on the simulation
	doubtful float64 // recorded minutes that the simulation ends only by an assumption
}

func newMeter(c *Comparison, v *survey) *meter {
	interval, longest := c.To.Sub(c.From)/timelinePoints, v.step
	if len(c.Source.Assumptions) == 0 { // a direct recording skips samples when it is busy, an import only in a gap
		longest = max(longest, time.Minute.Milliseconds())
	}
	c.OverloadByRemedy = map[Remedy]float64{}
	return &meter{c: c, longest: longest, episodes: episodes{open: map[string]*openEpisode{}}, usages: usages{},
		recorded:  tally{Result: &c.Recorded, interval: interval},
		simulated: tally{Result: &c.Simulated, interval: interval}}
}

// hear queues a sample's report.
func (m *meter) hear(s *recording.Sample) {
	if !reporting(s) || s.At > m.c.To.UnixMilli() {
		return
	}
	r := report{at: s.At, readings: make([]reading, len(s.Brokers))}
	if gap := s.At - m.heardAt; gap <= MaxGapMillis {
		r.seconds = float64(min(gap, m.longest)) / 1000
	}
	for i := range s.Brokers {
		b, x := &s.Brokers[i], &r.readings[i]
		x.broker = b.ID
		for k, u := range [loadmodel.Resources]recording.Usage{b.CPU, b.BandwidthIn, b.BandwidthOut} {
			x.usage[k], x.known[k] = math.Round(1e6*fraction(u))/1e6, u.Limit > 0 // exactly 85% is not overload
		}
	}
	m.queue, m.heardAt = append(m.queue, r), s.At
}

// begin measures the reports before a segment, and anchors its brokers on their first one.
func (m *meter) begin(segment int, a *anchors, history frame) {
	m.segment, m.c.Weights = segment, a.weight
	m.measure(a.from-1, nil)
	a.add(a.from-a.step, history)
	for i := 0; len(m.queue) > 0 && i < len(m.queue[0].readings); i++ {
		a.update(m.queue[0].readings[i], a.from)
	}
}

// measure takes the reports up to a Unix ms from the queue. Without anchors, they count as they are on both sides.
func (m *meter) measure(until int64, a *anchors) {
	n := 0
	for ; n < len(m.queue) && m.queue[n].at <= until; n++ {
		if a == nil {
			for _, t := range []*tally{&m.recorded, &m.simulated} {
				p := t.extend(m.segment, time.UnixMilli(m.queue[n].at).UTC())
				p.Imbalance = max(p.Imbalance, t.Timeline[max(len(t.Timeline)-2, 0)].Imbalance, 1)
			}
		}
		m.add(&m.queue[n], a)
	}
	m.queue = slices.Delete(m.queue, 0, n)
}

func (m *meter) add(r *report, a *anchors) {
	recorded := 0.0
	for _, x := range r.readings {
		if u, resource := highest(x.usage, m.c.Weights); u > 0 {
			m.usages.add(r, x.broker, u, resource)
			recorded = max(recorded, u)
		}
	}
	r.catchUp = m.losses.follow(r.at, len(r.readings), recorded > scoreboard.Overloaded)
	if m.c.Weights[loadmodel.CPU] > 0 && slices.ContainsFunc(r.readings, func(x reading) bool {
		return !x.known[loadmodel.CPU] && x.known[loadmodel.BandwidthIn]
	}) {
		m.c.CPUMissingMinutes += r.seconds / 60
	}
	simulated := recorded
	if a != nil && a.model.measured() {
		simulated = a.simulatedPeak(r, recorded)
	}
	var hardest *finding
	unavoidable, unexplained, unknownTopics := false, false, false
	for _, x := range r.readings {
		if u, resource := highest(x.usage, m.c.Weights); u > scoreboard.Overloaded {
			f := a.diagnose(x, r)
			m.episodes.add(r, x.broker, u, resource, f)
			if hardest == nil || slices.Index(remedies, f.remedy) > slices.Index(remedies, hardest.remedy) {
				hardest = f
			}
			simulated, unavoidable = max(simulated, min(f.least, u)), unavoidable || f.least > 0
			unexplained, unknownTopics = unexplained || f.unexplained > 0, unknownTopics || f.topicsUnknown
		}
	}
	if minutes := r.seconds / 60; hardest != nil && minutes > 0 {
		m.c.OverloadByRemedy[hardest.remedy] += minutes
		switch {
		case unavoidable:
			m.certain += minutes
		case unexplained:
			m.c.UnexplainedMinutes += minutes
		case unknownTopics:
			m.c.UnknownTopicsMinutes += minutes
		}
		if (unexplained || unknownTopics) && simulated <= scoreboard.Overloaded {
			m.doubtful += minutes
		}
		if !unavoidable && simulated > scoreboard.Overloaded && a.marginal(r) {
			m.c.MarginalMinutes += minutes
		}
	}
	m.recorded.addReport(r, recorded)
	m.simulated.addReport(r, simulated)
}

func (m *meter) finish() {
	c := m.c
	c.ReportedOverloadMinutes, c.ReportedPeak = c.Recorded.OverloadMinutes, c.Recorded.PeakUtilization
	c.Episodes, c.EpisodeCount = m.episodes.finish()
	c.BusiestBrokers = m.usages.busiest()
	c.Expected = expect(c, m.certain, m.doubtful)
}
