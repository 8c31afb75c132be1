package replay

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const (
	maxEpisodes     = 10
	maxContributors = 3
	episodePause    = 10 * 60_000 // ms without overload that end a broker's episode
)

// Episode is a time in which one broker reported overload. Utilizations are fractions of that broker.
type Episode struct {
	From            time.Time `json:"from"`
	To              time.Time `json:"to"`
	Broker          string    `json:"broker"`
	Resource        string    `json:"resource"` // at the peak: cpu, bandwidthIn or bandwidthOut
	PeakUtilization float64   `json:"peakUtilization"`
	OverloadMinutes float64   `json:"overloadMinutes"` // excludes pauses
	Remedy          Remedy    `json:"remedy"`          // for most of that time

	// Bundle is the one to split, or that of the topic that needs more partitions.
	Bundle string `json:"bundle,omitempty"`
	// Topic is the largest in Bundle, if its name is known.
	Topic string `json:"topic,omitempty"`
	// TopicsUnknown means that Bundle's traffic may come from one topic, which a split would not divide.
	TopicsUnknown bool `json:"topicsUnknown,omitempty"`
	BrokersToAdd  int  `json:"brokersToAdd,omitempty"` // at least, of the mean size
	// OtherBrokers were overloaded at the same time, if the remedy is Brokers. They have no episodes of their own.
	OtherBrokers []string `json:"otherBrokers,omitempty"`
	// Unexplained is the utilization that traffic does not account for, if that is much.
	Unexplained float64 `json:"unexplainedUtilization,omitempty"`

	// Contributors grew the most since Baseline. Without a baseline, they are the largest.
	Contributors []Contributor `json:"contributors,omitempty"`
	Baseline     time.Time     `json:"baseline,omitzero"`
}

// Contributor is the traffic of a namespace, or of one of its topics, on an overloaded broker.
type Contributor struct {
	Namespace   string  `json:"namespace"`
	Topic       string  `json:"topic,omitempty"`
	Utilization float64 `json:"utilization"`
	Growth      float64 `json:"growth,omitempty"`  // the part of Utilization that is new since the baseline
	MovedIn     bool    `json:"movedIn,omitempty"` // most of that came from other brokers
}

var resourceNames = [loadmodel.Resources]string{"cpu", "bandwidthIn", "bandwidthOut"}

// episodes collects the longest episodes in constant memory.
type episodes struct {
	open    map[string]*openEpisode // by broker
	longest []Episode
	count   int
}

type openEpisode struct {
	Episode
	remedies map[Remedy]*remedyTime
}

// remedyTime is how long a remedy applied, with its finding at the highest utilization.
type remedyTime struct {
	seconds, peak float64
	finding       *finding
}

func (e *episodes) add(r *report, broker string, utilization float64, resource int, f *finding) {
	at := time.UnixMilli(r.at).UTC()
	if x := e.open[broker]; x != nil && r.at-x.To.UnixMilli() > episodePause {
		e.close(broker)
	}
	if e.open[broker] == nil {
		e.open[broker] = &openEpisode{Episode{From: at, Broker: broker}, map[Remedy]*remedyTime{}}
	}
	x := e.open[broker]
	x.To, x.OverloadMinutes = at.Add(time.Duration(r.seconds*float64(time.Second))), x.OverloadMinutes+r.seconds/60
	if utilization > x.PeakUtilization {
		x.PeakUtilization, x.Resource = utilization, resourceNames[resource]
	}
	t := cmp.Or(x.remedies[f.remedy], &remedyTime{})
	x.remedies[f.remedy], t.seconds = t, t.seconds+r.seconds
	// An hour into the episode, no finding knows the time before it.
	if t.finding == nil || utilization > t.peak && (f.earlier != nil || t.finding.earlier == nil) {
		t.peak, t.finding = utilization, f
	}
	e.closeBefore(r.at - episodePause)
}

// closeBefore closes the episodes that ended before a Unix ms. Their order decides which ones are merged.
func (e *episodes) closeBefore(end int64) {
	var ended []string
	for id, x := range e.open {
		if x.To.UnixMilli() < end {
			ended = append(ended, id)
		}
	}
	slices.Sort(ended)
	for _, id := range ended {
		e.close(id)
	}
}

func (e *episodes) close(broker string) {
	x := e.open[broker]
	if delete(e.open, broker); x.OverloadMinutes == 0 {
		return
	}
	e.count++
	closed := x.explained()
	// A lack of brokers overloads them all, which would fill the list with one event.
	e.longest = slices.DeleteFunc(e.longest, func(other Episode) bool {
		same := closed.Remedy == Brokers && other.Remedy == Brokers && closed.From.Before(other.To) &&
			other.From.Before(closed.To)
		if same {
			closed, e.count = merged(closed, other), e.count-1
		}
		return same
	})
	rank, _ := slices.BinarySearchFunc(e.longest, closed, worstFirst)
	e.longest = slices.Insert(e.longest, rank, closed)
	e.longest = e.longest[:min(len(e.longest), maxEpisodes)]
}

func worstFirst(a, b Episode) int {
	return cmp.Or(cmp.Compare(b.OverloadMinutes, a.OverloadMinutes), cmp.Compare(b.PeakUtilization, a.PeakUtilization),
		a.From.Compare(b.From), cmp.Compare(a.Broker, b.Broker))
}

// merged returns the worse of two episodes, with the brokers of both.
func merged(a, b Episode) Episode {
	if worstFirst(a, b) > 0 {
		a, b = b, a
	}
	others := slices.Concat(a.OtherBrokers, b.OtherBrokers, []string{b.Broker})
	slices.Sort(others)
	a.OtherBrokers = slices.DeleteFunc(slices.Compact(others), func(id string) bool { return id == a.Broker })
	a.BrokersToAdd = max(a.BrokersToAdd, b.BrokersToAdd)
	return a
}

func (e *episodes) finish() (longest []Episode, count int) {
	e.closeBefore(math.MaxInt64)
	return e.longest, e.count
}

func (x *openEpisode) explained() Episode {
	var most *remedyTime
	for _, remedy := range remedies {
		if t := x.remedies[remedy]; t != nil && (most == nil || t.seconds >= most.seconds) {
			most = t
		}
	}
	e, f := x.Episode, most.finding
	e.Remedy, e.Bundle, e.TopicsUnknown, e.BrokersToAdd = f.remedy, f.subject.Name, f.topicsUnknown, f.brokersToAdd
	e.Unexplained, e.Contributors = f.excess, f.contributors()
	for i := range e.Contributors { // the demand on a saturated broker is an extrapolation
		c := &e.Contributors[i]
		excess := max(0, c.Utilization-e.PeakUtilization)
		c.Utilization, c.Growth = c.Utilization-excess, max(0, c.Growth-excess)
	}
	if t := f.subject.Largest; t != nil {
		e.Topic = t.Name
	}
	if f.earlier != nil {
		e.Baseline = time.UnixMilli(f.earlier.at).UTC()
	}
	return e
}

// contributors adds up the broker's bundles by namespace. A topic that makes up most of a namespace's part replaces it.
func (f *finding) contributors() (top []Contributor) {
	type part struct {
		all, topic Contributor // without a baseline, everything counts as growth
		arrived    float64
	}
	parts := map[string]*part{}
	for i := range f.own {
		d := &f.own[i]
		p := cmp.Or(parts[d.Namespace], &part{all: Contributor{Namespace: d.Namespace}})
		now, before, topicBefore, arrived := f.share(d.Traffic), 0.0, 0.0, 0.0
		if old := f.earlier.covering(d); old != nil {
			before = f.share(old.Traffic) * width(d.Range) / width(old.Range)
			if topicBefore = before * largestShare(old); old.Owner != d.Owner {
				before, topicBefore, arrived = 0, 0, min(before, now)
			}
		}
		parts[d.Namespace], p.arrived = p, p.arrived+arrived
		p.all.Utilization, p.all.Growth = p.all.Utilization+now, p.all.Growth+now-before
		if t := d.Largest; t != nil && now*t.Share-topicBefore > p.topic.Growth {
			p.topic = Contributor{Namespace: d.Namespace, Topic: t.Name, Utilization: now * t.Share,
				Growth: now*t.Share - topicBefore}
		}
	}
	for _, namespace := range slices.Sorted(maps.Keys(parts)) {
		p := parts[namespace]
		x := p.all
		if 3*p.topic.Growth > 2*x.Growth && x.Growth > 0 {
			x = p.topic
		}
		x.MovedIn = 2*p.arrived > p.all.Growth
		top = append(top, x)
	}
	slices.SortStableFunc(top, func(a, b Contributor) int { return cmp.Compare(b.Growth, a.Growth) })
	n := 0
	for n < min(len(top), maxContributors) && top[n].Growth >= max(top[0].Growth/10, 0.005) {
		n++
	}
	for i := 0; i < n && f.earlier == nil; i++ {
		top[i].Growth = 0
	}
	return slices.Clone(top[:n])
}

// covering returns a bundle as it was at the moment, which may be nil, or the bundle that it was split from.
func (m *moment) covering(d *simulate.Demand) *simulate.Demand {
	if m == nil {
		return nil
	}
	if same := m.find(d.Name); same != nil {
		return same
	}
	for i := range m.demands {
		if x := &m.demands[i]; x.Namespace == d.Namespace && contains(x.Range, d.Range) {
			return x
		}
	}
	return nil
}
