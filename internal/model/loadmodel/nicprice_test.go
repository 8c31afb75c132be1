package loadmodel_test

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// restart gives the rig a new tracker that knows the write quorum.
func (r *nicRig) restart(quorum float64) *nicRig {
	r.tracker = loadmodel.Tracker{Delays: loadmodel.DelayRules{Copies: quorum}}
	return r
}

// report lets time pass in which all NICs receive and send these multiples of the inbound traffic.
func (r *nicRig) report(seconds int, in, out float64) (snap *balance.Snapshot) {
	for range seconds / 5 {
		r.Now += 5000
		snap = r.Snapshot()
		for _, b := range snap.Brokers {
			b.Load.BandwidthIn.Usage *= in
			b.Load.BandwidthOut.Usage *= out
		}
		r.tracker.Observe(snap)
	}
	return snap
}

func wantCopies(t *testing.T, when string, snap *balance.Snapshot, want, within float64) {
	t.Helper()
	if got := loadmodel.NewScale(snap).NICPrices(); math.Abs(got.Bookies-want) > within || got.Out != 1 {
		t.Fatalf("%s: the price is %+v, want %v copies", when, got, want)
	}
}

func TestNICPriceStartsFromTheWriteQuorum(t *testing.T) {
	wantCopies(t, "idle", newNICRig(0.01).restart(3).report(60, 20, 20), 3, 0)
	wantCopies(t, "non-persistent topics", newNICRig(20).restart(3).report(5, 1, 1), 0, 0)

	r := newNICRig(20).restart(1) // the figures of the recording modular-queueing-link
	wantCopies(t, "a partial first measurement", r.report(40, 0.9, 1.67), 1, 0)
	wantCopies(t, "a whole one", r.report(5, 1.2, 2.24), 1.24, 0.01)
}

func TestAFirstMeasurementReplacesTheGuessIfItCoversTheTraffic(t *testing.T) {
	for counted, want := range map[float64]float64{0.3: 1, 1: 1.5, 2: 3} { // 2 is a bonded interface
		r := newNICRig(20).restart(1)
		young := r.Snapshot()
		for _, b := range young.Brokers {
			b.Load.CPU.Usage, b.Load.BandwidthIn.Usage, b.Load.BandwidthOut.Usage = 3.5e-7, 0, 0
		}
		r.tracker.Observe(young)
		wantCopies(t, "before it", young, 1, 0)
		near(t, "the price of copies", loadmodel.NewScale(r.report(5, counted, 2.5*counted)).NICPrices().Bookies, want)
	}
}

func TestOverheadOfLightTrafficDoesNotPriceHeavyTraffic(t *testing.T) {
	r := newNICRig(0.5).restart(2)
	r.report(1200, 4, 6)
	r.scale(80)
	wantCopies(t, "at the first report", r.report(5, 1, 3), 2, 0.01)
}

func TestNICPriceFollowsADriftSlowlyAndAChangeOnceItLasts(t *testing.T) {
	r := newNICRig(20).restart(2)
	r.report(900, 1, 3)
	wantCopies(t, "a minute of drift", r.report(60, 1, 3.2), 2, 0.02)
	wantCopies(t, "45 minutes of it", r.report(2640, 1, 3.2), 2.2, 0.02)
	wantCopies(t, "a new quorum", r.report(110, 1, 4), 2.2, 0.02)
	wantCopies(t, "two minutes of it", r.report(10, 1, 4), 3, 0.02)
}

func TestNICPriceIgnoresAnOffsetBetweenTheTimers(t *testing.T) {
	for seed := range uint64(5) {
		r, rnd, level := newNICRig(20).restart(2), rand.New(rand.NewPCG(seed, 0)), 1.0
		r.report(300, 1, 3)
		offset := 10 + 10*int(seed)
		for range 30 {
			change := (0.5 + 1.5*rnd.Float64()) / level
			level *= change
			r.scale(change)
			wantCopies(t, "with the usage of the minute before", r.report(offset, 1/change, 3/change), 2, 0.1)
			r.report(60-offset, 1, 3)
		}
	}
}

// After an outage, real reports understated NIC usage by a sixth, and a relief at that price overfilled a destination.
func TestReportsOfAnOutageSetNoNICPrice(t *testing.T) {
	for name, calm := range map[string]int{"running": 300, "started in it": 0} {
		r := newNICRig(20).restart(2)
		r.report(calm, 1, 3)
		for range 20 {
			r.tracker.NoteOutage(r.Now)
			r.report(60, 6, 1.5)
		}
		snap := r.report(120, 0.83, 2.5)
		wantCopies(t, name, snap, 2, 0)
		wantUtilization(t, name, snap, 0, 0.3)
	}
}

func TestNICPriceSurvivesAFailover(t *testing.T) {
	for name, hasSums := range map[string]bool{"this release": true, "1.2.0": false} {
		r := newNICRig(20).restart(2)
		var stored loadstate.History
		encoded, err := json.Marshal(r.report(600, 1, 4).History)
		if err != nil || json.Unmarshal(encoded, &stored) != nil {
			t.Fatalf("cannot store %s: %v", encoded, err)
		}
		for id, b := range stored.Brokers {
			if !hasSums {
				b.NIC = loadstate.NICSums{}
				stored.Brokers[id] = b
			}
		}
		r.restart(2).tracker.Adopt(&stored)
		wantCopies(t, "after "+name, r.report(60, 1.5, 6), 3, 0)
	}
}
