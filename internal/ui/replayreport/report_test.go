package replayreport

import (
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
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
		"Ballast may not have helped. Brokers reported 1h of overload, and the simulation predicts 7m to 1h20m.": {
			Recorded: hour, Simulated: hour, MarginalMinutes: 50, Expected: overload(7, 80)},
		"1h of overload that needed a bundle to be split, and 1h remains": {Recorded: hour, Simulated: hour,
			Expected: overload(42, 84), OverloadByRemedy: map[replay.Remedy]float64{replay.Split: 60}},
		"from 1h to 1m or less, and moves": {Recorded: hour, Expected: overload(0, 1)},
		"to between 9m20s and 19m, and moves 7 to 13 topics (recorded: 0). Of the recorded overload, 8m needed more " +
			"partitions.": {Recorded: hour, Expected: overload(9.3, 18.6),
			OverloadByRemedy: map[replay.Remedy]float64{replay.Moves: 52, replay.Partitions: 8}},
		"cannot tell whether Ballast would have helped": {Recorded: hour, UnexplainedMinutes: 40, Expected: overload(1, 60)},
	} {
		c.Strategy, c.UtilizationKnown = replay.BallastStrategy, true
		if r := New(&c); !strings.Contains(r.Verdict, want) || !strings.HasPrefix(r.Text(), r.Verdict) {
			t.Errorf("want %q first:\n%s", want, r.Text())
		}
	}
}

func TestNamesStayText(t *testing.T) {
	const markup = "<img src=x>\x1b[2J\u202e\nWarning: forged"
	r := New(&replay.Comparison{Strategy: replay.BallastStrategy, UtilizationKnown: true, To: time.Unix(3600, 0),
		From: time.Unix(0, 0), Recorded: replay.Result{OverloadMinutes: 9},
		Simulated:        replay.Result{OverloadMinutes: 9},
		Expected:         replay.Expected{OverloadMinutes: replay.Range{Low: 9, High: 10}},
		OverloadByRemedy: map[replay.Remedy]float64{replay.Partitions: 9},
		BusiestBrokers:   []replay.BrokerUsage{{Broker: markup}},
		Source:           recording.Notes{Warnings: []string{markup}, Assumptions: []string{markup}},
		Episodes: []replay.Episode{{Broker: markup, Topic: markup, Remedy: replay.Partitions,
			Contributors: []replay.Contributor{{Namespace: markup}}}}})
	page, err := r.HTML()
	if err != nil || strings.Contains(string(page), "<img") || strings.Count(string(page), "&lt;img") != 7 {
		t.Errorf("error %v, page:\n%s", err, page)
	}
	if text := r.Text(); strings.ContainsAny(text, "\x1b\u202e") || strings.Contains(text, "\nWarning: forged") {
		t.Errorf("text:\n%q", text)
	}
}

func TestBrokersAreNamedWithoutTheirSharedDomain(t *testing.T) {
	text := New(&replay.Comparison{Episodes: []replay.Episode{{Broker: "b-2.pulsar.svc:8080"}},
		BusiestBrokers: []replay.BrokerUsage{{Broker: "b-1.pulsar.svc:8080"}, {Broker: "b-2.pulsar.svc:8080"}}}).Text()
	if strings.Contains(text, "svc") || !strings.Contains(text, ": b-2 was overloaded") ||
		!strings.Contains(text, "\nb-1 ") {
		t.Error(text)
	}
}

func TestTimeTicksAreRound(t *testing.T) {
	from := time.Date(2026, 3, 1, 22, 44, 20, 0, time.UTC)
	for span, want := range map[time.Duration]string{
		100 * time.Second:  "22:44:30 22:44:45 22:45:00 22:45:15 22:45:30 22:45:45 22:46:00",
		150 * time.Minute:  "23:00 23:30 Mar 2 00:30 01:00",
		7 * 24 * time.Hour: "Mar 2 Mar 3 Mar 4 Mar 5 Mar 6 Mar 7 Mar 8",
	} {
		var labels []string
		for _, x := range New(&replay.Comparison{From: from, To: from.Add(span)}).timeTicks() {
			labels = append(labels, x.Label)
		}
		if got := strings.Join(labels, " "); got != want {
			t.Errorf("%v has the ticks %s, want %s", span, got, want)
		}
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

func TestReportNamesSettingsThatChangeItsMeaning(t *testing.T) {
	for _, tc := range []struct {
		manager, protection string
		cpuWeight           float64
		pins                bool
		warns               string // "" = no warning
	}{
		{manager: "extensible", protection: "all", cpuWeight: 1},
		{manager: "modular", protection: "off", cpuWeight: 0.8, warns: "CPU by 0.8"},
		{manager: "modular", protection: "detected", cpuWeight: 1, pins: true},
		{manager: "simple", protection: "all", cpuWeight: 1, pins: true, warns: "pins every namespace"},
	} {
		r := New(&replay.Comparison{Strategy: replay.BallastStrategy, UtilizationKnown: true, Seconds: 86400, Coverage: 1,
			LoadManager: tc.manager, Protection: advise.ProtectionOf(tc.protection),
			Weights: loadmodel.Vector{tc.cpuWeight, 1, 1}})
		notes, warnings := strings.Join(r.Notes, " "), strings.Join(r.Warnings, " ")
		if strings.Contains(notes, "use transactions") != tc.pins || !strings.Contains(warnings, tc.warns) ||
			(warnings == "") != (tc.warns == "") {
			t.Errorf("%+v:\n%s", tc, r.Text())
		}
	}
}

func TestSplitsThatLeaveTheOverloadAreExplained(t *testing.T) {
	for remaining, want := range map[float64]bool{40: true, 2: false} {
		text := New(&replay.Comparison{Strategy: replay.BallastStrategy, UtilizationKnown: true,
			Recorded:  replay.Result{OverloadMinutes: 40},
			Simulated: replay.Result{OverloadMinutes: remaining, BundlesSplit: 3}}).Text()
		if strings.Contains(text, "ballastSplit=off") != want {
			t.Errorf("with %v of 40 minutes left:\n%s", remaining, text)
		}
	}
}
