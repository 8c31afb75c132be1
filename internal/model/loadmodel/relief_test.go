package loadmodel_test

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestABrokerThatLacksCPUIsFullBeforeTheMeanOfItsReadings(t *testing.T) {
	r := newNICRig(20)
	calm := loadstate.CPUWindow{Millis: 5000, CPU: r.Snapshot().Brokers[0].Load.CPU.Usage}
	m := loadmodel.Of(r.waits(0, 3000, map[int]float64{0: 6, 1: 6}, func(b *balance.Broker) {
		b.Delay.Cause, b.Delay.Evidence, b.Delay.Since = loadstate.CauseCPU, loadstate.EvidenceStall, r.Now-5000
		windows := append(slices.Repeat([]loadstate.CPUWindow{calm}, 30), loadstate.CPUWindow{Millis: 5000, CPU: 6000})
		b.CPU, b.CPUHeard = &loadstate.CPUReadings{Version: 1, Windows: windows}, r.Now
	}))
	if got := m.Utilization(0); m.Relief(0) != loadstate.ReliefDue || math.Abs(got-1) > 0.01 {
		t.Errorf("its relief is %q at %.2f of %+v, want it due at 1", m.Relief(0), got, m.ObservedLimit(0))
	}
}

func TestACatchUpCorrectsALimitThatIsTooLow(t *testing.T) {
	for mb, factor := range map[float64]float64{24: 1, 48: 2} {
		r := newNICRig(20)
		r.probed(3*time.Minute, nil)
		first := loadmodel.Of(r.waits(0, 2000, map[int]float64{0: 12, 1: 12})).ObservedLimit(0)
		r.Bundles[0].Owner = loadtest.ID(2)
		for range 2 {
			r.waits(0, 2000, map[int]float64{1: mb}, func(b *balance.Broker) { b.Delay.State = balance.DelayCatchingUp })
		}
		l := loadmodel.Of(r.probed(time.Minute, nil)).ObservedLimit(0)
		if !l.Verified || math.Abs(l.Value/first.Value-factor) > 0.05 {
			t.Errorf("after a catch-up at %v MB/s, the limit is %+v, want %v times %.0f", mb, l, factor, first.Value)
		}
	}
}

func TestAWaitDoesNotFollowItsBundleToAFullBroker(t *testing.T) {
	for ownWait, want := range map[float64]loadstate.Relief{0: loadstate.ReliefFollows, 5000: loadstate.ReliefDue} {
		r := newNICRig(20)
		unprobed := func(b *balance.Broker) { b.Delay.Evidence = loadstate.EvidenceApplications }
		r.waits(0, 2000, map[int]float64{0: 12, 1: 12}, unprobed)
		r.Bundles[0].Owner = loadtest.ID(2)
		var snap *balance.Snapshot
		for range 8 {
			r.Now += 5000
			snap = r.Snapshot()
			snap.Brokers[0].Delay = fullLink(r.Now-60_000, 2000)
			unprobed(&snap.Brokers[0])
			snap.Brokers[2].Waits = []loadstate.TopicWait{{Bundle: r.Bundles[0].Name, At: r.Now, Delivery: 5000},
				{Bundle: r.Bundles[4].Name, At: r.Now, Delivery: ownWait}}
			r.tracker.Observe(snap)
		}
		if got := loadmodel.Of(snap).Relief(0); got != want {
			t.Errorf("the destination's own topics wait %vms, and the source's relief is %q, want %q", ownWait, got, want)
		}
	}
}

func TestDemandIsUnknownUntilAReliefIsVerified(t *testing.T) {
	r := newNICRig(20)
	r.waits(0, 2000, map[int]float64{0: 12, 1: 12})
	r.Bundles[0].Owner = loadtest.ID(2)
	during := loadmodel.Of(r.probed(5*time.Second, nil)).Understated(0)
	if after := loadmodel.Of(r.probed(time.Minute, nil)).Understated(0); !during || after {
		t.Errorf("its demand is understated during the relief: %v, and afterwards: %v", during, after)
	}
}

func TestClientsCatchUpAfterAStallBeforeAnyCheckShowsIt(t *testing.T) {
	r := newNICRig(20)
	for since := r.Now; r.Now < since+20_000; {
		r.Now += 5000
		snap := r.Snapshot()
		snap.Brokers[0].Delay = stall(since)
		r.tracker.Observe(snap)
	}
	if soon, late := loadmodel.CatchingUp(r.run(10), 0), loadmodel.CatchingUp(r.run(60), 0); !soon || late {
		t.Errorf("they are catching up after 10s: %v, and after 70s: %v", soon, late)
	}
}
