// Package replayreport presents the results of package replay as text and as a self-contained HTML page.
package replayreport

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Report is a comparison with its interpretation.
type Report struct {
	Verdict  string   `json:"verdict"`
	Warnings []string `json:"warnings,omitempty"` // reasons to trust the verdict less
	Notes    []string `json:"notes"`              // how the figures were obtained
	// Assumptions say where imported data came from, and what was assumed in place of missing data.
	Assumptions []string `json:"assumptions,omitempty"`
	*replay.Comparison
}

// New interprets a comparison.
func New(c *replay.Comparison) Report {
	return Report{Verdict: verdict(c), Warnings: warnings(c), Notes: notes(c), Assumptions: c.Source.Assumptions,
		Comparison: c}
}

func duration(seconds float64) string {
	if seconds >= 3600 {
		seconds = 60 * math.Round(seconds/60)
	}
	return units.Duration(time.Duration(math.Round(seconds)) * time.Second)
}

func minutes(m float64) string { return duration(60 * m) }
func ratio(x float64) string   { return fmt.Sprintf("%.2fx", x) }

func verdict(c *replay.Comparison) string {
	was, is, who := c.Recorded, c.Simulated, c.Strategy
	if who == scoreboard.NoBalancer().Name {
		who = "no balancing"
	}
	if is.Brokers != was.Brokers {
		who += " on " + units.Count(is.Brokers, "broker")
	}
	effect := change("mean imbalance", was.MeanImbalance, is.MeanImbalance, ratio)
	if was.OverloadMinutes+is.OverloadMinutes > 0 {
		effect = change("overload", was.OverloadMinutes, is.OverloadMinutes, minutes)
	}
	return fmt.Sprintf("In simulation, %s %s and moves %s (recorded: %d).", who, effect,
		units.Count(is.TopicsMoved, "topic"), was.TopicsMoved)
}

func change(what string, was, is float64, format func(float64) string) string {
	verb := "cuts"
	if format(was) == format(is) {
		return fmt.Sprintf("leaves %s at %s", what, format(is))
	} else if is > was {
		verb = "raises"
	}
	return fmt.Sprintf("%s %s from %s to %s", verb, what, format(was), format(is))
}

func warnings(c *replay.Comparison) (out []string) {
	out = append(out, c.Source.Warnings...)
	if c.Seconds < time.Hour.Seconds() {
		out = append(out, "The recording is short. Record at least a day to include the daily peak.")
	}
	if c.Coverage < 0.9 {
		out = append(out, units.Percent(1-c.Coverage)+" of the traffic was not measured per bundle and is estimated.")
	}
	if !c.UtilizationKnown {
		out = append(out, "The brokers report no CPU or network usage with a weight, so overload is unknown.")
	}
	if a, b := c.ReportedOverloadMinutes, c.Recorded.OverloadMinutes; math.Abs(a-b) > max(2, max(a, b)/4) {
		out = append(out, fmt.Sprintf("The brokers reported %s of overload, but their traffic explains %s. "+
			"Load that does not follow traffic is simulated as a constant.", minutes(a), minutes(b)))
	}
	if c.ReportedPeak >= 0.98 {
		out = append(out, "A recorded broker was saturated. Traffic that it could not serve is missing, which favors the "+
			"recorded placement.")
	}
	if c.Segments > 1 {
		out = append(out, fmt.Sprintf("The recording has %s, %s in total. After each, the simulation restarts from "+
			"the recorded placement.", units.Count(c.Segments-1, "interruption"),
			duration(c.To.Sub(c.From).Seconds()-c.Seconds)))
	}
	for _, gap := range c.Gaps {
		out = append(out, "Gap in "+gap.String()+".")
	}
	return out
}

func notes(c *replay.Comparison) []string {
	out := []string{fmt.Sprintf("Both columns apply the same load model to the recorded traffic every %s: one with the "+
		"recorded owners, one with simulated owners. Moves off a broker that left are not counted.", duration(c.StepSeconds))}
	if c.LoadManager != "extensible" && c.Strategy == replay.BallastStrategy {
		out = append(out, "The simulated brokers run the Extensible load manager, which always honors the destination "+
			"of a move. The recorded ones do not.")
	}
	return out
}

// scope says what was compared.
func (r Report) scope() string {
	return fmt.Sprintf("Cluster %q, %s from %s, %s. %s of the recorded traffic is measured per bundle.", r.Cluster,
		duration(r.Seconds), r.From.Format("2006-01-02 15:04 MST"), units.Count(r.Bundles, "bundle"),
		units.Percent(r.Coverage))
}

type row struct{ Measure, Recorded, Simulated string }

func (r Report) rows() (rows []row) {
	was, is := r.Recorded, r.Simulated
	if r.UtilizationKnown {
		rows = []row{
			{"Overload (a broker above " + units.Percent(scoreboard.Overloaded) + ")",
				minutes(was.OverloadMinutes), minutes(is.OverloadMinutes)},
			{"Overload as brokers reported it", minutes(r.ReportedOverloadMinutes), "-"},
			{"Peak utilization", units.Percent(was.PeakUtilization), units.Percent(is.PeakUtilization)},
		}
	}
	return append(rows,
		row{"Mean imbalance", ratio(was.MeanImbalance), ratio(is.MeanImbalance)},
		row{"Topics moved", strconv.Itoa(was.TopicsMoved), strconv.Itoa(is.TopicsMoved)},
		row{"Bundles moved", strconv.Itoa(was.BundlesMoved), strconv.Itoa(is.BundlesMoved)},
		row{"Brokers", strconv.Itoa(was.Brokers), strconv.Itoa(is.Brokers)})
}
