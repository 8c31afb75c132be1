// Package replayreport presents the results of package replay as text and as a self-contained HTML page.
package replayreport

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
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
	return Report{Verdict: withDelays(withLatency(verdict(c), c), c), Warnings: warnings(c), Notes: notes(c),
		Assumptions: c.Source.Assumptions, Comparison: c}
}

func duration(seconds float64) string {
	if seconds >= 3600 {
		seconds = 60 * math.Round(seconds/60)
	}
	return units.Duration(time.Duration(math.Round(seconds)) * time.Second)
}

func minutes(m float64) string { return duration(60 * m) }
func ratio(x float64) string   { return fmt.Sprintf("%.2fx", x) }
func whole(x float64) string   { return strconv.Itoa(int(x)) }

// roughMinutes leaves out digits that a prediction does not have.
func roughMinutes(m float64) string {
	unit := 1.0 // s
	if m >= 10 {
		unit = 60
	} else if m >= 2 {
		unit = 10
	}
	return duration(unit * math.Round(60*m/unit))
}

// span prints a range, or one value if its ends look the same.
func span(r replay.Range, format func(float64) string) string {
	if low, high := format(r.Low), format(r.High); low != high {
		return low + " to " + high
	}
	return format(r.Low)
}

// capitalized takes ASCII text.
func capitalized(text string) string {
	n := min(len(text), 1)
	return strings.ToUpper(text[:n]) + text[n:]
}

func warnings(c *replay.Comparison) (out []string) {
	was, is := c.Recorded.PeakUtilization, c.Simulated.PeakUtilization
	if is > max(was+0.05, scoreboard.Overloaded) && c.Simulated.BundlesMoved > 0 &&
		c.Simulated.Brokers == c.Recorded.Brokers {
		out = append(out, fmt.Sprintf("The simulation raises the peak utilization from %s to %s. Traffic can rise on a "+
			"broker that has received bundles before its statistics show it.", units.Percent(was), units.Percent(is)))
	}
	if overload := c.Recorded.OverloadMinutes; c.Strategy == replay.BallastStrategy && c.Simulated.BundlesSplit > 0 &&
		overload > 0 && c.Simulated.OverloadMinutes > notable*overload {
		out = append(out, "The simulation splits "+units.Count(c.Simulated.BundlesSplit, "bundle")+" to balance the "+
			"brokers, but the overload remains. To see the result without splits, add --set ballastSplit=off.")
	}
	if c.UnknownTopicsMinutes > 0 {
		out = append(out, "For "+minutes(c.UnknownTopicsMinutes)+", the load fit on the brokers only if a "+
			"bundle was split. The simulation assumes that its topics are equally busy. If one topic has most of its "+
			"traffic, that topic needs more partitions, and no balancer can help. An import from Prometheus with topic "+
			"metrics tells which applies.")
	}
	if c.UnexplainedMinutes > 0 {
		out = append(out, "Traffic does not explain "+minutes(c.UnexplainedMinutes)+" of the overload. Moves relieve a "+
			"broker whose host is busy with other work, but a bundle that is unusually costly takes its load along.")
	}
	if c.MarginalMinutes > 0 {
		out = append(out, "For "+minutes(c.MarginalMinutes)+", the simulated moves only just overload their destination. "+
			"The data does not show how much CPU a broker uses when idle, so the destination may well have had room.")
	}
	if m := c.OverloadByRemedy[replay.Unknown]; m > 0 {
		out = append(out, "The demand is unknown for "+minutes(m)+" of the overload, so the simulation cannot "+
			"tell whether that could have been avoided.")
	}
	if c.Protection.All && mayPin(c) {
		out = append(out, "ballastProtectTransactions pins every namespace that it does not declare free, if the brokers "+
			"have transactions enabled. The simulation moves those namespaces too, so it can overstate the saving.")
	}
	if w := c.Weights; c.UtilizationKnown && w != (loadmodel.Vector{}) && w != (loadmodel.Vector{1, 1, 1}) {
		out = append(out, fmt.Sprintf("Both columns are weighted as the settings say: CPU by %v, inbound bandwidth by %v "+
			"and outbound bandwidth by %v. They differ from the percentages on your dashboards.", w[loadmodel.CPU],
			w[loadmodel.BandwidthIn], w[loadmodel.BandwidthOut]))
	}
	out = append(out, c.Source.Warnings...)
	if c.Seconds < time.Hour.Seconds() {
		out = append(out, "The period is short. Use at least a day, so that it includes the daily peak.")
	}
	if c.Coverage < 0.9 {
		out = append(out, units.Percent(1-c.Coverage)+" of the traffic was not measured per bundle and is estimated.")
	}
	if !c.UtilizationKnown {
		out = append(out, "The brokers report no CPU or network usage with a weight, so overload is unknown.")
	}
	if c.ReportedPeak >= 0.98 {
		out = append(out, "A broker was saturated. Traffic that it could not serve is not in the data, so the real demand "+
			"may have been higher.")
	}
	if c.Segments > 1 {
		out = append(out, fmt.Sprintf("The recording has %s, %s in total. After each, the simulation restarts from "+
			"the recorded placement, so it can count the same moves again.", units.Count(c.Segments-1, "interruption"),
			duration(c.To.Sub(c.From).Seconds()-c.Seconds)))
	}
	for _, gap := range c.Gaps {
		out = append(out, "Gap in "+gap.String()+".")
	}
	return out
}

func notes(c *replay.Comparison) []string {
	out := []string{fmt.Sprintf("Recorded overload and utilization are what the brokers reported. The simulation adjusts "+
		"those readings by the traffic that it places differently, in steps of %s. Imbalance is calculated from traffic. "+
		"A topic counts each time that it moves, except off a broker that left.", duration(c.StepSeconds)),
		fmt.Sprintf("The ranges come from predictions that were checked on three real brokers (Benchmarks in the "+
			"manual). Real overload was %v to %v times the simulated figure, and topics moved were %v to %v times. The "+
			"range of overload is at least a minute wide, starts at zero for a single overloaded reading, and is wider "+
			"where a warning says that the cause is uncertain.",
			replay.LeastOverload, replay.MostOverload, replay.LeastTopics, replay.MostTopics)}
	if was := c.Recorded; c.UtilizationKnown && c.TrafficSampled &&
		was.MomentaryOverloadMinutes > was.OverloadMinutes+0.5 {
		out = append(out, fmt.Sprintf("Brokers report averages, which hide short surges. Ballast's traffic samples "+
			"indicate %s of momentary overload as recorded, and %s in simulation.", minutes(was.MomentaryOverloadMinutes),
			minutes(c.Simulated.MomentaryOverloadMinutes)))
	}
	if c.LoadManager != "extensible" && c.Strategy == replay.BallastStrategy {
		out = append(out, fmt.Sprintf("The simulation assumes that every bundle arrives at the broker that Ballast "+
			"chose, as it does with the Extensible load manager. With the %s load manager, a bundle can land on "+
			"another broker and has to be moved again.", capitalized(c.LoadManager)))
	}
	if mayPin(c) {
		out = append(out, "With this load manager, Ballast does not move namespaces that use transactions. The recording "+
			"does not show which do, so the simulation moves all of them.")
	}
	return out
}

// mayPin reports whether a real Ballast would protect transactions.
func mayPin(c *replay.Comparison) bool {
	return c.Protection.Detected && c.LoadManager != "extensible" && c.Strategy == replay.BallastStrategy
}

// scope says what was compared.
func (r Report) scope() string {
	length := duration(r.Seconds)
	if days := r.Seconds / (24 * 3600); days >= 2 {
		length = fmt.Sprint(math.Round(10*days)/10, " days")
	}
	return fmt.Sprintf("Cluster %q, %s from %s, %s. %s of the recorded traffic is measured per bundle.", r.Cluster,
		length, r.From.Round(time.Minute).Format(day+clock+" MST"), units.Count(r.Bundles, "bundle"),
		units.Percent(r.Coverage))
}

type row struct{ Measure, Recorded, Simulated string }

func (r Report) rows() (rows []row) {
	was, is := r.Recorded, r.Simulated
	if r.UtilizationKnown {
		rows = []row{
			{"Overload (a broker above " + units.Percent(scoreboard.Overloaded) + ")",
				minutes(was.OverloadMinutes), span(r.Expected.OverloadMinutes, roughMinutes)},
			{"Peak utilization", units.Percent(was.PeakUtilization), units.Percent(is.PeakUtilization)},
		}
	}
	return append(rows,
		row{"Mean imbalance", ratio(was.MeanImbalance), ratio(is.MeanImbalance)},
		row{"Topics moved", strconv.Itoa(was.TopicsMoved), span(r.Expected.TopicsMoved, whole)},
		row{"Bundles moved", strconv.Itoa(was.BundlesMoved), strconv.Itoa(is.BundlesMoved)},
		row{"Bundles split (irreversible)", strconv.Itoa(was.BundlesSplit), strconv.Itoa(is.BundlesSplit)},
		row{"Brokers", strconv.Itoa(was.Brokers), strconv.Itoa(is.Brokers)})
}
