package replayreport

import (
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/replay"
)

func TestVerdictStatesGainsAndLosses(t *testing.T) {
	type result = replay.Result
	overload := func(low, high float64) replay.Expected {
		return replay.Expected{OverloadMinutes: replay.Range{Low: low, High: high},
			TopicsMoved: replay.Range{Low: 7, High: 13}}
	}
	hour := result{OverloadMinutes: 60}
	for want, c := range map[string]replay.Comparison{
		"In simulation, Ballast cuts overload from 1h30m to between 2m and 4m, and moves 7 to 13 topics " +
			"(recorded: 40).": {
			Recorded: result{OverloadMinutes: 90, TopicsMoved: 40}, Expected: overload(2, 4)},
		"In simulation, Ballast on 2 brokers raises overload from 0s to between 4m and 7m": {
			Recorded: result{Brokers: 3}, Simulated: result{Brokers: 2}, Expected: overload(4, 7)},
		"No broker reported overload; the peak was 84%. In simulation, Ballast raises mean imbalance from 1.10x to 1.30x": {
			Recorded: result{MeanImbalance: 1.1, PeakUtilization: 0.84}, Simulated: result{MeanImbalance: 1.3}},
		"Ballast leaves mean imbalance at 1.10x": {Recorded: result{MeanImbalance: 1.101},
			Simulated: result{MeanImbalance: 1.1}},
		"Ballast may not have helped. Brokers reported 1h of overload, and the simulation predicts 35m to 1h10m.": {
			Recorded: hour, Simulated: result{OverloadMinutes: 50}, Expected: overload(35, 70)},
		"Ballast would not have helped. Brokers reported 1h of overload, and 1h remains in simulation.": {
			Recorded: hour, Simulated: hour, Expected: overload(42, 84)},
		"cannot tell whether Ballast would have helped": {Recorded: hour, UnexplainedMinutes: 40, Expected: overload(1, 60)},
	} {
		c.Strategy, c.UtilizationKnown = replay.BallastStrategy, true
		if r := New(&c); !strings.Contains(r.Verdict, want) || !strings.HasPrefix(r.Text(), r.Verdict) {
			t.Errorf("want %q first:\n%s", want, r.Text())
		}
	}
}

func TestNamesStayText(t *testing.T) {
	const markup = "<img src=x>\x1b[2J\nWarning: forged"
	r := New(&replay.Comparison{Strategy: replay.BallastStrategy, UtilizationKnown: true, To: time.Unix(3600, 0),
		From: time.Unix(0, 0), Recorded: replay.Result{OverloadMinutes: 9},
		Simulated:        replay.Result{OverloadMinutes: 9},
		Expected:         replay.Expected{OverloadMinutes: replay.Range{Low: 9, High: 10}},
		OverloadByRemedy: map[replay.Remedy]float64{replay.Partitions: 9},
		Episodes: []replay.Episode{{Broker: markup, Topic: markup, Remedy: replay.Partitions,
			Contributors: []replay.Contributor{{Namespace: markup}}}}})
	page, err := r.HTML()
	if err != nil || strings.Contains(string(page), "<img") || strings.Count(string(page), "&lt;img") != 4 {
		t.Errorf("error %v, page:\n%s", err, page)
	}
	if text := r.Text(); strings.Contains(text, "\x1b") || strings.Contains(text, "\nWarning: forged") {
		t.Errorf("text:\n%q", text)
	}
}

func TestVerificationNamesAnotherVersionFirst(t *testing.T) {
	v := &replay.Verification{Difference: &replay.Difference{Program: "1.0.0"}}
	if text := Verification(v, "1.1.0"); !strings.HasPrefix(text,
		"Ballast 1.0.0 made this recording, and this is 1.1.0.") {
		t.Error(text)
	}
	if text := Verification(v, "1.0.0"); !strings.HasPrefix(text, "Different: ") {
		t.Error(text)
	}
}

func TestDoubtsBecomeWarnings(t *testing.T) {
	if r := New(&replay.Comparison{Seconds: 86400, Coverage: 1, UtilizationKnown: true}); len(r.Warnings) > 0 {
		t.Errorf("warnings = %v", r.Warnings)
	}
	text := New(&replay.Comparison{Coverage: 0.6, Segments: 2, UnexplainedMinutes: 30,
		ReportedPeak: 1,
		Gaps:         []recording.Gap{{File: "\x1b[2J.avro", Cause: "truncated"}}}).Text()
	for _, want := range []string{"is short", "40% of the traffic was not", "overload is unknown", "not explain 30m",
		"1 interruption", "saturated", "\ufffd[2J.avro: truncated"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing:\n%s", want, text)
		}
	}
}
