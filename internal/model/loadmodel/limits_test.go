package loadmodel_test

import (
	"math"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// probed lets time pass in which all brokers are probed, and one topic of each bundle waits as given, by bundle.
func (r *nicRig) probed(d time.Duration, waits map[int]float64) (snap *balance.Snapshot) {
	for end := r.Now + d.Milliseconds(); r.Now < end; {
		r.Now += 5000
		snap = r.Snapshot()
		for i, b := range r.Bundles {
			owner := &snap.Brokers[snap.BrokerIndex(b.Owner)]
			owner.Delay.Probe = 1
			owner.Waits = append(owner.Waits, loadstate.TopicWait{Bundle: b.Name, At: r.Now, Rate: 1, Delivery: waits[i],
				Since: r.Now})
		}
		r.tracker.Observe(snap)
	}
	return snap
}

// relieve plays a delay of a broker at so many inbound MB/s per bundle, and the move of its first bundle. Afterwards
// the topics wait as given, and the bundle returns. The result is the broker's limit a minute after the move.
func (r *nicRig) relieve(broker int, mb float64, waits map[int]float64) loadstate.ObservedLimit {
	r.probed(3*time.Minute, nil)
	r.waits(broker, 2000, map[int]float64{2 * broker: mb, 2*broker + 1: mb})
	r.Bundles[2*broker].Owner = loadtest.ID(2)
	defer func() { r.Bundles[2*broker].Owner = loadtest.ID(broker) }()
	return loadmodel.Of(r.probed(time.Minute, waits)).ObservedLimit(broker)
}

func life(l loadstate.ObservedLimit) time.Duration {
	return time.Duration(l.Until-l.At) * time.Millisecond
}

func TestALimitIsEarnedByARelief(t *testing.T) {
	const usual = 5 // inbound MB/s of a bundle
	for name, c := range map[string]struct {
		mb     []float64 // of each episode
		stated bool
		kind   loadstate.LimitKind
		life   time.Duration
	}{
		"traffic had grown":          {[]float64{12}, false, loadstate.LimitMeasured, 72 * time.Hour},
		"below a stated speed":       {[]float64{12}, true, loadstate.LimitMeasured, 30 * time.Minute},
		"twice below a stated speed": {[]float64{12, 11}, true, loadstate.LimitMeasured, 72 * time.Hour},
		"at the usual traffic":       {[]float64{usual}, false, loadstate.LimitMeasured, 30 * time.Minute},
		"twice at the usual traffic": {[]float64{usual, usual}, false, loadstate.LimitMeasured, 72 * time.Hour},
		"below the usual traffic":    {[]float64{2}, false, loadstate.LimitDegraded, 8 * time.Minute},
		"three times at one level":   {[]float64{2, 2, 2}, false, loadstate.LimitDegraded, 32 * time.Minute},
		"at different levels":        {[]float64{3, 1}, false, loadstate.LimitDegraded, 8 * time.Minute},
	} {
		r := newNICRig(4 * usual)
		if c.stated {
			r.tracker = *loadmodel.NewTracker(new(settings.Ballast), map[string]load.Capacity{"*": {BandwidthOut: 8e5}})
		}
		var l loadstate.ObservedLimit
		for _, mb := range c.mb {
			l = r.relieve(0, mb, nil)
		}
		if l.Kind != c.kind || life(l) != c.life || !l.Verified {
			t.Errorf("%s: the limit is %+v for %v, want %q for %v", name, l, life(l), c.kind, c.life)
		}
	}
}

func TestAReliefThatDoesNotHelpLeavesNoLimit(t *testing.T) {
	for name, waits := range map[string]map[int]float64{"the moved topic waits": {0: 3000}, "one that stays": {1: 3000}} {
		r := newNICRig(20)
		if l := r.relieve(0, 12, waits); l.Kind != loadstate.LimitCurrent {
			t.Errorf("%s: during the experiment, the limit is %+v", name, l)
		}
		r.Bundles[0].Owner = loadtest.ID(2)
		m := loadmodel.Of(r.probed(3*time.Minute, waits))
		for i := range 3 {
			if l := m.ObservedLimit(i); l.Kind != "" {
				t.Errorf("%s: broker %d has the limit %+v", name, i, l)
			}
		}
	}
}

func TestAForgottenLimitEndsItsPresumptionsAndIsNoRecurrence(t *testing.T) {
	r := newNICRig(20)
	first := r.relieve(0, 5, nil)
	before := r.probed(5*time.Second, nil)
	r.tracker.ForgetLimit(loadtest.ID(0))
	if l := loadmodel.Of(before).ObservedLimit(1); l.Kind != loadstate.LimitPresumed || l.From != loadtest.ID(0) {
		t.Errorf("in the earlier snapshot, a similar broker has the limit %+v", l)
	}
	if m := loadmodel.Of(r.probed(5*time.Second, nil)); m.ObservedLimit(0).Kind != "" || m.ObservedLimit(1).Kind != "" {
		t.Errorf("the limits are still %+v and %+v", m.ObservedLimit(0), m.ObservedLimit(1))
	}
	if second := r.relieve(0, 5, nil); life(second) != life(first) {
		t.Errorf("the next limit lasts %v, want %v", life(second), life(first))
	}
}

func TestConcurrentReliefsAreJudgedApart(t *testing.T) {
	r := newNICRig(20)
	r.probed(3*time.Minute, nil)
	for broker := range 2 {
		r.waits(broker, 2000, map[int]float64{2 * broker: 12, 2*broker + 1: 12})
		r.Bundles[2*broker].Owner = loadtest.ID(2)
	}
	m := loadmodel.Of(r.probed(time.Minute, map[int]float64{2: 3000}))
	if helped, failed := m.ObservedLimit(0), m.ObservedLimit(1); !helped.Verified || failed.Verified {
		t.Errorf("only the first relief has helped, but the limits are %+v and %+v", helped, failed)
	}
}

// Captured from real brokers with equal links: the second one to saturate had queued its writes, and its sample was 21%
// above its link. That also became the presumed limit of the third.
func TestASampleMustClearlyExceedAPresumedLimit(t *testing.T) {
	for sampled, want := range map[float64]float64{0.9: 0.9, 1.15: 1, 1.3: 1.3} { // times the first broker's
		r := newNICRig(20)
		first, second := r.relieve(0, 12, nil), r.relieve(1, 12*sampled, nil)
		if got := second.Value / first.Value; second.Kind != loadstate.LimitMeasured || math.Abs(got-want) > 0.01 {
			t.Errorf("at %v times the traffic, the limit is %+v, want %v times %v", sampled, second, want, first.Value)
		}
	}
}

func TestAPresumedLimitOverloadsNoBroker(t *testing.T) {
	r := newNICRig(20)
	r.relieve(0, 12, nil)
	r.Add("t/large", 1, 30, 1)
	snap := r.probed(time.Minute, nil)
	if m := loadmodel.Of(snap); m.ObservedLimit(1).Kind != loadstate.LimitPresumed || m.Overloaded(1) ||
		!m.LacksRoom(1) || m.LacksRoom(2) {
		t.Errorf("it is at %.2f of %+v", m.Utilization(1), m.ObservedLimit(1))
	}
}

func TestAPresumedLimitKeepsNoClientsWaiting(t *testing.T) {
	r := newNICRig(20)
	r.relieve(0, 12, nil)
	r.Add("t/full", 1, 30, 1).Add("t/larger", 2, 60, 1)
	if m := loadmodel.Of(r.probed(time.Minute, nil)); !m.LacksRoom(1) || m.ObservedLimit(2).Kind != "" {
		t.Errorf("the limits are %+v and %+v", m.ObservedLimit(1), m.ObservedLimit(2))
	}
	var snap *balance.Snapshot
	for range 4 {
		snap = r.waits(0, 2000, map[int]float64{0: 12, 1: 12})
	}
	if m := loadmodel.Of(snap); m.LacksRoom(1) || m.Utilization(1) > 0.7 {
		t.Errorf("no bundle could leave for 20s, and the peer is still at %.2f of %+v", m.Utilization(1), m.ObservedLimit(1))
	}
}

// The bundle that stays had a small part of a full link for as long as the other one was there.
func TestALimitCountsTheBundlesThatLeftOverTheWholeSample(t *testing.T) {
	limit := func(leaves bool) float64 {
		r := newNICRig(20)
		r.probed(3*time.Minute, nil)
		stays, other := r.Bundles[0].Name, r.Bundles[1].Name
		last := map[string][3]float64{stays: {2e6, 2e6, 4000}, other: {22e6, 22e6, 44_000}}
		windows := []loadstate.SampleWindow{{Millis: 5000, Bundles: last}, {Millis: 5000, Bundles: last}}
		if leaves {
			r.Bundles[1].Owner = loadtest.ID(2)
			windows[1].Bundles = map[string][3]float64{stays: {24e6, 24e6, 48_000}}
		}
		snap := r.waits(0, 2000, nil, func(b *balance.Broker) { b.Sample.Windows = windows })
		return loadmodel.Of(snap).ObservedLimit(0).Value
	}
	if with, without := limit(false), limit(true); with == 0 || math.Abs(without/with-1) > 0.01 {
		t.Errorf("the limit is %.0f kbit/s after a bundle has left, but %.0f if it stays", without, with)
	}
}

func TestAReliefVerifiesNoLimitThatItsBrokerHasSinceExceeded(t *testing.T) {
	for _, exceeds := range []bool{false, true} {
		r := newNICRig(20)
		r.probed(3*time.Minute, nil)
		r.waits(0, 2000, map[int]float64{0: 3, 1: 3})
		r.Bundles[0].Owner = loadtest.ID(2)
		r.probed(5*time.Second, map[int]float64{1: 3000})
		if exceeds {
			r.scale(4)
		}
		r.probed(130*time.Second, map[int]float64{1: 3000}) // until a report covers that
		if l := loadmodel.Of(r.probed(30*time.Second, nil)).ObservedLimit(0); l.Verified == exceeds {
			t.Errorf("exceeded: %v; the limit is %+v", exceeds, l)
		}
	}
}
