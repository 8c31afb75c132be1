package status

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// attributedBrokers is the most brokers that Attribute asks about.
const attributedBrokers = 5

// Attribute finds the culprits for a command, whose snapshot has none. It calls read for the brokers in the worst
// trouble, concurrently. reported means that the broker's own statistics show that trouble. read may return nil.
func (l *Load) Attribute(read func(broker string, m culprit.TrafficMeasure, reported bool) *culprit.Attribution) {
	var troubled []int
	for _, d := range l.Delays() {
		troubled = append(troubled, l.snap.BrokerIndex(d.Broker))
	}
	for _, i := range l.overloaded {
		if !slices.Contains(troubled, i) {
			troubled = append(troubled, i)
		}
	}
	snap := *l.snap
	troubled = troubled[:min(len(troubled), attributedBrokers)]
	found := make([]*culprit.Attribution, len(troubled))
	lag := 2 * time.Duration(loadmodel.Interval(snap.Settings)) * time.Millisecond
	var reads sync.WaitGroup
	for k, i := range troubled {
		b := &snap.Brokers[i]
		m := culprit.MeasureOf("", l.model.Observed(i).Resource)
		reported := l.Brokers[i].Source == string(loadmodel.FromReport)
		if b.Delay.Confirmed() {
			m = culprit.MeasureOf(cmp.Or(delay.CauseOf(l.snap, i), loadstate.CauseUnknown), 0)
			reported = time.Duration(b.Delay.Wait)*time.Millisecond >= lag
		}
		reads.Go(func() { found[k] = read(b.ID, m, reported) })
	}
	reads.Wait()
	all := map[string]*culprit.Attribution{}
	maps.Copy(all, culprit.Attached(l.snap))
	for k, i := range troubled {
		all[snap.Brokers[i].ID] = found[k]
	}
	culprit.Attach(&snap, all)
	l.snap = &snap
}

// Culprit returns that of the verdict: of the broker whose clients wait longest, or else of the most overloaded one.
func (l *Load) Culprit() *culprit.Finding {
	if i := delay.Worst(l.snap); i >= 0 {
		return l.culprit(i)
	}
	if l.Overloaded() {
		return l.culprit(l.overloaded[0])
	}
	return nil
}

// CulpritOf returns that of a broker, by ID, or nil unless it is in trouble or just was.
func (l *Load) CulpritOf(broker string) *culprit.Finding {
	i := l.snap.BrokerIndex(broker)
	if i < 0 {
		return nil
	}
	return l.culprit(i)
}

// finding returns whose traffic a broker in trouble carries, or nil. Traffic does not explain full memory, and what a
// broker delivers after a fault is the fault's doing.
func (l *Load) finding(broker int) *culprit.Finding {
	b := &l.snap.Brokers[broker]
	a := culprit.Attached(l.snap)[b.ID]
	if a == nil || !b.Delay.Confirmed() && memoryWeights[l.model.Observed(broker).Resource] != "" {
		return nil
	}
	state := delay.HistoryOf(l.snap, broker).Episode.State
	if culprit.Conclusive(a) && (state == loadstate.EpisodeRecovering || !l.Outage().IsZero()) {
		return nil
	}
	return culprit.FindingOf(a)
}

// culprit is finding, with advice if no move can help.
func (l *Load) culprit(broker int) *culprit.Finding {
	f := l.finding(broker)
	if f.Culprit() == nil || !l.lacksCapacity(broker) {
		return f
	}
	capacity := l.capacity(broker, f)
	moves, _ := l.relief(l.Brokers[broker].Name)
	switch code := l.remedy(broker).Code; {
	case f.Indivisible(capacity) && !l.hasLargerPeer(broker, f) && moves == 0,
		code == clusterFull.ID, code == poolFull.ID:
		f.Advice = f.Advise(capacity)
	}
	return f
}

// lacksCapacity reports whether less traffic would end a broker's trouble. That is not so for slow storage, a fault
// of the broker, or a backlog that it is working off.
func (l *Load) lacksCapacity(broker int) bool {
	if !l.snap.Brokers[broker].Delay.Confirmed() {
		return l.Brokers[broker].Overloaded && l.Outage().IsZero()
	}
	relief := delay.ReliefOf(l.snap, broker)
	return delay.CauseOf(l.snap, broker).OfBroker() && relief != loadstate.ReliefFailing &&
		relief != loadstate.ReliefCatchUp &&
		relief != loadstate.ReliefMeasuring
}

// capacity compares the traffic that a broker serves with what fits. A delayed broker is at its real limit.
func (l *Load) capacity(broker int, f *culprit.Finding) (c culprit.Capacity) {
	m, usage := l.model, min(l.Brokers[broker].Usage, 1)
	if l.snap.Brokers[broker].Delay.Confirmed() {
		usage = 1
	}
	c.Fits = min(m.Threshold, 1) / max(usage, min(m.Threshold, 1))
	for k := range l.Brokers {
		if l.isPeer(broker, k) {
			c.Spare += max(0, m.Threshold-l.Brokers[k].Usage) / usage * l.relativeSize(broker, k, f)
		}
	}
	return c
}

// isPeer reports whether another broker can take load from one.
func (l *Load) isPeer(broker, other int) bool {
	return other != broker && l.model.Pool(other) == l.model.Pool(broker) && l.Brokers[other].serving() &&
		!l.snap.Brokers[other].Delay.Confirmed()
}

// relativeSize returns how many times as much of the culprit's traffic another broker can serve.
func (l *Load) relativeSize(broker, other int, f *culprit.Finding) float64 {
	c := f.Culprit()
	t := loadmodel.Traffic{BytesIn: c.BytesIn, BytesOut: c.BytesOut,
		Messages: c.MessagesIn * (1 + c.BytesOut/max(c.BytesIn, 1))}
	cost := func(i int) float64 {
		return l.model.UtilizationAt(i, t) - l.model.UtilizationAt(i, loadmodel.Traffic{})
	}
	if cost(broker) <= 0 || cost(other) <= 0 {
		return 1
	}
	return cost(broker) / cost(other)
}

// hasLargerPeer reports whether one of the culprit's partitions would fit on another broker, if that were empty.
func (l *Load) hasLargerPeer(broker int, f *culprit.Finding) bool {
	const larger = 1.25 // a smaller difference can be an error of the estimates
	fits := l.capacity(broker, f).Fits
	for k := range l.Brokers {
		if size := l.relativeSize(broker, k, f); l.isPeer(broker, k) && size >= larger &&
			!f.Indivisible(culprit.Capacity{Fits: fits * size}) {
			return true
		}
	}
	return false
}

// indivisibleTopic returns why no move is planned, if a single partition overloads a broker and would overload any
// other. Neither a split nor another broker of the same size can help then.
func (l *Load) indivisibleTopic(broker int) plan.Reason {
	f := l.finding(broker)
	if f.Culprit() == nil || !l.lacksCapacity(broker) || !f.Indivisible(l.capacity(broker, f)) ||
		l.hasLargerPeer(broker, f) {
		return plan.Reason{}
	}
	id, why := l.Brokers[broker].Name, "one topic or partition would overload any broker"
	if segment := f.Culprit().Segment; segment != "" {
		why = segment + " would overload any broker"
	}
	for _, a := range l.cycle.Plan.Advice {
		if a.Broker == id && a.Why.Code == engine.SplitDidNotHelp.ID {
			why = a.Why.Readable()
		}
	}
	return noMove.Because(plan.S("broker", id), plan.S("why", why))
}

// remedy is possibleRemedy, but does not call for brokers or splits that cannot help.
func (l *Load) remedy(broker int) plan.Reason {
	why := l.possibleRemedy(broker)
	if slices.Contains([]string{noMove.ID, clusterFull.ID, poolFull.ID}, why.Code) && !l.hasOtherLoad(broker) {
		if better := l.indivisibleTopic(broker); !better.IsZero() {
			return better
		}
	}
	return why
}

// hasOtherLoad reports whether a broker would be in trouble without its culprit too.
func (l *Load) hasOtherLoad(broker int) bool {
	f := l.finding(broker)
	c := f.Culprit()
	return c != nil && f.During-c.During > l.capacity(broker, f).Fits*f.During
}

// blaming puts a finding into the statement about its broker: the answer first, and the rest with the evidence.
func (s statement) blaming(f *culprit.Finding) statement {
	s.next = strings.TrimSpace(blame(f) + " " + s.next)
	s.why = append(s.why, f.Details()...)
	return s
}

// blame is the headline of a finding. That nothing grew blames nobody, and is left to the incident.
func blame(f *culprit.Finding) string {
	if f != nil && f.Pattern == culprit.PatternSteady && f.Culprit() == nil {
		return ""
	}
	return f.Headline()
}
