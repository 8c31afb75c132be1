package replayreport

import (
	"fmt"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// notable is the fraction of the recorded overload below which a remainder counts as a saving.
const notable = 0.9

// leastMissing is the minutes without CPU usage that a verdict mentions. A broker's start explains less.
const leastMissing = 10

// verdict claims a saving only if the whole expected range is one.
func verdict(c *replay.Comparison) string {
	was, is, expected, who := c.Recorded, c.Simulated, c.Expected.OverloadMinutes, c.Strategy
	none := who == scoreboard.NoBalancer().Name
	if none {
		who = "no balancing"
	}
	if is.Brokers != was.Brokers {
		who += " on " + units.Count(is.Brokers, "broker")
	}
	simulation := func(effect string) string {
		moved := units.Count(is.TopicsMoved, "topic")
		if r := c.Expected.TopicsMoved; r.High > r.Low {
			moved = span(r, whole) + " topics"
		} else if is.TopicsMoved == 0 {
			moved = "no topics"
		}
		text := fmt.Sprintf("In simulation, %s %s and moves %s (recorded: %d).", who, effect, moved, was.TopicsMoved)
		if is.BundlesSplit > 0 {
			text += " It also splits " + units.Count(is.BundlesSplit, "bundle") + "."
		}
		return text
	}
	imbalance := change("mean imbalance", was.MeanImbalance, is.MeanImbalance, ratio)
	recorded, between := minutes(was.OverloadMinutes), roughMinutes(expected.Low)
	if high := roughMinutes(expected.High); high != between && expected.Low == 0 {
		between = high + " or less,"
	} else if high != between {
		between = "between " + between + " and " + high + ","
	}
	switch {
	case !c.UtilizationKnown:
		return simulation(imbalance)
	case expected.Low > was.OverloadMinutes/notable:
		return simulation("raises overload from " + recorded + " to " + between)
	case was.OverloadMinutes == 0 && was.PeakUtilization > scoreboard.Overloaded: // only in a first sample
		return simulation(imbalance)
	case was.OverloadMinutes == 0 && c.CPUMissingMinutes >= leastMissing:
		return fmt.Sprintf("The data shows no overload, but it lacks the CPU usage of some brokers for %s. %s",
			minutes(c.CPUMissingMinutes), simulation(imbalance))
	case was.OverloadMinutes == 0:
		return fmt.Sprintf("No broker reported overload; the peak was %s. %s", units.Percent(was.PeakUtilization),
			simulation(imbalance))
	case expected.High <= notable*was.OverloadMinutes:
		return simulation("cuts overload from "+recorded+" to "+between) + remainder(c)
	case none:
		return simulation(change("overload", was.OverloadMinutes, is.OverloadMinutes, minutes))
	}
	return noSaving(c, who)
}

// remainder returns a sentence on the recorded overload that may be beyond any balancer, or "".
func remainder(c *replay.Comparison) string {
	var parts []string
	add := func(m float64, need string) {
		if m >= max(1, c.Expected.OverloadMinutes.High/5) {
			parts = append(parts, minutes(m)+" "+need)
		}
	}
	add(c.OverloadByRemedy[replay.Partitions], "needed more partitions")
	add(c.OverloadByRemedy[replay.Brokers], "needed more brokers")
	add(c.UnknownTopicsMinutes, "may have come from one hot topic")
	if len(parts) == 0 || c.Simulated.Brokers != c.Recorded.Brokers {
		return ""
	}
	return " Of the recorded overload, " + strings.Join(parts, " and ") + "."
}

// noSaving says why no saving is claimed for the recorded overload.
func noSaving(c *replay.Comparison, who string) string {
	was := c.Recorded.OverloadMinutes
	reported := "Brokers reported " + minutes(was) + " of overload"
	remains := c.Simulated.OverloadMinutes-c.MarginalMinutes > notable*was
	switch reason := mainReason(c); {
	case c.Unexplained() || 2*c.OverloadByRemedy[replay.Unknown] >= was:
		return reported + ", but the recorded traffic does not explain it. The simulation cannot tell whether " + who +
			" would have helped."
	case 2*c.UnknownTopicsMinutes >= was:
		return reported + ". " + who + " would have helped only if the busiest bundle can be split, " +
			"not if it is one hot topic."
	case reason != "" && (remains || c.Expected.OverloadMinutes.Low > notable*was):
		return fmt.Sprintf("%s would not have helped. %s, %s.", who, reported, reason)
	case remains && 2*c.OverloadByRemedy[replay.Split] >= was:
		return fmt.Sprintf("%s would not have helped. %s that needed a bundle to be split, and %s remains in simulation.",
			who, reported, minutes(c.Simulated.OverloadMinutes))
	case remains:
		return fmt.Sprintf("%s would not have helped. %s, and %s remains in simulation.", who, reported,
			minutes(c.Simulated.OverloadMinutes))
	}
	return fmt.Sprintf("%s may not have helped. %s, and the simulation predicts %s.", who, reported,
		span(c.Expected.OverloadMinutes, roughMinutes))
}

// mainReason names the cause of most of the overload if no balancer can remove it, or returns "".
func mainReason(c *replay.Comparison) string {
	most := func(r replay.Remedy) bool { return 2*c.OverloadByRemedy[r] >= c.Recorded.OverloadMinutes }
	switch {
	case most(replay.Partitions):
		for _, e := range c.Episodes {
			if e.Remedy == replay.Partitions {
				return "because " + abridged(topicOf(e)) + " needs more " + cluster.PartNoun(e.Topic) + "s"
			}
		}
		return "because a topic needs more partitions"
	case most(replay.Brokers):
		return "because the cluster needs more brokers"
	case most(replay.Host):
		return "because of load that does not come from traffic"
	}
	return ""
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
