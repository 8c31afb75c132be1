package replayreport

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/replay"
)

func TestVerdictStatesGainsAndLosses(t *testing.T) {
	for want, pair := range map[string][2]replay.Result{
		"Ballast cuts overload from 1h30m to 2m and moves 7 topics (recorded: 40).": {
			{OverloadMinutes: 90, TopicsMoved: 40}, {OverloadMinutes: 2, TopicsMoved: 7}},
		"Ballast on 2 brokers raises overload from 0s to 5m": {{Brokers: 3}, {Brokers: 2, OverloadMinutes: 5}},
		"Ballast raises mean imbalance from 1.10x to 1.30x":  {{MeanImbalance: 1.1}, {MeanImbalance: 1.3}},
		"Ballast leaves mean imbalance at 1.10x":             {{MeanImbalance: 1.101}, {MeanImbalance: 1.1}},
	} {
		text := New(&replay.Comparison{Strategy: "Ballast", Recorded: pair[0], Simulated: pair[1]}).Text()
		if !strings.HasPrefix(text, "In simulation, "+want) {
			t.Errorf("want %q first:\n%s", want, text)
		}
	}
}

func TestDoubtsBecomeWarnings(t *testing.T) {
	if r := New(&replay.Comparison{Seconds: 86400, Coverage: 1, UtilizationKnown: true}); len(r.Warnings) > 0 {
		t.Errorf("warnings = %v", r.Warnings)
	}
	text := New(&replay.Comparison{Coverage: 0.6, Segments: 2, ReportedOverloadMinutes: 30,
		ReportedPeak: 1,
		Gaps:         []recording.Gap{{File: "\x1b[2J.avro", Cause: "truncated"}}}).Text()
	for _, want := range []string{"is short", "40% of the traffic was not", "overload is unknown", "reported 30m",
		"1 interruption", "saturated", "\ufffd[2J.avro: truncated"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing:\n%s", want, text)
		}
	}
}
