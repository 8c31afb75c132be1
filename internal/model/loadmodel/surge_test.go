package loadmodel_test

import (
	"math"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// surgeRig has three brokers of 8 cores at 45%, each with one bundle of 90 MB/s.
type surgeRig struct {
	*loadtest.Cluster
	tracker loadmodel.Tracker
}

func newSurgeRig() *surgeRig {
	r := &surgeRig{Cluster: loadtest.New(8, 8, 8).Add("t/ns", 0, 90, 1).Add("t/ns", 1, 90, 1).Add("t/ns", 2, 90, 1)}
	for i := range r.Bundles {
		r.Bundles[i].MeasuredAt = r.Now
	}
	r.observe(0, 0)
	return r
}

// observe lets time pass. With mb, it adds a sample of the first broker with one window of 5s for each value. With cpu,
// it also adds readings of that broker's process, which has used so much since the sample began.
func (r *surgeRig) observe(seconds int64, cpu float64, mb ...float64) *balance.Snapshot {
	r.Now += 1000 * seconds
	snap := r.Snapshot()
	if len(mb) > 0 {
		sample := &loadstate.TrafficSample{Version: 1, CPUBefore: 360}
		for _, x := range mb {
			sample.Windows = append(sample.Windows, loadstate.SampleWindow{Millis: 5000, CPU: cpu,
				Bundles: map[string][3]float64{r.Bundles[0].Name: {x * 5e5, x * 5e5, x * 1000}}})
		}
		snap.Brokers[0].Sample, snap.Brokers[0].SampleHeard = sample, r.Now
	}
	if b := &snap.Brokers[0]; cpu > 0 {
		b.CPU, b.CPUHeard = &loadstate.CPUReadings{Version: 1, Windows: slices.Concat(
			slices.Repeat([]loadstate.CPUWindow{{Millis: 10_000, CPU: 360}}, 10),
			slices.Repeat([]loadstate.CPUWindow{{Millis: 5000, CPU: cpu}}, len(mb)))}, r.Now
	}
	r.tracker.Observe(snap)
	return snap
}

func TestWhichSamplesCount(t *testing.T) {
	for name, c := range map[string]struct {
		cpu  float64
		mb   []float64
		want float64
	}{
		"a lasting overload":             {0, []float64{220, 220, 220}, 1.10},
		"a dip and its catch-up":         {0, []float64{180, 260, 220}, 1.10},
		"too short":                      {0, []float64{220, 220}, 0.45},
		"a burst":                        {0, []float64{400, 400, 90}, 0.45},
		"no overload":                    {0, []float64{160, 160, 160}, 0.45},
		"less traffic":                   {0, []float64{10, 10, 10}, 0.45},
		"nonsense":                       {0, []float64{220, math.Inf(1), -1}, 0.45},
		"CPU grew less than traffic":     {720, []float64{400, 400, 400}, 0.90},
		"CPU grew far less than traffic": {500, []float64{400, 400, 400}, 0.45},
		"CPU grew more than traffic":     {790, []float64{100, 100, 100}, 0.45},
		"CPU at its limit":               {800, []float64{400, 400, 400}, 1},
	} {
		m := loadmodel.Of(newSurgeRig().observe(20, c.cpu, c.mb...))
		if got := m.Load(0); math.Abs(got-c.want) > 0.005 {
			t.Errorf("%s: load is %.3f, want %.3f", name, got, c.want)
		}
		if got := m.Utilization(0); (c.cpu == 0 || c.want > m.Threshold) && math.Abs(got-c.want) > 0.005 {
			t.Errorf("%s: utilization is %.3f, want %.3f", name, got, c.want)
		}
	}
}

// On real brokers with a small quota, unbatched messages cost far more than the model's highest price.
func TestSampledCPUCanExceedThePrice(t *testing.T) {
	r := newSurgeRig()
	r.tracker, r.Background = loadmodel.Tracker{}, []float64{356, 356, 356}
	for i := range r.Bundles {
		r.Bundles[i].Stats = loadtest.New(8).Add("t/ns", 0, 1, 1).Bundles[0].Stats
	}
	r.observe(0, 0)
	if h := r.observe(20, 720, 1.2, 1.2, 1.2).History; len(h.Surges)+len(h.Bundles) > 0 {
		t.Errorf("20%% more traffic is taken for the cause of twice the CPU: %+v, %+v", h.Surges, h.Bundles)
	}
	if m := loadmodel.Of(r.observe(5, 720, 4, 4, 4)); math.Abs(m.Utilization(0)-0.9) > 0.005 || m.Load(0) < 0.4 {
		t.Errorf("with four times the traffic, utilization is %.3f and load %.3f, want 0.9 and the rise",
			m.Utilization(0), m.Load(0))
	}
}

func TestASampleAtCapacityIsALowerBound(t *testing.T) {
	for mb, want := range map[float64]bool{180: false, 200: true, 220: false} {
		if got := loadmodel.Of(newSurgeRig().observe(20, 0, mb, mb, mb)).Saturated(0); got != want {
			t.Errorf("at %.0f%%, saturated is %v", mb/2, got)
		}
	}
}

// Captured from real brokers, whose first measurement began before the traffic: they reported 18% to 29% of their NICs,
// and 47% a few seconds later. A surge to 110% then looked like one to 73%.
func TestAPartialFirstMeasurementIsCorrected(t *testing.T) {
	c := loadtest.New(80, 80, 80).Add("t/ns", 0, 90, 1).Add("t/ns", 1, 90, 1).Add("t/ns", 2, 90, 1)
	c.NIC = []float64{8e5, 8e5, 8e5}
	var tracker loadmodel.Tracker
	snap := c.Snapshot()
	for i, part := range []float64{0.4, 0.6, 0.5} {
		snap.Brokers[i].Load.BandwidthIn.Usage *= part
		snap.Brokers[i].Load.BandwidthOut.Usage *= part
	}
	tracker.Observe(snap)
	c.Now += 5000
	snap = c.Snapshot()
	tracker.Observe(snap)
	if got := loadmodel.Of(snap).Utilization(0); math.Abs(got-0.45) > 0.01 {
		t.Errorf("utilization is %.2f, want 0.45", got)
	}
}

func TestASampleLastsUntilStatisticsCoverIt(t *testing.T) {
	r := newSurgeRig()
	expect := func(when string, snap *balance.Snapshot, mb float64, quality loadstate.Quality) {
		t.Helper()
		if x := loadmodel.ReadingsOf(snap).Of(0); math.Abs(x.Traffic.Bytes()-mb*1e6) > 1 || x.Quality != quality {
			t.Errorf("%s: %.0f MB/s of quality %d, want %.0f of %d", when, x.Traffic.Bytes()/1e6, x.Quality, mb, quality)
		}
	}
	update := func(seconds int64, mb float64) *balance.Snapshot {
		b := &r.Bundles[0]
		b.Stats.MsgThroughputIn, b.Stats.MsgThroughputOut, b.MeasuredAt = mb*5e5, mb*5e5, r.Now+1000*seconds
		b.Stats.MsgRateIn, b.Stats.MsgRateOut = mb*500, mb*500
		return r.observe(seconds, 0)
	}
	expect("sampled", r.observe(40, 0, 220, 220, 220), 220, loadstate.Sampled)
	expect("corrected", r.observe(5, 0, 220, 150, 150), 150, loadstate.Sampled)
	expect("after an update that mixes in the time before", update(15, 130), 150, loadstate.Sampled)

	var command loadmodel.Tracker
	command.Adopt(r.observe(5, 0).History)
	snap := r.Snapshot()
	command.Observe(snap)
	expect("in a process that adopts the history", snap, 150, loadstate.Sampled)

	expect("after the next update", update(55, 100), 100, loadstate.Measured)
	if surges := r.observe(5, 0).History.Surges; surges != nil {
		t.Errorf("left over: %+v", surges)
	}
}

func TestAQuietSampleLowersOnlyWhatASampleHasRaised(t *testing.T) {
	r := newSurgeRig()
	r.Add("t/ns", 0, 40, 1).Bundles[3].MeasuredAt = r.Now
	r.observe(40, 0, 220, 220, 220)
	r.Now += 5000
	snap := r.Snapshot()
	quiet := loadstate.SampleWindow{Millis: 5000,
		Bundles: map[string][3]float64{r.Bundles[0].Name: {50e6, 50e6, 1e5}, r.Bundles[3].Name: {5e6, 5e6, 1e4}}}
	snap.Brokers[0].Sample = &loadstate.TrafficSample{Windows: []loadstate.SampleWindow{quiet, quiet, quiet}}
	snap.Brokers[0].SampleHeard = r.Now
	r.tracker.Observe(snap)
	near(t, "MB/s of the bundle that surged", loadmodel.Of(snap).Bundle(0).Bytes()/1e6, 100)
	near(t, "MB/s of its neighbor", loadmodel.Of(snap).Bundle(3).Bytes()/1e6, 40)
}

// A move just before the sample left the surge priced at twice a broker, and every destination looked full.
func TestANewSurgeIsMeasuredDespiteAMove(t *testing.T) {
	r := newSurgeRig()
	r.Add("t/ns", 0, 5, 1).Bundles[3].MeasuredAt = r.Now
	r.observe(10, 360)
	r.Bundles[3].Owner = loadtest.ID(1)
	m := loadmodel.Of(r.observe(20, 760, 400, 400, 400))
	near(t, "utilization", m.Utilization(0), 0.95)
	near(t, "load", m.Load(0), 0.95)
}

// Captured from real Extensible brokers: they reported 37% of their NICs for traffic that used 45%, and did not publish
// so small a correction. A surge to 110% then looked like one to 93%, and its relief left the broker overloaded.
func TestAStaleNICMeasurementDoesNotDiscountTraffic(t *testing.T) {
	for name, tc := range map[string]struct{ measured, minutes float64 }{
		"all is measured": {1, 0}, "as captured": {0.82, 1}, "a smaller shortfall": {0.93, 0},
		"most bypasses the NIC": {0.3, 0}, "the shortfall lasts": {0.82, 3},
	} {
		c := loadtest.New(80, 80, 80).Add("t/ns", 0, 90, 1).Add("t/ns", 1, 90, 1).Add("t/ns", 2, 90, 1)
		c.NIC = []float64{8e5, 8e5, 8e5}
		var tracker loadmodel.Tracker
		var snap *balance.Snapshot
		for range int(tc.minutes) + 1 {
			c.Now += 60_000
			snap = c.Snapshot()
			for _, b := range snap.Brokers {
				b.Load.BandwidthIn.Usage *= tc.measured
				b.Load.BandwidthOut.Usage *= tc.measured
			}
			tracker.Observe(snap)
		}
		m := loadmodel.Of(snap)
		near(t, name+": utilization", m.Utilization(0), 0.45)
		near(t, name+": what twice the traffic adds", m.UtilizationWith(0, m.Bundle(1))-m.Utilization(0), 0.45)
	}
}
