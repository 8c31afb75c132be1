package loadmodel_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// besideASurge observes a surge on broker 0, whose clients wait 20s. Broker 1 has had a delay for some ms, and a sample
// of so many inbound MB/s on each of its two bundles. Their statistics say the usual MB/s.
func besideASurge(usual float64, d balance.Delay, age int64, mb float64) *loadmodel.Model {
	r := newNICRig(4 * usual)
	r.Now += 5000
	snap := r.Snapshot()
	d.Since, d.Probe = r.Now-age, 50
	snap.Brokers[0].Delay = fullLink(r.Now-10_000, 20_000)
	snap.Brokers[1].Delay = d
	for broker, x := range []float64{14, mb} {
		b, served := &snap.Brokers[broker], map[string][3]float64{}
		for _, i := range b.Bundles {
			served[snap.Bundles[i].Name] = [3]float64{x * 1e6, x * 1e6, x * 2000}
		}
		b.Sample, b.SampleHeard = &loadstate.TrafficSample{Windows: []loadstate.SampleWindow{{Millis: 5000,
			Bundles: served}}}, r.Now
	}
	r.tracker.Observe(snap)
	return loadmodel.Of(snap)
}

// Captured from real brokers: a surge slowed the probes of both destinations. Their samples were ignored, so they
// seemed to be at 80% and 88% instead of 45%, and the relief left the source overloaded.
func TestASuspectedDestinationIsSizedByItsSample(t *testing.T) {
	for name, c := range map[string]struct {
		wait, stall, want float64
	}{
		"its clients do not wait":        {436, 0, 3e6},
		"its producers may be held back": {2000, 0, 5e6},
		"it may be starved":              {0, 300, 5e6},
	} {
		m := besideASurge(5, balance.Delay{State: balance.DelaySuspected, Wait: c.wait, Stall: c.stall}, 4000, 3)
		if got := m.Bundle(2).BytesIn; got != c.want {
			t.Errorf("%s: its bundle receives %v bytes/s, want %v", name, got, c.want)
		}
	}
}

// Captured from real brokers: during a relief, the clients of a destination at 45% waited 741ms. That became its limit,
// so it shed 8 topics, and the cluster had no room left for the surge.
func TestASurgeSetsNoLimitOnItsPeers(t *testing.T) {
	for _, cause := range []loadstate.Cause{loadstate.CauseStorage, loadstate.CauseUnknown, loadstate.CauseNone} {
		for _, mb := range []float64{3, 5, 9} {
			m := besideASurge(5, balance.Delay{State: balance.DelayWaiting, Wait: 741, Cause: cause}, 13_000, mb)
			if got := m.ObservedLimit(1).Kind; got != loadstate.LimitPresumed || m.Relief(1) == loadstate.ReliefDue {
				t.Errorf("%q at %v MB/s: its limit is %q, and its relief is %q", cause, mb, got, m.Relief(1))
			}
			if m.Relief(0) != loadstate.ReliefDue {
				t.Errorf("%q at %v MB/s: the relief of the surge is %q", cause, mb, m.Relief(0))
			}
		}
	}
}

func TestAFullPeerIsRelievedBesideASurge(t *testing.T) {
	m := besideASurge(48, fullLink(0, 741), 13_000, 48)
	if got := m.Relief(1); got != loadstate.ReliefDue {
		t.Errorf("at %.2f of its NIC, its relief is %q", m.Utilization(1), got)
	}
}
