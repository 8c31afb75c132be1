package replayreport

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Layouts of a time.
const day, clock = "2006-01-02 ", "15:04"

var (
	remedyLabels = map[replay.Remedy]string{replay.Moves: "moving bundles", replay.Split: "splitting a bundle",
		replay.Partitions: "more partitions", replay.Brokers: "more brokers", replay.Host: "less background load",
		replay.Unknown: "unknown"}
	resourceLabels = map[string]string{"cpu": "CPU", "bandwidthIn": "inbound bandwidth",
		"bandwidthOut": "outbound bandwidth"}
)

// remedies divides the recorded overload by remedy, and introduces the episodes.
func (r Report) remedies() string {
	var parts []string
	for _, x := range slices.SortedFunc(maps.Keys(r.OverloadByRemedy), func(a, b replay.Remedy) int {
		return cmp.Or(cmp.Compare(r.OverloadByRemedy[b], r.OverloadByRemedy[a]), cmp.Compare(a, b))
	}) {
		parts = append(parts, remedyLabels[x]+" ("+minutes(r.OverloadByRemedy[x])+" of the overload)")
	}
	text := strings.Join(parts, ", ") + "."
	if r.EpisodeCount > len(r.Episodes) {
		text += fmt.Sprintf(" These are the %d longest of %d episodes.", len(r.Episodes), r.EpisodeCount)
	}
	return text
}

// episode is a replay.Episode in words.
type episode struct {
	When, What, Label, Advice string
	Causes                    []string
}

// period says when an episode was, to the minute.
func period(from, to time.Time) string {
	from, to = from.Round(time.Minute), to.Round(time.Minute)
	when := from.Format(day + clock)
	if to.Format(day) != from.Format(day) {
		when += " to " + to.Format(day+clock)
	} else if !to.Equal(from) {
		when += " to " + to.Format(clock)
	}
	return when + " UTC"
}

func (r Report) episodes() (all []episode) {
	for _, e := range r.Episodes {
		x := episode{When: period(e.From, e.To), Label: capitalized(remedyLabels[e.Remedy]), Advice: advice(e),
			What: fmt.Sprintf("%s was overloaded for %s, at up to %s of its %s.", r.broker(e.Broker),
				minutes(e.OverloadMinutes), units.Percent(e.PeakUtilization), resourceLabels[e.Resource])}
		if n := len(e.OtherBrokers); n > 0 {
			x.What += " The overload also reached " + units.Count(n, "other broker") + "."
		}
		var parts []string
		for _, c := range e.Contributors {
			parts = append(parts, contribution(c, !e.Baseline.IsZero()))
		}
		if list := strings.Join(parts, "; "); list != "" && e.Baseline.IsZero() {
			x.Causes = append(x.Causes, "Its largest loads: "+list+".")
		} else if list != "" {
			x.Causes = append(x.Causes, "Growth since "+e.Baseline.Round(time.Minute).Format(clock)+": "+list+".")
		}
		if e.Unexplained > 0 {
			x.Causes = append(x.Causes, "Traffic does not explain about "+units.Percent(e.Unexplained)+
				" of the broker's "+resourceLabels[e.Resource]+". Look for other work on its host, or for clients that do "+
				"not batch.")
		}
		all = append(all, x)
	}
	return all
}

func contribution(c replay.Contributor, grew bool) string {
	text := name(cmp.Or(c.Topic, c.Namespace)) + " at " + units.Percent(c.Utilization)
	if grew {
		text = fmt.Sprintf("%s from %s to %s", name(cmp.Or(c.Topic, c.Namespace)),
			units.Percent(max(0, c.Utilization-c.Growth)), units.Percent(c.Utilization))
	}
	if c.MovedIn {
		text += ", moved from other brokers"
	}
	return text
}

func topicOf(e replay.Episode) string {
	if e.Topic != "" {
		return name(e.Topic)
	}
	return "a topic in " + name(e.Bundle)
}

func advice(e replay.Episode) string {
	switch e.Remedy {
	case replay.Moves:
		return "Other brokers had enough headroom for some of its bundles."
	case replay.Split:
		text := "The bundle " + name(e.Bundle) + " was too large to place whole."
		if e.TopicsUnknown {
			return text + " Its topics are unknown: if one has most of the traffic, that topic needs more partitions instead."
		}
		return text + " Its parts would have fit, though other bundles may have had to make room."
	case replay.Partitions:
		if cluster.IsSegment(e.Topic) {
			return "No broker had enough headroom for " + topicOf(e) + ". Ballast splits such a segment, which is not simulated."
		}
		return "No broker had enough headroom for " + topicOf(e) + ", and a topic cannot be split between brokers."
	case replay.Brokers:
		return "Even perfectly balanced, the brokers that may own this traffic were overloaded. It takes at least " +
			units.Count(e.BrokersToAdd, "more broker") + "."
	case replay.Host:
		return "The overload came from load that the broker's traffic does not explain. Moving bundles away can make " +
			"room for that load, but does not remove it."
	default:
		return "The data does not have the broker's traffic at that time, or it can include the backlog of a lost broker."
	}
}
