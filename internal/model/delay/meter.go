package delay

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Durations in ms.
const (
	// calmAfter is how long a suspicion outlasts its last sign.
	calmAfter = 3_000
	// newWait is how long a topic that has fallen behind is a sign. After that, only a confirmed delay needs checks.
	newWait = 20_000
	// refutedAfter is how long probes can be slow without waiting clients before they count as usual for the broker.
	refutedAfter = 20_000
	// uncheckedLimit is the same while no topic can be checked. By then, the broker's statistics list any that it has.
	uncheckedLimit = 140_000
	// calmRoundTripEvery is the time between two readings of the usual round trip.
	calmRoundTripEvery = 60_000
)

const (
	// The weights of a calm probe in the usual duration, which falls faster than it rises.
	fallWeight, riseWeight = 0.5, 0.05
	// calmRoundTrips is how many readings the usual round trip is the least of.
	calmRoundTrips = 15
)

// Reading is one raw reading of a broker. One of its pointers is set. Durations are ms.
type Reading struct {
	At    int64         `json:"at"` // Unix ms
	Probe *ProbeReading `json:"probe,omitempty"`
	Port  *PortReading  `json:"port,omitempty"`
	Topic *TopicReading `json:"topic,omitempty"`
	End   *StepEnd      `json:"end,omitempty"`
}

// ProbeReading is the duration of a trivial request to the admin API. It begins a step.
type ProbeReading struct {
	Took  float64 `json:"took"`
	Peers float64 `json:"peers,omitempty"` // what the same takes on the median broker; 0 = unknown
}

// PortReading is a probe of the client port, as in cluster.PortTimes.
type PortReading struct {
	RoundTrip float64 `json:"roundTrip,omitempty"`
	Stall     float64 `json:"stall,omitempty"`
	Failed    bool    `json:"failed,omitempty"`
}

// TopicReading has the counters of a topic. Without a Flow, the topic is no longer followed.
type TopicReading struct {
	Name   string               `json:"name"`
	Bundle string               `json:"bundle,omitempty"`
	Flow   *cluster.TopicFlow   `json:"flow,omitempty"`
	Writes *cluster.TopicWrites `json:"writes,omitempty"`
}

// StepEnd ends a step.
type StepEnd struct {
	Check   bool `json:"check,omitempty"`   // the step has read the followed topics together
	Delayed bool `json:"delayed,omitempty"` // the broker's delay was confirmed when the step began
	Empty   bool `json:"empty,omitempty"`   // it has no bundles of clients
}

// Meter derives one broker's delay readings from its raw ones. The zero value is ready to use.
type Meter struct {
	r      loadstate.DelayReadings
	topics map[string]*topic
	queued []map[string]float64 // for each of r.Queues: the messages of each topic

	stepAt     int64 // Unix ms when the current step began
	signAt     int64
	waitedAt   int64 // when a step last found clients waiting, or could not tell
	probedPort bool  // in the current step

	usual          float64 // ms: its own probes at calm times; 0 = there were none yet
	calmRoundTrips []float64
	calmAt         int64 // when the last of those was taken
}

// Resume returns a meter that continues from another process's readings, which were heard at a time in Unix ms. With
// delay, clients that were waiting or a stall that was being confirmed count until new readings say otherwise.
func Resume(h Heard, delay bool) Meter {
	r := h.Readings
	m := Meter{usual: r.Usual}
	if m.r.UsualRoundTrip = r.UsualRoundTrip; r.UsualRoundTrip > 0 {
		m.calmRoundTrips = []float64{r.UsualRoundTrip}
	}
	stalling := len(r.Stalls) > 0 && slices.Min(r.Stalls) >= LongStall
	if !delay || r.Since == 0 || !Waits(r) && !stalling {
		return m
	}
	ahead := h.At - r.At // of our clock
	m.r.Since, m.signAt, m.waitedAt, m.r.RoundTrips = r.Since+ahead, h.At, h.At, r.RoundTrips
	if Stalled(r) { // a single pause must not add up with a later one
		m.r.Stalls, m.r.Missed = r.Stalls, r.Missed
	}
	for _, q := range r.Queues {
		q.At += ahead
		m.r.Queues, m.queued = append(m.r.Queues, q), append(m.queued, nil)
	}
	m.r.Topics = shifted(r.Topics, ahead)
	return m
}

// Readings returns the readings as of the last raw one. The caller must not change their slices.
func (m *Meter) Readings() *loadstate.DelayReadings {
	r := m.r
	r.Version, r.Usual = loadstate.DelayReadingsVersion, math.Ceil(10*r.Usual)/10
	return &r
}

// Suspected reports whether there are signs of delay, which a check of the data path should follow up.
func (m *Meter) Suspected() bool { return m.r.Since != 0 }

// Usual returns what a probe should take, in ms, given what it takes on the median broker. 0 is unknown.
func (m *Meter) Usual(peers float64) float64 { return cmp.Or(m.usual, peers) }

// NeedsPort reports whether the client port should be probed at a time in Unix ms although nothing is suspected: for
// the usual round trip, or to tell new slow consumers from a full link.
func (m *Meter) NeedsPort(now int64) bool {
	return now-m.calmAt >= calmRoundTripEvery && m.keepsUp() || m.fellBehind(now, true)
}

// NeedsWrites reports whether a topic's pending writes should be read beside its flow. It changes nothing.
func (m *Meter) NeedsWrites(name string, at int64, flow *cluster.TopicFlow, check bool) bool {
	return cmp.Or(m.topics[name], new(topic)).needsWrites(at, flow, check)
}

// Follows reports whether it has a reading of a topic.
func (m *Meter) Follows(name string) bool { return m.topics[name] != nil }

// Behind reports whether the clients of a topic waited at its last reading.
func (m *Meter) Behind(name string) bool { return m.topics[name] != nil && behind(m.topics[name].wait) }

func behind(w loadstate.TopicWait) bool {
	return w.Since != 0 || w.Longest >= Noticeable || w.Hold == loadstate.HoldPublishLimit
}

// Add takes in a raw reading. Those of one topic must come in order.
func (m *Meter) Add(x Reading) {
	m.r.At = max(m.r.At, x.At)
	switch {
	case x.Probe != nil:
		m.r.Probe, m.r.Usual = x.Probe.Took, m.Usual(x.Probe.Peers)
		m.stepAt, m.probedPort = x.At, false
		if m.r.Missed++; x.Probe.Took < missedProbe {
			m.r.Missed = 0
		}
		m.sign(Slow(&m.r))
	case x.Port != nil:
		m.addPort(x.Port)
		m.sign(x.Port.Stall >= LongStall || Stalled(&m.r) || Queued(&m.r) && m.fellBehind(x.At, true))
	case x.Topic != nil:
		m.addTopic(x.At, x.Topic)
		m.sign(m.fellBehind(x.At, false))
	case x.End != nil:
		m.endStep(x.End)
	}
}

func (m *Meter) sign(seen bool) {
	if seen {
		m.r.Since, m.signAt = cmp.Or(m.r.Since, m.r.At), m.r.At
	}
}

// fellBehind reports whether a topic has lately begun to wait. With fullLink, one that may have its own reason counts,
// and so does a wait of any age if most traffic has it.
func (m *Meter) fellBehind(now int64, fullLink bool) bool {
	all := m.waits()
	waits := func(w loadstate.TopicWait) bool { return Wait(w, fullLink) >= Noticeable }
	return fullLink && share(all, waits) >= most ||
		slices.ContainsFunc(all, func(w loadstate.TopicWait) bool { return waits(w) && now-w.Since < newWait })
}

func (m *Meter) waits() (all []loadstate.TopicWait) {
	for _, t := range m.topics {
		all = append(all, t.wait)
	}
	return all
}

// keepsUp reports whether some topic has been measured, and none waits for what the broker may cause.
func (m *Meter) keepsUp() (measured bool) {
	for _, t := range m.topics {
		if t.wait.Since != 0 && m.r.At-t.wait.Since < newWait {
			return false
		}
		measured = measured || t.measured()
	}
	return measured
}

func (m *Meter) addPort(x *PortReading) {
	r := &m.r
	if m.probedPort = true; x.Failed {
		if r.RoundTrips = nil; r.Missed == 0 || !Stalled(r) { // a stalled broker that answers nothing has not recovered
			r.Stalls = nil
		}
		return
	}
	r.RoundTrips = lastOf(r.RoundTrips, x.RoundTrip, mostRoundTrips)
	if r.Stalls = lastOf(r.Stalls, x.Stall, mostStalls); slices.Max(r.Stalls) < BriefStall {
		r.Stalls = nil
	}
}

// lastOf returns a copy of some values with one more, and n at most.
func lastOf(values []float64, x float64, n int) []float64 {
	return append(slices.Clone(values[max(0, len(values)+1-n):]), x)
}

func (m *Meter) addTopic(at int64, x *TopicReading) {
	if x.Flow == nil {
		delete(m.topics, x.Name)
		return
	}
	if m.topics == nil {
		m.topics = map[string]*topic{}
	}
	t := cmp.Or(m.topics[x.Name], &topic{name: x.Name})
	t.bundle, m.topics[x.Name] = x.Bundle, t
	t.fillsLink = Queued(&m.r) && share(m.waits(), func(w loadstate.TopicWait) bool { return w.Topic == x.Name }) >= most
	t.read(at, x.Flow, x.Writes)
}

func (m *Meter) endStep(end *StepEnd) {
	r := &m.r
	if r.Delayed = end.Delayed; !m.probedPort {
		r.Stalls, r.RoundTrips = nil, nil
	}
	m.listTopics(end.Check)
	if n := len(r.Queues); len(m.topics) == 0 && end.Check || n > 0 && r.At-r.Queues[n-1].At > Life {
		r.Queues, r.Topics, m.queued = nil, nil, nil
	}
	waiting := end.Delayed && Waits(r) || m.fellBehind(r.At, Queued(r))
	m.sign(waiting || Slow(r) || Stalled(r)) // a slow broker's step can take longer than calmAfter
	if waiting || Stalled(r) {
		m.waitedAt = r.At
	} else {
		m.learn(end)
	}
	if r.At-m.signAt > calmAfter {
		r.Since = 0
	}
}

// listTopics sets the topics of the readings, and sums up a check. Those of an earlier process stand until this one has
// measured any.
func (m *Meter) listTopics(check bool) {
	var listed []loadstate.TopicWait
	queued, waits, measured := map[string]float64{}, []float64{0}, false
	for _, name := range slices.Sorted(maps.Keys(m.topics)) {
		t := m.topics[name]
		checked := check && t.measured() && t.wait.At >= m.stepAt
		if checked {
			queued[name], waits = t.queued, append(waits, Wait(t.wait, Queued(&m.r)))
			if t.wait.Doubtful && !Queued(&m.r) {
				queued[name] = t.pending * t.batch
			}
		}
		if measured = measured || t.measured(); checked || behind(t.wait) {
			listed = append(listed, t.wait)
		}
	}
	if measured {
		m.r.Topics = listed
	}
	if len(queued) == 0 {
		return
	}
	// A full link does not delay all its connections alike, so a few topics can wait for seconds while most do not.
	slices.SortFunc(waits, func(a, b float64) int { return cmp.Compare(b, a) })
	q := loadstate.QueueReading{At: m.r.At, Wait: waits[1], Topics: len(queued), SlowProbe: Slow(&m.r)}
	if Queued(&m.r) || hasBacklog(&m.r, listed) {
		q.Wait = waits[0]
	}
	m.addQueue(q, queued)
}

// addQueue takes in a check. Its topics can differ from those of the earlier ones, so all sums are taken again over the
// topics that they have in common.
func (m *Meter) addQueue(q loadstate.QueueReading, queued map[string]float64) {
	queues := append(slices.Clone(m.r.Queues), q)
	m.queued = append(m.queued, queued)
	for len(queues) > 2 && q.At-queues[0].At > trendTime {
		queues, m.queued = queues[1:], m.queued[1:]
	}
	for i := range queues {
		queues[i].Messages = 0
	}
	for name := range queued {
		lacks := func(check map[string]float64) bool {
			_, ok := check[name]
			return !ok && check != nil
		}
		if slices.ContainsFunc(m.queued, lacks) {
			continue
		}
		for i, check := range m.queued {
			queues[i].Messages += math.Round(check[name])
		}
	}
	m.r.Queues = queues
}

// learn updates what is usual for the broker, in a step that found no clients waiting.
func (m *Meter) learn(end *StepEnd) {
	r := &m.r
	if len(r.RoundTrips) > 0 && r.At-m.calmAt >= calmRoundTripEvery && m.keepsUp() {
		m.calmRoundTrips, m.calmAt = lastOf(m.calmRoundTrips, slices.Min(r.RoundTrips), calmRoundTrips), r.At
		r.UsualRoundTrip = slices.Min(m.calmRoundTrips)
	}
	// A broker with very slow probes may never answer a check, and its client port is being probed instead.
	unchecked := len(r.Queues) == 0 && !end.Empty && r.Probe < LongStall && r.At-r.Since < uncheckedLimit
	switch {
	case r.Usual == 0: // it has not been compared with its peers yet
	case Slow(r) && unchecked:
		m.waitedAt = r.At
	case Slow(r):
		if r.At-max(r.Since, m.waitedAt) >= refutedAfter {
			m.usual, r.Usual, r.Since = r.Probe, r.Probe, 0
		}
	case m.usual == 0:
		m.usual = r.Probe
	case r.Probe < r.Usual:
		m.usual = r.Usual + fallWeight*(r.Probe-r.Usual)
	default:
		m.usual = r.Usual + riseWeight*(r.Probe-r.Usual)
	}
}

// shifted returns a copy of some waits on a clock that is so many ms ahead.
func shifted(waits []loadstate.TopicWait, ahead int64) []loadstate.TopicWait {
	waits = slices.Clone(waits)
	for i := range waits {
		if waits[i].At += ahead; waits[i].Since != 0 {
			waits[i].Since += ahead
		}
	}
	return waits
}
