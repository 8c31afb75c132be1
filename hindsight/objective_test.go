package hindsight_test

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// run executes one cycle a minute and returns all moves. traffic, if not nil, sets the traffic of each minute.
func (t *town) run(st *balance.State, minutes int, traffic func(minute int)) (all []plan.Decision) {
	for i := range minutes {
		if traffic != nil {
			traffic(i)
		}
		var p plan.Plan
		p, *st = t.cycle(manager(), *st)
		all = append(all, p.Decisions...)
	}
	return all
}

// failover returns the state as the next leader reads it.
func failover(t *testing.T, st balance.State) balance.State {
	t.Helper()
	stored, err := json.Marshal(st)
	if err != nil || len(stored) > 7000 {
		t.Fatalf("the state has %d bytes, want at most 7000: %v", len(stored), err)
	}
	restored := manager().NewState()
	if err := json.Unmarshal(stored, restored); err != nil {
		t.Fatal(err)
	}
	return restored
}

func (t *town) noise(seed uint64) func(int) {
	rnd := rand.New(rand.NewPCG(seed, 1))
	return func(int) {
		for i := range t.bytes {
			t.bytes[i] = 5e6 * (0.65 + 0.7*rnd.Float64())
		}
	}
}

func TestBurstMovesBundlesOnlyNearCapacity(t *testing.T) {
	burst := func(utilization float64) (*town, balance.State) {
		w, st := evenTown(4, 20).at(utilization), manager().NewState()
		w.run(&st, 120, nil)
		w.bytes[0], w.bytes[4] = 50e6, 50e6 // tenfold, which the broker's total confirms
		return w, st
	}
	w, st := burst(0.5)
	if moved := w.run(&st, 1, nil); len(moved) == 0 || moved[0].Why.Code != "PREVENTS_OVERLOAD" || w.most() > 1.25 {
		t.Errorf("at 95%% the first report gives the imbalance %.2f and the moves %v", w.most(), moved)
	}
	w, st = burst(0.05)
	moved := w.run(&st, 10, nil)
	if p, _ := w.cycle(manager(), st); len(moved) > 0 || p.Outcome.Code != "AMPLE_HEADROOM" {
		t.Errorf("at 10%% %d bundles move: %s", len(moved), p.Outcome)
	}
	if moved = w.run(&st, 120, nil); w.most() > 1.05 || len(moved) > 12 {
		t.Errorf("a skew that lasted two hours is %.2f after %d moves", w.most(), len(moved))
	}
}

func TestOverloadIsRelievedWhateverTheTopicCount(t *testing.T) {
	w, st := evenTown(10, 10).at(0.5), manager().NewState()
	for i := 0; i < len(w.owner); i += 10 {
		w.topics[i] = 22
	}
	w.run(&st, 120, nil)
	for i := 0; i < len(w.owner); i += 10 {
		w.bytes[i] *= 1.8
	}
	if moved := w.run(&st, 1, nil); len(moved) == 0 {
		t.Error("a broker at 90% keeps all its bundles")
	}
}

func TestFailoverCausesNoMoves(t *testing.T) {
	for seed := range uint64(10) {
		w, st := evenTown(10, 16).at(0.45), manager().NewState()
		noise := w.noise(seed)
		w.run(&st, 40, noise)
		st = failover(t, st)
		if moved := w.run(&st, 10, noise); len(moved) > 0 {
			t.Errorf("seed %d: %d moves after the failover, the first because %s", seed, len(moved), moved[0].Why)
		}
	}
}

func TestEmptyBrokerIsFilledDespiteNoiseAndHeadroom(t *testing.T) {
	w, st := evenTown(3, 40).at(0.02), manager().NewState()
	w.run(&st, 40, w.noise(1))
	w.brokers, w.cores, w.bytes = 4, append(w.cores, 4), slices.Repeat([]float64{5e6}, len(w.bytes))
	if w.run(&st, 1, nil); w.most() > 1.1 {
		t.Errorf("the imbalance is %.2f one cycle after a scale-out", w.most())
	}
}

func TestPeakIsRememberedForADayAcrossFailover(t *testing.T) {
	for hours, remembered := range map[int64]bool{23: true, 26: false} {
		w, st := evenTown(4, 20).at(0.3), manager().NewState()
		start := slices.Clone(w.owner)
		w.run(&st, 60, func(minute int) {
			for i := 0; i < 16; i += 4 {
				if w.bytes[i] = 5e6; minute >= 50 && minute < 53 {
					w.bytes[i] = 80e6
				}
			}
		})
		w.now += hours * 60 * minute
		st = failover(t, st)
		w.run(&st, 2, nil)
		w.owner = start // the job's bundles are together again, and the cluster looks balanced
		moved := w.run(&st, 30, nil)
		prepared := len(moved) > 0 && moved[0].Why.Code == "PREPARES_FOR_PEAK"
		if prepared != remembered || len(moved) > 5 {
			t.Errorf("after %d hours: %v", hours, moved)
		}
	}
}

func TestStateStaysSmallUnderManyPeaks(t *testing.T) {
	w, st := evenTown(20, 50).at(0.6), manager().NewState()
	w.run(&st, 130, func(minute int) {
		for i := range w.bytes {
			if w.bytes[i] = 5e6; i%20 == minute%20 {
				w.bytes[i] = 10e6
			}
		}
	})
	stored, _ := json.Marshal(failover(t, st))
	if len(stored) < 4000 {
		t.Errorf("the state has %d bytes, so the peak memory was not filled", len(stored))
	}
}

func TestStateOfTheFirstReleaseIsRead(t *testing.T) {
	st := manager().NewState()
	const stored = `{"version":1,"brokers":0,"planned":5,"open":2,"lost":{"b":{"at":1,"times":2}},
		"price":{"at":3,"along":0.1,"apart":0.2,"beside":{"b":{"since":1,"cpu":90}}}}`
	if err := json.Unmarshal([]byte(stored), st); err != nil {
		t.Fatal(err)
	}
	w := evenTown(3, 12).at(0.01)
	clear(w.owner)
	if w.run(&st, 1, nil); w.most() > 1.03 {
		t.Errorf("the imbalance is %.2f after the first plan", w.most())
	}
}

func TestPlanWithoutHistoryAgreesWithTheLeader(t *testing.T) {
	w, st := evenTown(4, 20).at(0.1), manager().NewState()
	w.run(&st, 120, nil)
	w.bytes[0] = 50e6
	moved := w.run(&st, 3, nil)
	if p, _ := manager().Shed(w.look(), failover(t, st), nil, nil); len(moved) > 0 || p.Outcome.Code != "AMPLE_HEADROOM" {
		t.Errorf("the leader moved %d bundles; with its stored state: %s", len(moved), p.Outcome)
	}
	if p, _ := manager().Shed(w.look(), nil, nil, nil); len(p.Decisions) == 0 {
		t.Errorf("without any state the skew must count as lasting: %s", p.Outcome)
	}
}

func TestBundleMissingFromStatisticsKeepsItsLoad(t *testing.T) {
	w, st := evenTown(3, 4).at(0.5), manager().NewState()
	w.run(&st, 1, nil)
	w.now -= minute / 2
	snap := w.look()
	snap.Bundles[0].Stats = event.NamespaceBundleStats{}
	if p, _ := manager().Shed(snap, st, nil, nil); p.Outcome.Code != "EVEN" {
		t.Errorf("the broker's total is unchanged, but: %s", p.Outcome)
	}
}
