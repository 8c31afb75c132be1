package chaos

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestDrawnSchedulesAreValidAndCoverEveryKind(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(400) {
		s := Draw(seed)
		text, err := s.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if read, err := Parse(text); err != nil || !cmp.Equal(read, Draw(seed)) {
			t.Fatalf("seed %d does not read back: %v\n%s", seed, err, cmp.Diff(s, read))
		}
		if n := len(s.Cluster.Brokers); n < 3 || n > 12 || len(s.Events) == 0 || s.lastFault()+calmAfter >= s.Duration {
			t.Errorf("seed %d needs 3 to 12 brokers, an event, and time to be calm:\n%s", seed, text)
		}
		for _, e := range s.Events {
			drawn[s.Cluster.Manager+" "+e.Kind] = true
		}
	}
	for _, k := range slices.Concat(clusterKinds, topicKinds) {
		if !drawn[Modular+" "+k.name] || !drawn[Extensible+" "+k.name] {
			t.Errorf("%s is not drawn with both load managers", k.name)
		}
	}
}

func TestABadScheduleIsRefused(t *testing.T) {
	const cluster = "duration: 5m\ncluster: {manager: Modular, utilization: 0.4, " +
		"brokers: [{cores: 1, linkMbit: 10}, {cores: 1, linkMbit: 10}]}\nevents: "
	for text, want := range map[string]string{
		"sead: 1":                             "field sead not found",
		"{duration: 5m}":                      `manager is "": use Modular or Extensible`,
		cluster + "[{at: 1m, kind: meteor}]":  `has the kind "meteor": use one of surge,`,
		cluster + "[{at: 1m, kind: replace}]": "has the broker 0: use 1 to 2",
		cluster + "[{at: 1m, kind: growth}]":  "needs a size",
		"":                                    "the schedule is empty",
		"seed: 1\n---\nseed: 2":               "several documents",
		"duration: 60":                        "need a unit, as in 90s",
		"cluster: {utilization: 0.4}":         "duration is 0s",
		"breaks: [Safe]":                      `breaks has "Safe": use some of Safe/crash,`,
		"cluster: {reportedMbit: -1}":         "reportedMbit is -1",
		"cluster: {fragile: [3]}":             "fragile has the team 3",
		"cluster: {linkQueue: -1s}":           "linkQueue is -1s",

		cluster + "[{at: 6m, kind: split, broker: 1}]":             "use an at from 0s to 5m0s",
		cluster + "[{at: -1m, kind: split, broker: 1}]":            "use an at from 0s to 5m0s",
		cluster + "[{at: 1m, kind: split, broker: 1, size: 1}]":    "has the size 1, but takes none",
		cluster + "[{at: 1m, kind: split, broker: 1, for: 1m}]":    "has a for of 1m0s, but takes none",
		cluster + "[{at: 1m, kind: pause, broker: 1, for: 1m}]":    "has the broker 1, but takes none",
		cluster + "[{at: 1m, kind: starve-all, for: 1m, size: 5}]": "is 5: use more than 0 and at most 1",
		cluster + "[{at: 1m, kind: growth, for: 1m, size: .inf}]":  "is +Inf: use more than 0 and at most 10",
		cluster + "[{at: 1m, kind: growth, for: -1m, size: 1}]":    "has a for of -1m0s",

		cluster + "[{at: 1m, kind: crash, for: 1m, broker: 1}, {at: 90s, kind: replace, broker: 1}]": "needs process/1",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\nreturns %v, want %q", text, err, want)
		}
	}
}

func TestShrinkKeepsOnlyTheEventsThatAViolationNeeds(t *testing.T) {
	s := Schedule{Duration: drawnDuration}
	for i, kind := range []string{"surge", "crash", "lag", "kill-leader", "split", "drain"} {
		s.Events = append(s.Events, Event{At: time.Duration(i+1) * time.Minute, Kind: kind})
	}
	needed, v := []Event{s.Events[1], s.Events[3]}, Violation{Check: "Truthful/limit", At: 270 * time.Second}
	play := func(s Schedule) Result {
		if slices.Contains(s.Events, needed[0]) && slices.Contains(s.Events, needed[1]) {
			return Result{Violations: []Violation{v}}
		}
		return Result{Violations: []Violation{{Check: "Calm/moves"}}} // another violation is no reason to shrink
	}
	want := Schedule{Duration: 6 * time.Minute, Events: needed, Breaks: []string{v.Check}}
	if got, _ := Shrink(s, play(s), v, play); !cmp.Equal(got, want) {
		t.Error(cmp.Diff(want, got))
	}
}

func TestAWaitIsTheAgeOfTheOldestMessage(t *testing.T) {
	sent := []float64{10, 20, 120, 220, 230, 240} // a surge of two seconds
	for backlog, want := range map[float64]time.Duration{0: 0, 5: 500 * time.Millisecond, 20: 2 * time.Second,
		170: 3500 * time.Millisecond} {
		if got := age(sent, backlog); got != want {
			t.Errorf("%v messages have waited %v, want %v", backlog, got, want)
		}
	}
}
