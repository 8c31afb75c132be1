package loadmodel_test

import (
	"math"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// nicRig has three brokers with two bundles each, whose NICs limit them. 2 MB/s are 1% of a NIC.
type nicRig struct {
	*loadtest.Cluster
	tracker loadmodel.Tracker
}

func newNICRig(mb float64) *nicRig {
	r := &nicRig{Cluster: loadtest.New(80, 80, 80)}
	r.NIC = []float64{8e5, 8e5, 8e5}
	for i := range 6 {
		r.Add("t/ns", i/2, mb/2, 1)
	}
	r.run(300)
	return r
}

func (r *nicRig) scale(factor float64) {
	for i := range r.Bundles {
		x := &r.Bundles[i].Stats
		x.MsgThroughputIn, x.MsgThroughputOut = factor*x.MsgThroughputIn, factor*x.MsgThroughputOut
		x.MsgRateIn, x.MsgRateOut = factor*x.MsgRateIn, factor*x.MsgRateOut
	}
}

// run lets time pass. The first brokers report the given fractions of their NICs, and the others the truth.
func (r *nicRig) run(seconds int, nic ...float64) (snap *balance.Snapshot) {
	for range seconds / 5 {
		r.Now += 5000
		snap = r.Snapshot()
		for i, x := range nic {
			snap.Brokers[i].Load.BandwidthIn.Usage, snap.Brokers[i].Load.BandwidthOut.Usage = 8e5*x, 8e5*x
		}
		r.tracker.Observe(snap)
	}
	return snap
}

func wantUtilization(t *testing.T, when string, snap *balance.Snapshot, broker int, want float64) {
	t.Helper()
	if got := loadmodel.Of(snap).Utilization(broker); math.Abs(got-want) > 0.02 {
		t.Errorf("%s: %s is at %.2f, want %.2f", when, snap.Brokers[broker].ID, got, want)
	}
}

// Captured from real brokers: a surge had ended, and the first reports to cover its relief had the new traffic but the
// NIC usage of the minute before. The next moves froze that price, and a broker at 70% showed 92% for two minutes.
func TestNICUsageOfAnEarlierMinuteDoesNotPriceTraffic(t *testing.T) {
	r := newNICRig(136)
	swap := func() { r.Bundles[0].Owner, r.Bundles[2].Owner = r.Bundles[2].Owner, r.Bundles[0].Owner }
	swap()
	r.run(120)
	r.scale(0.7)
	wantUtilization(t, "after the surge", r.run(20, 0.68, 0.68, 0.68), 0, 0.476)
	swap()
	r.scale(1 / 0.7)
	wantUtilization(t, "in the next one", r.run(60, 0.476, 0.476, 0.476), 0, 0.68)
}

func TestANICReportThatCoversTheMovesOutranksThePrediction(t *testing.T) {
	for _, reported := range []float64{0.76, 0.82} {
		r := newNICRig(90)
		r.Bundles[2].Owner = loadtest.ID(0)
		wantUtilization(t, "predicted", r.run(110, reported), 0, 0.675)
		wantUtilization(t, "covered", r.run(20, reported), 0, reported)
	}
}

func TestAReportedNICOverloadDoesNotWait(t *testing.T) {
	wantUtilization(t, "at once", newNICRig(90).run(5, 0.95), 0, 0.95)
}

func TestASampleMustBeOverloadedBeyondItsMargin(t *testing.T) {
	for margin, want := range map[float64]float64{40e6: 1.1, 60e6: 0.45} {
		r := newSurgeRig()
		r.Now += 20_000
		snap, sample := r.Snapshot(), &loadstate.TrafficSample{Version: 1}
		for range 3 {
			sample.Windows = append(sample.Windows, loadstate.SampleWindow{Millis: 5000, Margin: margin,
				Bundles: map[string][3]float64{r.Bundles[0].Name: {110e6, 110e6, 220e3}}})
		}
		snap.Brokers[0].Sample, snap.Brokers[0].SampleHeard = sample, r.Now
		r.tracker.Observe(snap)
		wantUtilization(t, "sampled", snap, 0, want)
	}
}

func TestALastingExcessIsLearnedWhileTrafficKeepsChanging(t *testing.T) {
	r := newNICRig(90)
	for range 5 {
		r.scale(1.25)
		r.run(60, 0.5625+0.15)
		r.scale(0.8)
		r.run(60, 0.45+0.15)
	}
	wantUtilization(t, "after ten minutes", r.run(5, 0.6), 0, 0.6)
}

// Captured from real brokers after an outage: their reports priced a byte at 0.64, so a full link seemed to end far
// below its true speed.
func TestNICUsageOfAnEarlierMinuteSetsNoLastingLimit(t *testing.T) {
	for growth, want := range map[float64]bool{2: false, 1.1: true} {
		r := newNICRig(50)
		r.run(600, 0.16, 0.16, 0.16)
		r.Now += 5000
		snap, served := r.Snapshot(), map[string][3]float64{}
		for i := range snap.Brokers {
			snap.Brokers[i].Load.BandwidthIn.Usage, snap.Brokers[i].Load.BandwidthOut.Usage = 8e5*0.16, 8e5*0.16
		}
		for _, b := range r.Bundles[:2] {
			x := b.Stats
			served[b.Name] = [3]float64{growth * x.MsgThroughputIn, growth * x.MsgThroughputOut, growth * x.MsgRateIn}
		}
		b := &snap.Brokers[0]
		b.Delay = fullLink(r.Now-10_000, 5000)
		b.Sample = &loadstate.TrafficSample{Windows: []loadstate.SampleWindow{{Millis: 5000, Bundles: served}}}
		b.SampleHeard = r.Now
		r.tracker.Observe(snap)
		if h := snap.History.Brokers[b.ID].Delay; h.Limit.Kind != loadstate.LimitCurrent || h.Episode.Tested != want {
			t.Errorf("at %v times its traffic: %+v, want a current limit that can be verified: %v", growth, h, want)
		}
	}
}
