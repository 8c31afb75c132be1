package brokerwatch_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// rig is a cluster at 45% of its CPU whose statistics never change, with a leader and a standby.
type rig struct {
	*loadtest.Cluster
	topics   map[string]*topic
	of       map[string][]*topic // by broker
	cpu      map[string]float64  // seconds
	extraCPU float64             // cores, on the first broker
	free     float64             // the part of a surge that costs no CPU
	reports  float64             // if not 0, a factor of the traffic that the first broker reports
	failure  error
	delayed  int                // how many brokers are
	wait     float64            // ms, of the clients of those; observations then run every second
	stalled  bool               // those are stalled too
	stall    float64            // ms, of their client ports
	requests map[string]int     // by broker
	cost     map[string]float64 // CPU seconds of the requests, by broker

	log             bytes.Buffer
	admission       cluster.Admission
	merged          []string // the successors of the segments that no broker lists
	leader, standby process
}

type topic struct {
	cluster.ActiveTopic
	factor    float64 // of its traffic
	hidden    float64 // bytes/s in each direction that its statistics lack
	totals    cluster.Rates
	producers int
	reads     int
}

type process struct {
	*brokerwatch.Watcher
	tracker loadmodel.Tracker
	snap    *balance.Snapshot
}

func newRig(brokers, topicsPerBundle int) *rig {
	cores := make([]float64, brokers)
	for i := range cores {
		cores[i] = 8
	}
	r := &rig{Cluster: loadtest.New(cores...), topics: map[string]*topic{}, of: map[string][]*topic{},
		cpu: map[string]float64{}, requests: map[string]int{}, cost: map[string]float64{}}
	for i := range 10 * brokers {
		b := r.Add("t/ns", i/10, 9, int64(topicsPerBundle)).Bundles[i]
		for k := range topicsPerBundle {
			part := 1 / float64(topicsPerBundle)
			x := &topic{factor: 1, producers: 1, ActiveTopic: cluster.ActiveTopic{Topic: fmt.Sprintf("%03d-%03d", i, k),
				Bundle: b.Name, Rates: cluster.Rates{part * 4.5e6, part * 4.5e6, part * 9000}}}
			r.topics[x.Topic], r.of[b.Owner] = x, append(r.of[b.Owner], x)
		}
	}
	o := brokerwatch.Options{SampleLog: topics.NewMemory(topics.MemoryOptions{Now: r.now}), Counters: r, Now: r.now,
		Inline: true, Logger: slog.New(slog.NewTextHandler(&r.log, nil))}
	r.standby.Watcher = brokerwatch.New(o)
	o.Admission = &r.admission
	r.leader.Watcher = brokerwatch.New(o)
	return r
}

func (r *rig) now() time.Time { return time.UnixMilli(r.Now) }

func (r *rig) request(ctx context.Context, broker string, cost float64) error {
	if err := r.admission.Of(broker).Admit(ctx); err != nil {
		return err
	}
	r.requests[broker]++
	r.cost[broker] += cost
	return r.failure
}

func (r *rig) ProcessCPU(ctx context.Context, broker string) (time.Duration, error) {
	return time.Duration(r.cpu[broker] * float64(time.Second)), r.request(ctx, broker, 0.019)
}

func (r *rig) ActiveTopics(ctx context.Context, broker string) (active []cluster.ActiveTopic, err error) {
	if err := r.request(ctx, broker, 0.05); err != nil {
		return nil, err
	}
	for _, x := range r.of[broker] {
		active = append(active, x.ActiveTopic)
	}
	return active, nil
}

func (r *rig) TopicCounters(ctx context.Context, broker, name string) (*cluster.TopicCounters, error) {
	x := r.topics[name]
	if x == nil {
		return nil, nil
	}
	x.reads++
	if err := r.request(ctx, broker, 0.0025); err != nil {
		return nil, err
	}
	if cluster.IsSegment(name) {
		return &cluster.TopicCounters{Totals: cluster.Rates{x.totals[0]}, Producers: x.producers,
			Segment: &cluster.SegmentTraffic{PerByte: cluster.Rates{1, 1, x.Rates[2] / x.Rates[0]},
				Sealed: x.producers == 0}}, nil
	}
	return &cluster.TopicCounters{Totals: x.totals, Producers: x.producers}, nil
}

func (r *rig) Successors(_ context.Context, segment string) ([]string, error) {
	if slices.Contains(r.merged, segment) {
		return nil, nil
	}
	if x := r.topics[segment]; x == nil || x.producers > 0 && x.Topic == "" {
		return r.merged, nil
	}
	return []string{"segment://t/ns/clicks/0000-7fff-1", "segment://t/ns/clicks/8000-ffff-2"}, nil
}

// run lets time pass, with an observation every 5s. It returns the highest traffic that the leader accepted for the
// first broker, as a fraction of what fills it.
func (r *rig) run(seconds int, everySecond func()) (peak float64) {
	for range seconds {
		if everySecond != nil {
			everySecond()
		}
		r.Now += 1000
		r.cpu[loadtest.ID(0)] += r.extraCPU
		for broker, all := range r.of {
			for _, x := range all {
				for f := range x.totals {
					x.totals[f] += x.factor * (x.Rates[f] - x.Replicated[f])
				}
				x.totals[0], x.totals[1] = x.totals[0]+x.hidden, x.totals[1]+x.hidden
				r.cpu[broker] += 0.04 * (x.factor - r.free*(x.factor-1)) * (x.Rates[0] + x.Rates[1]) / 1e6
			}
		}
		if r.Now%5000 != 0 && r.wait == 0 {
			continue
		}
		for _, p := range []*process{&r.leader, &r.standby} {
			p.snap = r.Snapshot()
			if r.reports > 0 {
				l := *p.snap.Brokers[0].Load
				l.MsgThroughputIn, l.MsgThroughputOut = r.reports*l.MsgThroughputIn, r.reports*l.MsgThroughputOut
				p.snap.Brokers[0].Load = &l
			}
			for i := range r.delayed {
				p.snap.Brokers[i].Delay = balance.Delay{State: balance.DelaySuspected, Wait: r.wait, Stall: r.stall, Since: 1}
				if d := &p.snap.Brokers[i].Delay; r.stalled {
					d.State, d.Stalled = balance.DelayWaiting, true
				}
			}
			p.Observe(context.Background(), p.snap, p == &r.leader)
			p.tracker.Observe(p.snap)
			p.Judged(p.snap)
		}
		peak = max(peak, loadmodel.Of(r.leader.snap).Traffic(0).Bytes()/200e6)
	}
	return peak
}

func (r *rig) first() []*topic { return r.of[loadtest.ID(0)] }

func scale(all []*topic, factor float64) {
	for _, x := range all {
		x.factor = factor
	}
}

func TestSurgesReachTheModel(t *testing.T) {
	const broad = 1.1 / 0.45
	for _, c := range []struct {
		name    string
		topics  int // per bundle
		prepare func(*rig)
		surge   func(*rig)
		seconds int
	}{
		{"all topics", 2, nil, func(r *rig) { scale(r.first(), broad) }, 20},
		{"more topics than are read", 200, nil, func(r *rig) { scale(r.first(), broad) }, 20},
		{"one topic, which is not watched", 2, nil, func(r *rig) { r.first()[7].factor = 1 + 20*(broad-1) }, 25},
		{"replicated topics", 2, func(r *rig) {
			for _, x := range r.first() {
				x.Replicated = cluster.Rates{0, x.Rates[1] * 0.75, x.Rates[2] * 0.375}
			}
		}, func(r *rig) { scale(r.first(), broad) }, 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(3, c.topics)
			if c.prepare != nil {
				c.prepare(r)
			}
			r.run(60, nil)
			c.surge(r)
			r.run(c.seconds, nil)
			for name, p := range map[string]*process{"leader": &r.leader, "standby": &r.standby} {
				m := loadmodel.Of(p.snap)
				if u, bytes := m.Utilization(0), m.Traffic(0).Bytes(); math.Abs(u-1.1) > 0.02 || math.Abs(bytes-220e6) > 2e6 {
					t.Errorf("the %s sees %.0f%% and %.0f MB/s, want 110%% and 220 MB/s", name, 100*u, bytes/1e6)
				}
			}
		})
	}
}

// After moves the model can underrate a broker by half, so that no rise seems to matter.
func TestAnUnderratedBrokerIsSampled(t *testing.T) {
	r := newRig(3, 2)
	r.extraCPU = 2.4 // 75% in all, where the reports say 45%
	r.run(60, nil)
	scale(r.first(), 1.6)
	if r.run(15, nil); r.leader.snap.Brokers[0].Sample == nil {
		t.Error("the broker's process is at 102%, and its topics are not read")
	}
}

func TestHealthyBrokersAreNotAdjusted(t *testing.T) {
	burst := func(every, length int, height float64) func(*rig, int) {
		return func(r *rig, second int) {
			if scale(r.first(), 0); second%every < length {
				scale(r.first(), height)
			}
		}
	}
	for name, change := range map[string]func(r *rig, second int){
		"10s of every 31s": burst(31, 10, 3.1),
		"4s of every 10s":  burst(10, 4, 2.5),
		"a flush a minute": burst(61, 1, 61),
		"GC or JIT":        func(r *rig, second int) { r.extraCPU = 4 * float64(second/40%2) },
		"a rise to 80%":    func(r *rig, _ int) { scale(r.first(), 0.8/0.45) },
		"reloaded topics": func(r *rig, second int) {
			if r.extraCPU = 4; second%7 == 0 {
				for _, x := range r.first() {
					x.totals = cluster.Rates{}
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, second := newRig(3, 2), 0
			r.run(60, nil)
			lasting := name == "a rise to 80%" || name == "reloaded topics" // CPU that the statistics never explain
			if peak := r.run(1200, func() {
				change(r, second)
				if second++; !lasting && len(r.leader.snap.History.Bundles) > 0 {
					t.Fatalf("after %ds, CPU is attributed: %v", second, r.leader.snap.History.Bundles)
				}
			}); peak > 0.46 {
				t.Errorf("the model saw %.0f%%, want the 45%% of the statistics", 100*peak)
			}
			r.extraCPU = 0
			scale(r.first(), 1)
			r.run(300, nil)
			if scale(r.first(), 2.5); r.run(40, nil) < 1 {
				t.Error("a surge afterwards was missed")
			}
		})
	}
}

func TestBudget(t *testing.T) {
	const minutes = 60
	for _, brokers := range []int{3, 100} {
		r, second := newRig(brokers, 6), 0
		r.run(60*minutes, func() { // false alarms everywhere, all the time
			if second++; second%31 == 0 || second%31 == 10 {
				for _, all := range r.of {
					scale(all, map[bool]float64{true: 3.1}[second%31 == 0])
				}
			}
		})
		requests := 0
		for broker, n := range r.requests {
			if requests += n; r.cost[broker] > 0.005*60*minutes {
				t.Errorf("%s of %d brokers used %.2f%% of a core", broker, brokers, 100*r.cost[broker]/(60*minutes))
			}
		}
		if requests > 1300*minutes {
			t.Errorf("%d brokers got %d requests a minute", brokers, requests/minutes)
		}
	}
}

// A request for a topic's counters loads it.
func TestTopicsThatMayBeUnloadedAreNotAsked(t *testing.T) {
	r := newRig(3, 2)
	r.run(30, nil)
	busiest, moved := r.first()[0], r.first()[5]
	r.Bundles[2].Owner = loadtest.ID(1)
	busiest.factor, busiest.producers = 0, 0
	before := busiest.reads
	moved.reads = 0
	if r.run(25, nil); before == 0 || busiest.reads != before+1 {
		t.Errorf("a topic was read %d times, and %d more after its clients left", before, busiest.reads-before)
	}
	if scale(r.first()[1:], 3); r.run(30, nil) < 0.85 || moved.reads != 0 {
		t.Errorf("the surge was missed, or a topic that had moved was read %d times", moved.reads)
	}
}

func TestFailureIsReportedOnce(t *testing.T) {
	r := newRig(3, 2)
	r.failure = errors.New("HTTP 500")
	if scale(r.first(), 3); r.run(600, nil) > 0.46 {
		t.Error("the statistics were adjusted")
	}
	if n := strings.Count(r.log.String(), "surge sampling failed"); n != 2 || r.requests[loadtest.ID(0)] > 22 {
		t.Errorf("%d requests, and %d warnings instead of one each for CPU and topics:\n%s", r.requests[loadtest.ID(0)], n,
			&r.log)
	}
}

func TestDecodeSample(t *testing.T) {
	const v1 = `{"version":1,"at":7,"cpuBefore":23,"windows":[{"millis":5000,"cpu":33,"bundles":{"t/ns/b":[1,2,3]}}]}`
	if s, err := brokerwatch.DecodeSample([]byte(v1)); err != nil || s.CPUBefore != 23 || s.Windows[0].CPU != 33 ||
		s.Windows[0].Bundles["t/ns/b"] != [3]float64{1, 2, 3} {
		t.Errorf("%+v, %v", s, err)
	}
	for payload, want := range map[string]string{`{"version":2}`: "upgrade", `{"windows":[{"millis":-1}]}`: "millis=-1",
		`[]`: "decode", strings.Repeat(" ", 2<<20): "limit"} {
		if _, err := brokerwatch.DecodeSample([]byte(payload)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.30s: %v, want %q", payload, err, want)
		}
	}
}

// The statistics of a topic with thousands of clients are expensive.
func TestCrowdedTopicIsNotWatched(t *testing.T) {
	r := newRig(3, 1)
	crowded := r.first()[0]
	crowded.Clients = 5000
	if r.run(60, nil); crowded.reads > 0 || r.first()[1].reads == 0 {
		t.Errorf("%d reads of the crowded topic, %d of the next", crowded.reads, r.first()[1].reads)
	}
}

func TestSurgeOfSegmentsShowsInTheirStoredBytes(t *testing.T) {
	r := newRig(3, 1)
	for _, x := range r.first() {
		x.Topic = "segment://t/ns/" + x.Topic + "/0000-ffff-0"
		r.topics[x.Topic] = x
	}
	r.run(60, nil)
	scale(r.first(), 1.1/0.45)
	if peak := r.run(25, nil); math.Abs(peak-1.1) > 0.02 {
		t.Errorf("the model saw %.0f%%, want 110%%", 100*peak)
	}
}

// The brokers' statistics never change here, as within their interval.
func TestSealedSegmentPassesItsTrafficToItsSuccessors(t *testing.T) {
	for _, factor := range []float64{1, 12} {
		r := newRig(3, 1)
		hot, last := r.first()[0], len(r.Bundles)-1
		hot.Topic = "segment://t/ns/clicks/0000-ffff-0"
		r.topics[hot.Topic], r.Bundles[last].Name = hot, "t/ns/0x0001d000_0xffffffff" // it has the successors
		r.Bundles[0].Name = "t/ns/0xa2760000_0xa2770000"                              // it has the parent
		hot.Bundle = r.Bundles[0].Name
		r.run(60, nil)
		for i := range r.Bundles {
			r.Bundles[i].MeasuredAt = r.Now
		}
		hot.factor = factor
		r.run(25, nil)
		hot.factor, hot.producers = 0, 0
		for _, seconds := range []int{10, 20} {
			r.run(seconds, nil)
			for name, p := range map[string]*process{"leader": &r.leader, "standby": &r.standby} {
				for broker, want := range []float64{81, 90, 90 + 9*factor} {
					if got := loadmodel.Of(p.snap).Traffic(broker).Bytes() / 1e6; math.Abs(got-want) > 1 {
						t.Errorf("at %vx, the %s has %.0f MB/s on broker %d, want %.0f", factor, name, got, broker, want)
					}
				}
			}
		}
	}
}

// The halves are merged again before any broker has listed them. They pass on the traffic that they were measured to
// have, or else what they have inherited.
func TestTrafficFollowsSegmentsThatWereNeverListed(t *testing.T) {
	t.Run("not measured", func(t *testing.T) { mergesUnlistedHalves(t, 0, 99) })
	t.Run("their traffic has halved", func(t *testing.T) { mergesUnlistedHalves(t, 0.5, 94.5) })
}

func mergesUnlistedHalves(t *testing.T, factor, mergedBroker float64) {
	const parent, merged = "segment://t/ns/clicks/0000-ffff-0", "segment://t/ns/clicks/0000-ffff-3"
	bundleOf := func(segment string) string {
		return fmt.Sprintf("t/ns/0x%08x_0x%08x", event.TopicHash(segment), event.TopicHash(segment)+1)
	}
	r := newRig(3, 1)
	hot := r.first()[0]
	hot.Topic, hot.Bundle, r.topics[parent] = parent, bundleOf(parent), hot
	r.Bundles[0].Name, r.Bundles[10].Name, r.Bundles[29].Name = hot.Bundle, bundleOf(merged), "t/ns/0x0001d000_0xffffffff"
	r.of[r.Bundles[29].Owner][9].Bundle = r.Bundles[29].Name
	r.run(60, nil)
	for i := range r.Bundles {
		r.Bundles[i].MeasuredAt = r.Now
	}
	r.run(25, nil)
	hot.factor, hot.producers = 0, 0
	halves, _ := r.Successors(t.Context(), parent)
	for _, name := range halves {
		if factor > 0 {
			r.topics[name] = &topic{factor: factor / 2, producers: 1, ActiveTopic: cluster.ActiveTopic{Rates: hot.Rates}}
			r.of["unlisted"] = append(r.of["unlisted"], r.topics[name])
		}
	}
	r.run(30, nil)
	r.merged = []string{merged}
	r.run(15, nil)
	for broker, want := range []float64{81, mergedBroker, 90} {
		if got := loadmodel.Of(r.leader.snap).Traffic(broker).Bytes() / 1e6; math.Abs(got-want) > 1 {
			t.Errorf("broker %d has %.0f MB/s, want %.0f", broker, got, want)
		}
	}
}

// One key has all the traffic, which no statistics show yet.
func TestLopsidedHalvesAreMeasured(t *testing.T) {
	const parent = "segment://t/ns/clicks/0000-ffff-0"
	r := newRig(3, 1)
	hot := r.first()[0]
	hot.Topic, r.topics[parent] = parent, hot
	halves, _ := r.Successors(t.Context(), parent)
	for i, name := range []string{parent, halves[0], halves[1]} {
		b := &r.Bundles[10*i]
		b.Name = fmt.Sprintf("t/ns/0x%08x_0x%08x", event.TopicHash(name), event.TopicHash(name)+1)
		r.of[b.Owner][0].Bundle = b.Name
	}
	r.run(60, nil)
	for i := range r.Bundles {
		r.Bundles[i].MeasuredAt = r.Now
	}
	r.run(25, nil)
	hot.factor, hot.producers = 0, 0
	for i, name := range halves {
		r.topics[name] = &topic{factor: float64(i), producers: 1, ActiveTopic: cluster.ActiveTopic{Rates: hot.Rates}}
		r.of["unlisted"] = append(r.of["unlisted"], r.topics[name])
	}
	for _, want := range [][]float64{{81, 94.5, 94.5}, {81, 90, 99}, {81, 90, 99}} {
		r.run(20, nil)
		for broker := range want {
			if got := loadmodel.Of(r.leader.snap).Traffic(broker).Bytes() / 1e6; math.Abs(got-want[broker]) > 1 {
				t.Errorf("broker %d has %.1f MB/s, want %v", broker, got, want)
			}
		}
	}
}

func TestCPUReadingsReachEveryProcess(t *testing.T) {
	r := newRig(3, 2)
	r.run(600, nil)
	r.extraCPU = 0.5
	r.run(20, nil)
	for name, p := range map[string]*process{"leader": &r.leader, "standby": &r.standby} {
		b, span := p.snap.Brokers[0], int64(0)
		if b.CPU == nil || r.Now-b.CPUHeard > 10_000 {
			t.Fatalf("the %s has the readings %+v, heard %d ms ago", name, b.CPU, r.Now-b.CPUHeard)
		}
		for _, w := range b.CPU.Windows {
			span += w.Millis
		}
		if w := b.CPU.Windows; w[0].CPU != 360 || w[len(w)-1].CPU != 410 || span < 120_000 || span > 130_000 {
			t.Errorf("the %s has %+v, want two minutes that go from 360 to 410", name, w)
		}
	}
	r.cpu[loadtest.ID(0)] = 0 // a restart
	if r.run(20, nil); len(r.standby.snap.Brokers[0].CPU.Windows) > 2 {
		t.Errorf("windows from before a restart remain: %+v", r.standby.snap.Brokers[0].CPU)
	}
}

func TestDecodeCPU(t *testing.T) {
	r, err := brokerwatch.DecodeCPU([]byte(`{"version":1,"at":7,"windows":[{"millis":5000,"cpu":33}]}`))
	if err != nil || r.At != 7 || r.Windows[0].CPU != 33 || r.Windows[0].Millis != 5000 {
		t.Errorf("%+v, %v", r, err)
	}
	for payload, want := range map[string]string{`{"version":2}`: "upgrade", `{"windows":[{"millis":0}]}`: "millis=0",
		`{"windows":[{"millis":1,"cpu":-3}]}`: "cpu=-3", `[]`: "decode"} {
		if _, err := brokerwatch.DecodeCPU([]byte(payload)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", payload, err, want)
		}
	}
}

// seen is the traffic of the first broker in its latest sample, in MB/s.
func (r *rig) seen() (sum float64) {
	if s := r.standby.snap.Brokers[0].Sample; s != nil {
		for _, b := range s.Windows[len(s.Windows)-1].Bundles {
			sum += (b[0] + b[1]) / 1e6
		}
	}
	return sum
}

// The surges cost no CPU and leave out the busiest topic, so only the rotation can see them.
func TestSurgesOfQuietTopicsAreSampled(t *testing.T) {
	for _, c := range []struct{ surging, within int }{{5, 25}, {12, 20}, {1, 60}} {
		for wait := 60; wait < 115; wait += 2 { // every phase of the rotation
			r := newRig(3, 2)
			r.free = 1
			quiet := r.first()[20-c.surging:]
			for _, x := range quiet {
				x.Rates = cluster.Rates{}
			}
			r.run(wait, nil)
			for _, x := range quiet {
				x.hidden = 0.5 * (130 + 4.5*float64(c.surging)) * 1e6 / float64(c.surging)
			}
			if r.run(c.within, nil); r.seen() < 200 {
				t.Errorf("%ds after %d topics surged at %ds, the sample has %.0f of 220 MB/s", c.within, c.surging, wait, r.seen())
			}
		}
	}
}

// A broker has too many topics for the rotation, or a new one. Its statistics include only 15s of the surge.
func TestARiseInTheStatisticsLeadsToTheTopic(t *testing.T) {
	for _, brokers := range []int{3, 30} {
		r := newRig(brokers, 50)
		r.first()[0].Rates = cluster.Rates{20e6, 20e6, 40_000} // it remains the busiest
		r.free = 1
		r.run(60, nil)
		x := &topic{factor: 4, producers: 1, ActiveTopic: cluster.ActiveTopic{Topic: "new", Bundle: r.Bundles[3].Name,
			Rates: cluster.Rates{16e6, 16e6, 100}}}
		r.topics[x.Topic], r.of[loadtest.ID(0)] = x, append(r.first(), x)
		r.reports = 1 + 32.0/90
		if r.run(15, nil); r.seen() < 250 {
			t.Errorf("of %d brokers, the first has %.0f of 258 MB/s in its sample", brokers, r.seen())
		}
	}
}

func TestABurstThatIsOverStartsNoEpisode(t *testing.T) {
	r := newRig(3, 2)
	r.free = 1
	r.run(120, nil)
	for _, x := range r.first()[1:] {
		x.totals[0] += 500e6
	}
	if r.run(55, nil); r.leader.snap.Brokers[0].Sample != nil {
		t.Errorf("the broker was sampled: %+v", r.leader.snap.Brokers[0].Sample)
	}
}

func TestCPUIsReadInEveryRoundAfterAMove(t *testing.T) {
	r := newRig(3, 2)
	r.run(60, nil)
	r.Bundles[2].Owner = loadtest.ID(1)
	for _, c := range []struct {
		seconds int
		want    [3]int64
	}{{20, [3]int64{5000, 5000, 10_000}}, {40, [3]int64{10_000, 10_000, 10_000}}} {
		r.run(c.seconds, nil)
		for i, b := range r.leader.snap.Brokers {
			if last := b.CPU.Windows[len(b.CPU.Windows)-1]; last.Millis != c.want[i] {
				t.Errorf("%s was last read after %d ms, want %d", b.ID, last.Millis, c.want[i])
			}
		}
	}
}

// spread divides the first broker's topics among so many bundles, each in a namespace of its own.
func (r *rig) spread(bundles int) {
	r.Bundles = slices.DeleteFunc(r.Bundles, func(b balance.Bundle) bool { return b.Owner == loadtest.ID(0) })
	for i := range r.Bundles {
		r.Bundles[i].Name = fmt.Sprintf("a/ns/0x%08x_0x%08x", i, i+1)
	}
	all := r.first()
	for i := range bundles {
		r.Add(fmt.Sprintf("t/ns%03d", i), 0, 90/float64(bundles), int64(len(all)/bundles))
	}
	for i, x := range all {
		x.Bundle = r.Bundles[len(r.Bundles)-bundles+i*bundles/len(all)].Name
	}
}

func TestBrokersWithManyTopics(t *testing.T) {
	for _, c := range []struct {
		name            string
		topics, bundles int
		grows           func(topic int) bool
		factor          float64
		seconds         int
		want, tolerance float64
	}{
		{"75 namespaces", 300, 75, func(int) bool { return true }, 1.1 / 0.45, 20, 1.1, 0.01},
		{"400 bundles", 400, 400, func(int) bool { return true }, 1.1 / 0.45, 20, 1.1, 0.01},
		{"a fifth of 75 namespaces surge", 300, 75, func(i int) bool { return i/4%5 == 0 }, 1 + 5*0.65/0.45, 30, 1.1, 0.1},
		{"the busiest rise to 70%", 320, 20, func(i int) bool { return i < 40 }, 1 + 8*0.25/0.45, 60, 0.45, 0.01},
	} {
		r := newRig(3, c.topics/10)
		r.spread(c.bundles)
		r.run(60, nil)
		for i, x := range r.first() {
			if c.grows(i) {
				x.factor = c.factor
			}
		}
		if peak := r.run(c.seconds, nil); math.Abs(peak-c.want) > c.tolerance {
			t.Errorf("%s: the model saw %.0f%%, want %.0f%%", c.name, 100*peak, 100*c.want)
		}
	}
}

func TestADelayedBrokerIsSampledWhateverItsUtilization(t *testing.T) {
	r := newRig(3, 30)
	r.run(600, nil)
	scale(r.first(), 1.2)
	r.delayed = 1
	r.run(10, nil)
	b := &r.leader.snap.Brokers[0]
	if b.Sample == nil || len(b.Sample.Windows) != 1 {
		t.Fatalf("one cycle after the suspicion, the sample is %+v", b.Sample)
	}
	if w := b.Sample.Windows[0]; w.Total[0]+w.Total[1] != 108e6 || w.Coverage != 0.16 || w.Margin > 1 {
		t.Errorf("total %v, coverage %v and margin %v, want 108 MB/s, 0.16 and 0", w.Total, w.Coverage, w.Margin)
	}
	age := func() int64 { return r.Now - r.leader.snap.Brokers[0].SampleHeard }
	r.failure = context.DeadlineExceeded
	r.run(10, nil)
	r.failure = nil
	if r.run(100, nil); age() != 0 || math.Abs(r.seen()-108) > 0.01 {
		t.Errorf("after two minutes with some timeouts, the sample has %v MB/s and is %d ms old", r.seen(), age())
	}
	r.run(300, nil)
	before := r.cost[loadtest.ID(0)]
	r.run(600, func() {
		if age() > 25_000 {
			t.Fatalf("the sample is %d ms old", age())
		}
	})
	if used := (r.cost[loadtest.ID(0)] - before) / 600; used > 0.01 {
		t.Errorf("a lasting suspicion costs the broker %.1f%% of a core", 100*used)
	}
	r.delayed = 0
	if r.run(40, nil); age() < 30_000 {
		t.Error("sampling continues after the suspicion has ended")
	}
}

func TestDestinationsAreSampledInTimeForARelief(t *testing.T) {
	r := newRig(3, 2)
	r.run(60, nil)
	r.delayed = 1
	r.run(5, nil)
	r.wait = 1000
	r.run(4, nil)
	for _, b := range r.leader.snap.Brokers {
		if b.Sample == nil {
			t.Errorf("%s has no sample 4s after the suspicion", b.ID)
		}
	}
}

func TestFewDelayedBrokersAreSampledAtOnce(t *testing.T) {
	r, sampled := newRig(20, 2), 0
	r.run(60, nil)
	r.delayed = 20
	r.run(30, nil)
	for _, b := range r.leader.snap.Brokers {
		if b.Sample != nil {
			sampled++
		}
	}
	if sampled != 5 {
		t.Errorf("%d brokers are sampled, want 5", sampled)
	}
}

// Every request delays the unloads of a broker that is starved.
func TestAFailingBrokerIsLeftAlone(t *testing.T) {
	for _, stalled := range []bool{false, true} {
		r := newRig(3, 2)
		r.run(60, nil)
		r.delayed, r.wait, r.stalled = 1, 1000, stalled
		r.run(15, nil)
		clear(r.requests)
		r.run(30, nil)
		if own, peer := r.requests[loadtest.ID(0)], r.requests[loadtest.ID(1)]; (own == 0) != stalled || peer == 0 {
			t.Errorf("stalled %v: it got %d requests, and a peer %d", stalled, own, peer)
		}
	}
}

func TestATimeoutEndsTheRoundOnABrokerThatLacksCPU(t *testing.T) {
	for stall, want := range map[float64]bool{5: false, 100: true} {
		r := newRig(3, 2)
		r.run(60, nil)
		r.delayed, r.stall, r.failure = 1, stall, context.DeadlineExceeded
		clear(r.requests)
		r.run(5, nil)
		if n := r.requests[loadtest.ID(0)]; n == 0 || (n == 1) != want {
			t.Errorf("with stalls of %vms it got %d requests", stall, n)
		}
	}
}
