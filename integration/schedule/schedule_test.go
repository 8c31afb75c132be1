package schedule

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestEverySeedGivesACompleteSchedule(t *testing.T) {
	type pair struct {
		Fault
		Stress
	}
	pairs, texts := map[pair]bool{}, map[string]bool{}
	const seeds, brokers = 300, 3
	for seed := range uint64(seeds) {
		s := Generate(seed, brokers)
		if !slices.Equal(s, Generate(seed, brokers)) {
			t.Fatalf("seed %d gives two schedules", seed)
		}
		texts[s.String()] = true
		faults, drains := map[Fault]bool{}, 0
		for _, e := range s {
			faults[e.Fault], pairs[pair{e.Fault, e.Stress}] = true, true
			if e.Stress == Drain {
				drains++
			}
			if overlap := e.FaultEnd - max(e.FaultAt, e.StressAt); overlap < 30*time.Second {
				t.Errorf("seed %d: fault and stress overlap for only %v: %v", seed, overlap, e)
			}
			if e.Broker < 0 || e.Broker >= brokers {
				t.Errorf("seed %d: no such broker: %v", seed, e)
			}
			if e.Fault == SlowLoads && (e.LoadTime < 35*time.Second || e.LoadTime > 55*time.Second) {
				t.Errorf("seed %d: want loads of 35s to 55s: %v", seed, e)
			}
			if e.Fault == StarvedBroker && (e.Stress != Surge || e.FaultEnd-e.FaultAt <= 2*time.Minute) {
				t.Errorf("seed %d: want a surge and over two minutes for relief: %v", seed, e)
			}
		}
		if len(s) != 7 || len(faults) != 7 || drains != 3 || s.Length() < 9*time.Minute || s.Length() > 11*time.Minute {
			t.Errorf("seed %d: want 7 faults and 3 drains in about 10m, got %v:\n%v", seed, s.Length(), s)
		}
		halves := s.Halves()
		if !slices.Equal(slices.Concat(halves[0], halves[1]), s) ||
			(halves[0].Length()-halves[1].Length()).Abs() > 140*time.Second {
			t.Errorf("seed %d is cut into\n%vand\n%v", seed, halves[0], halves[1])
		}
	}
	if len(texts) != seeds || len(pairs) != 13 {
		t.Errorf("%d seeds give %d schedules with %d of 13 pairs of fault and stress", seeds, len(texts), len(pairs))
	}
}

func TestScheduleIsPrintedInFull(t *testing.T) {
	s := Schedule{{Fault: SlowLoads, Stress: Drain, Broker: 1, LoadTime: 45 * time.Second, StressAt: 5 * time.Second,
		FaultEnd: 90 * time.Second, Tail: 10 * time.Second}}
	const want = "1. slow topic loads (45s each) from 0s to 1m30s; drain from 5s until 10s after recovery; broker 2"
	if got := strings.TrimSpace(s.String()); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
