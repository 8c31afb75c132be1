package loadmodel_test

import (
	"math"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

func TestMovesDoNotKeepTheDemandOfASurgeThatIsOver(t *testing.T) {
	r := newNICRig(100)
	r.waits(0, 20_000, map[int]float64{0: 45, 1: 45})
	r.scale(0.5)
	var snap *balance.Snapshot
	for i := range 8 {
		r.Bundles[0].Owner = loadtest.ID((i + 1) % 3)
		snap = r.probed(15*time.Second, nil)
	}
	for i, b := range r.Bundles {
		near(t, "MB/s of "+b.Name, loadmodel.Of(snap).Bundle(i).BytesIn/1e6, 12.5)
	}
}

func TestStatisticsOfACatchUpAreAnUpperBound(t *testing.T) {
	r := newNICRig(50)
	r.tracker.NoteOutage(r.Now)
	r.scale(0.5)
	near(t, "MB/s while they cover the outage", loadmodel.Of(r.run(40)).Bundle(0).BytesIn/1e6, 12.5)
	near(t, "MB/s afterwards", loadmodel.Of(r.run(10)).Bundle(0).BytesIn/1e6, 6.25)
}

func TestABundleWithoutTopicsHasNoTraffic(t *testing.T) {
	for _, listed := range []bool{false, true} {
		r := newNICRig(50)
		r.Bundles[0].Stats, r.Bundles[0].Known = event.NamespaceBundleStats{}, listed
		if got := loadmodel.Of(r.run(5)).Bundle(0).Bytes(); got != 0 {
			t.Errorf("still listed: %v; it has %v bytes/s", listed, got)
		}
	}
}

func TestStatisticsRefuteASampleBeforeTheyCoverIt(t *testing.T) {
	r := newSurgeRig()
	r.observe(20, 0, 220, 220, 220)
	r.Bundles[0].Stats, r.Bundles[0].MeasuredAt = statsOf(30), r.Now+30_000
	near(t, "MB/s", loadmodel.Of(r.observe(30, 0)).Bundle(0).Bytes()/1e6, 30)
}

func TestASampleAfterADelayLowersOnlyWhatASampleHasRaised(t *testing.T) {
	r := newNICRig(50)
	r.waits(0, 2000, map[int]float64{0: 45})
	snap := r.waits(0, 0, map[int]float64{0: 20, 1: 5}, func(b *balance.Broker) { b.Delay = balance.Delay{Probe: 1} })
	near(t, "MB/s of the bundle that surged", loadmodel.Of(snap).Bundle(0).BytesIn/1e6, 20)
	near(t, "MB/s of its neighbor", loadmodel.Of(snap).Bundle(1).BytesIn/1e6, 12.5)
}

func TestStuckTopicsKeepOnlyTheirOwnBundlesDemand(t *testing.T) {
	r := newNICRig(50)
	r.scale(0.5)
	r.Now += 5000
	snap := r.Snapshot()
	snap.Brokers[0].Sweep = &loadstate.Sweep{Checked: r.Now,
		Stuck: []loadstate.StuckTopic{{Bundle: r.Bundles[0].Name, Since: r.Now}}}
	r.tracker.Observe(snap)
	near(t, "MB/s of their bundle", loadmodel.Of(snap).Bundle(0).BytesIn/1e6, 12.5)
	near(t, "MB/s of its neighbor", loadmodel.Of(snap).Bundle(1).BytesIn/1e6, 6.25)
}

func TestAnEarlyDelayKeepsTheMeasuredPrice(t *testing.T) {
	for _, quorum := range []float64{0, 2} {
		r := newNICRig(20).restart(quorum)
		r.report(40, 1, 4)
		r.Now += 5000
		snap := r.Snapshot() // its reports lack the writes to bookies
		for i := range snap.Brokers {
			snap.Brokers[i].Delay = fullLink(r.Now-10_000, 2000)
		}
		r.tracker.Observe(snap)
		wantCopies(t, "in the delay", snap, 3, 0.01)
	}
}

func TestAFullClusterKeepsWhatItsLinksHaveShown(t *testing.T) {
	r := newNICRig(20)
	r.probed(3*time.Minute, nil)
	r.Now += 5000
	snap := r.Snapshot()
	for i := range snap.Brokers {
		b, served := &snap.Brokers[i], map[string][3]float64{}
		for _, k := range b.Bundles {
			served[snap.Bundles[k].Name] = [3]float64{12e6, 12e6, 24_000}
			b.Waits = append(b.Waits, loadstate.TopicWait{Rate: 12e6, Growth: 2.4, Delivery: 3000})
		}
		b.Delay, b.SampleHeard = fullLink(r.Now-10_000, 3000), r.Now
		b.Sample = &loadstate.TrafficSample{Windows: []loadstate.SampleWindow{{Millis: 5000, Bundles: served}}}
	}
	if r.tracker.Observe(snap); !loadmodel.Full(snap) {
		t.Fatal("the cluster is not full")
	}
	r.Now += 5000
	snap = r.Snapshot()
	for i := range snap.Brokers {
		snap.Brokers[i].Waits = []loadstate.TopicWait{{Rate: 5e6, Growth: 1}}
	}
	r.tracker.Observe(snap)
	m := loadmodel.Of(r.probed(10*time.Minute, nil))
	for i := range 3 {
		if l := m.ObservedLimit(i); l.Kind != loadstate.LimitMeasured || math.Abs(l.Value/192_000-1) > 0.01 {
			t.Errorf("broker %d has the limit %+v, want 192,000 kbit/s", i, l)
		}
	}
}

func TestConsumersThatCatchUpAskForWhatIsSent(t *testing.T) {
	r := newNICRig(50)
	r.Bundles[0].Stats.MsgThroughputOut = 1e6
	near(t, "MB/s while they lag", loadmodel.Of(r.run(60)).Bundle(0).BytesOut/1e6, 1)
	r.tracker.NoteOutage(r.Now)
	r.Bundles[0].Stats.MsgThroughputOut = 30e6
	near(t, "MB/s in their catch-up", loadmodel.Of(r.run(20)).Bundle(0).BytesOut/1e6, 12.5)
}
