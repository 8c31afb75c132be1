package loadmodel_test

import (
	"math"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func fullLink(since int64, wait float64) balance.Delay {
	return balance.Delay{State: balance.DelayWaiting, Since: since, Probe: 100, Wait: wait, Cause: loadstate.CauseLink,
		Evidence: loadstate.EvidenceQueue}
}

func stall(since int64) balance.Delay {
	return balance.Delay{State: balance.DelayWaiting, Since: since, Stalled: true, Cause: loadstate.CauseCPU,
		Evidence: loadstate.EvidenceStall}
}

// waits observes a broker whose clients have waited for some ms, and whose sample has the given inbound MB/s by bundle.
func (r *nicRig) waits(broker int, wait float64, mb map[int]float64,
	changes ...func(*balance.Broker)) *balance.Snapshot {
	r.Now += 5000
	snap, served := r.Snapshot(), map[string][3]float64{}
	for i, x := range mb {
		served[r.Bundles[i].Name] = [3]float64{x * 1e6, x * 1e6, x * 2000}
	}
	b := &snap.Brokers[broker]
	b.Delay = fullLink(r.Now-10_000, wait)
	b.Sample, b.SampleHeard = &loadstate.TrafficSample{Windows: []loadstate.SampleWindow{{Millis: 5000,
		Bundles: served}}}, r.Now
	for _, change := range changes {
		change(b)
	}
	r.tracker.Observe(snap)
	return snap
}

// Captured from real brokers: after an evacuation, one of nine equal bundles had almost half of the sample. It moved
// alone, and its destination then seemed too full for more.
func TestABacklogIsNotOneBundlesDemand(t *testing.T) {
	for name, c := range map[string]struct {
		relieved        bool
		wait, own, want float64
	}{
		"a long backlog has arrived": {true, 50_000, 80, 90 * 12.5 / (45 + 12.5 + 12.5)},
		"producers are held back":    {true, 50_000, 50, 12.5},
		"a surge follows a relief":   {true, 2000, 80, 80},
		"a long surge of its own":    {false, 50_000, 80, 80},
	} {
		r := newNICRig(50)
		if c.relieved {
			r.waits(0, 2000, map[int]float64{0: 45, 1: 45})
			r.Bundles[0].Owner, r.Bundles[0].MeasuredAt = r.Bundles[2].Owner, r.Now // no newer statistics come
			r.run(35)
		} else {
			r.Bundles[0].Owner = r.Bundles[2].Owner
		}
		m := loadmodel.Of(r.waits(1, c.wait, map[int]float64{0: 5, 2: c.own, 3: 5}))
		if got := m.Bundle(2).BytesIn / 1e6; m.Relief(1) != loadstate.ReliefDue || math.Abs(got-c.want) > 0.1 {
			t.Errorf("%s: relief is %q, and the bundle needs %.1f MB/s, want %v", name, m.Relief(1), got, c.want)
		}
	}
}

// Captured from real brokers: the backlog of an evacuation filled a destination's link while reports understated NIC
// usage. The delay seemed to follow the bundles, so that broker was not relieved.
func TestAFullDestinationDoesNotBlameItsNewBundles(t *testing.T) {
	for mb, want := range map[float64]loadstate.Relief{16: loadstate.ReliefDue, 8: loadstate.ReliefFollows} {
		r := newNICRig(160)
		r.Now += 5000
		probed := r.Snapshot()
		probed.Brokers[1].Delay.Probe = 1 // it has carried 80% of its NIC without a delay
		r.tracker.Observe(probed)
		r.scale(0.3)
		r.run(600, 0.16, 0.16, 0.16)
		r.waits(0, 2000, map[int]float64{0: 45, 1: 45})
		r.Bundles[0].Owner = r.Bundles[2].Owner
		r.run(30, 0.16, 0.16, 0.16)
		snap := r.waits(1, 20_000, map[int]float64{0: mb, 2: mb, 3: mb}, func(b *balance.Broker) {
			b.Delay.Evidence, b.Waits = loadstate.EvidenceThroughput, []loadstate.TopicWait{{Bundle: r.Bundles[0].Name,
				Write: 20_000}}
		})
		if got := loadmodel.Of(snap).Relief(1); got != want {
			t.Errorf("at %v MB/s per bundle, relief is %q, want %q", mb, got, want)
		}
	}
}

// Captured from real brokers after a storage outage: reports showed resent messages, and few writes to bookies. Without
// the resent ones, a broker seemed far below the limit at which its clients waited, and was not relieved for 44s.
func TestADelayedBrokerIsFullAfterAnOutage(t *testing.T) {
	r := newNICRig(50)
	for range 120 {
		r.Now += 5000
		snap := r.Snapshot()
		for i := range snap.Brokers {
			snap.Brokers[i].Load.BandwidthIn.Usage, snap.Brokers[i].Load.BandwidthOut.Usage = 8e5*0.36, 8e5*0.2
		}
		r.tracker.Observe(snap)
	}
	r.tracker.NoteOutage(r.Now)
	m := loadmodel.Of(r.waits(0, 3000, map[int]float64{0: 22, 1: 22}))
	if got, limit := m.Utilization(0), m.ObservedLimit(0); math.Abs(got-1) > 0.05 || limit.Kind != loadstate.LimitCurrent {
		t.Errorf("it is at %.2f of %+v, want it full, and no lasting limit", got, limit)
	}
}

// Captured from real brokers: a surge began while an evacuation was in flight, and its relief waited 45s for the
// backlog of the evacuated bundles to pass.
func TestArrivalsDoNotPostponeTheReliefOfAnEarlierDelay(t *testing.T) {
	for earlier, want := range map[float64]loadstate.Relief{4000: loadstate.ReliefDue, 100: loadstate.ReliefMeasuring} {
		r := newNICRig(50)
		r.Now += 5000
		snap := r.Snapshot()
		snap.Brokers[0].Delay = stall(r.Now - 15_000)
		snap.Brokers[1].Delay = balance.Delay{State: balance.DelaySuspected, Since: r.Now - 3000, Wait: earlier}
		r.tracker.Observe(snap)
		r.Bundles[0].Owner = r.Bundles[2].Owner
		if got := loadmodel.Of(r.waits(1, 9000, map[int]float64{2: 25, 3: 25})).Relief(1); got != want {
			t.Errorf("after a wait of %vms, relief is %q, want %q", earlier, got, want)
		}
	}
}

func TestADestinationThatStallsIsEvacuatedAfterItsBacklog(t *testing.T) {
	for _, sourceFailed := range []bool{false, true} {
		r := newNICRig(50)
		stalls := func(broker int, stalled bool) loadstate.Relief {
			r.Now += 5000
			snap := r.Snapshot()
			if snap.Brokers[broker].Delay = fullLink(r.Now-15_000, 2000); stalled {
				snap.Brokers[broker].Delay = stall(r.Now - 15_000)
			}
			r.tracker.Observe(snap)
			return loadmodel.Of(snap).Relief(broker)
		}
		stalls(0, sourceFailed)
		r.Bundles[0].Owner = r.Bundles[2].Owner
		r.run(35)
		if got := stalls(1, true); (got == loadstate.ReliefFailing) == sourceFailed {
			t.Errorf("the source has failed: %v; the destination's relief is %q", sourceFailed, got)
		}
	}
}

// Captured from real brokers: the move of Ballast's own topics postponed an evacuation.
func TestAMovedSystemBundlePostponesNoRelief(t *testing.T) {
	for namespace, want := range map[string][2]loadstate.Relief{
		"pulsar/system": {loadstate.ReliefFailing, loadstate.ReliefDue},
		"t/other":       {loadstate.ReliefMeasuring, loadstate.ReliefMeasuring},
	} {
		r := newNICRig(50)
		r.Add(namespace, 0, 0, 0)
		r.run(300)
		since := r.Now
		delayed := func(d balance.Delay) loadstate.Relief {
			r.Now += 5000
			snap := r.Snapshot()
			snap.Brokers[0].Delay = d
			r.tracker.Observe(snap)
			return loadmodel.Of(snap).Relief(0)
		}
		delayed(balance.Delay{State: balance.DelayCatchingUp, Since: since, Cause: loadstate.CauseLink})
		r.Bundles[6].Owner = r.Bundles[2].Owner
		source := delayed(stall(since))
		destination := loadmodel.Of(r.waits(1, 2000, map[int]float64{2: 45, 3: 45})).Relief(1)
		if got := [2]loadstate.Relief{source, destination}; got != want {
			t.Errorf("after a move in %s, the source and the destination are %q, want %q", namespace, got, want)
		}
	}
}

func TestASampleStandsInForMissingStatistics(t *testing.T) {
	r := newNICRig(50)
	r.Add("t/new", 0, 0, 0).Bundles[6].Known = false
	r.run(300)
	r.waits(0, 2000, map[int]float64{0: 20, 1: 20, 6: 50})
	if got := loadmodel.Of(r.run(5)).Bundle(6).BytesIn; got != 50e6 {
		t.Errorf("the bundle receives %v bytes/s, want those of its sample", got)
	}
}

func TestShorterQueuesUnderBackPressureAreNoRecovery(t *testing.T) {
	for _, paused := range []bool{false, true} {
		r := newNICRig(50)
		r.run(300)
		r.Now += 5000
		snap := r.Snapshot()
		snap.Brokers[0].Delay = balance.Delay{State: balance.DelayCatchingUp, Since: r.Now - 6000, Cause: loadstate.CauseLink,
			Evidence: loadstate.EvidenceQueue}
		snap.Brokers[0].Waits = []loadstate.TopicWait{{Write: 500, Paused: paused}}
		r.tracker.Observe(snap)
		if got := loadmodel.Of(snap).Relief(0); (got == loadstate.ReliefCatchUp) == paused {
			t.Errorf("with paused producers %v, the relief is %q", paused, got)
		}
	}
}
