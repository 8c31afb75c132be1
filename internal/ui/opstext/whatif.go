package opstext

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Whatif prints a projection: whether it fits, the brokers that change most, and the headroom.
func Whatif(w io.Writer, p whatif.Projection, placer string) {
	if !p.Delay.IsZero() {
		fmt.Fprintf(w, "Right now, %s.\nBrokers serve less than clients send, so this projection may understate the load.\n",
			p.Delay.Readable())
	}
	fmt.Fprintf(w, "%s\n\n", Fits(p))
	printProjected(w, p)
	fmt.Fprintln(w)
	if p.Moved > 0 {
		terminal.Line(w, "Moves", fmt.Sprintf("%s another owner, placed by %s", gets(p.Moved), placer))
	}
	if r := p.Placements; r != nil {
		terminal.Line(w, "Range", fmt.Sprintf("placement is random: in %d trials, the most loaded broker was at %s to %s",
			r.Trials, units.Percent(r.Low), units.Percent(r.High)))
	}
	if s := p.Splits; s != nil {
		terminal.Line(w, "Splits", fmt.Sprintf("splitting %s would leave %s, if the topics in each carry equal traffic "+
			"and ballastSplit allows it; the other figures are without splits", units.Count(s.Bundles, "bundle"),
			units.Percent(s.Highest)))
	}
	if !p.Unexplained.IsZero() {
		terminal.Line(w, "Caution", p.Unexplained.Readable())
	}
	if names := slices.Sorted(maps.Keys(p.Pinned)); len(names) > 0 {
		terminal.Line(w, "Pinned", fmt.Sprintf("balancing leaves %s in place: %s", units.SomeOf(names, 3),
			p.Pinned[names[0]].Readable()))
	}
	terminal.Line(w, "Growth", roomOf(p))
	if len(p.Losses) > 0 {
		terminal.Line(w, "Failure", losses(p.Losses))
	}
	if text := zoneLoss(p); text != "" {
		terminal.Line(w, "Zones", text)
	}
	if r := p.Recommended; r != nil {
		terminal.Line(w, "Size", r.Why.Readable())
	}
	for i, c := range p.Concentrations {
		if i == 0 {
			terminal.Line(w, "Spread", c.Text)
		} else {
			terminal.Line(w, "", c.Text)
		}
	}
	terminal.Line(w, "Then", strings.TrimPrefix(p.Plan.Strategy+": "+terminal.Outcome(p.Plan), ": "))
	terminal.Moves(w, terminal.NamesOf(p.Snapshot), p.Plan.Decisions, 6)
	terminal.Reasons(w, "Bundles that no broker can take", p.Nowhere)
}

func gets(n int) string {
	if n == 1 {
		return "1 bundle gets"
	}
	return units.Count(n, "bundle") + " get"
}

// Fits says whether the load of a projection fits the brokers.
func Fits(p whatif.Projection) string {
	then := fmt.Sprintf("the most loaded broker would be at %s (now %s); the limit is %s.",
		units.Percent(p.Then.Highest), units.Percent(p.Now.Highest), units.Percent(p.Then.Limit))
	if r := p.Placements; r != nil {
		then = fmt.Sprintf("the most loaded broker would be at %s to %s, typically %s (now %s); the limit is %s.",
			units.Percent(r.Low), units.Percent(r.High), units.Percent(p.Then.Highest), units.Percent(p.Now.Highest),
			units.Percent(p.Then.Limit))
	}
	silent := slices.IndexFunc(p.Before, func(b whatif.Broker) bool { return b.Silent })
	switch {
	case len(p.Nowhere) > 0: // the utilization lacks their load, so it would look reassuring
		return fmt.Sprintf("It does not fit: %s would have no broker.", units.Count(len(p.Nowhere), "bundle"))
	case silent >= 0:
		return fmt.Sprintf("Cannot tell whether it fits: the load of %s is unknown. Without it, %s",
			p.Before[silent].ID, then)
	case p.Then.Highest > p.Then.Limit && p.Splits != nil && p.Splits.Highest <= p.Then.Limit:
		return fmt.Sprintf("It fits only if bundles are split, at about %s. Until then, %s",
			units.Percent(p.Splits.Highest), then)
	case min(p.Then.Highest, p.Rebalanced) > p.Then.Limit:
		return "It does not fit: " + then
	case p.Then.Highest > p.Then.Limit:
		return fmt.Sprintf("It fits only after rebalancing, at %s. Until then, %s", units.Percent(p.Rebalanced), then)
	case p.Placements != nil && p.Placements.High > p.Then.Limit:
		return "It fits, but a broker can be overloaded until the cluster is rebalanced: " + then
	}
	return "It fits: " + then
}

func roomOf(p whatif.Projection) string {
	if p.Then.AsItIs == 0 {
		return fmt.Sprintf("unknown; mean utilization is %s", units.Percent(p.Then.Average))
	}
	return fmt.Sprintf("a broker reaches the limit at %s this traffic, or at %s when balanced; "+
		"mean utilization is %s", times(p.Then.AsItIs), times(p.Then.IfEven), units.Percent(p.Then.Average))
}

// times is a factor of growth. What brokers use next to nothing for says no more than that there is much room.
func times(factor float64) string {
	if factor > 100 {
		return "more than 100x"
	}
	return units.Digits(factor) + "x"
}

// losses says what the loss of one more broker would do, at worst.
func losses(all []whatif.Loss) string {
	worst := slices.MaxFunc(all, func(a, b whatif.Loss) int {
		return cmp.Or(cmp.Compare(a.Stuck, b.Stuck), cmp.Compare(a.Highest, b.Highest), terminal.Natural(b.Broker, a.Broker))
	})
	bad := 0
	for _, l := range all {
		if !l.OK {
			bad++
		}
	}
	at := fmt.Sprintf("without %s, %s would be at %s", worst.Broker, worst.On, units.Percent(worst.Highest))
	switch {
	case worst.Stuck > 0:
		return fmt.Sprintf("%d of %s are critical: without %s, %s would have no broker", bad,
			units.Count(len(all), "broker"), worst.Broker, units.Count(worst.Stuck, "bundle"))
	case bad > 0:
		return fmt.Sprintf("%d of %s are critical: %s", bad, units.Count(len(all), "broker"), at)
	}
	return "tolerates the loss of one more broker; at worst, " + at
}

// zoneLoss says what the loss of one more zone would do, at worst. It is empty for a cluster without zones.
func zoneLoss(p whatif.Projection) (text string) {
	zoneless := 0
	for _, b := range p.After {
		if b.Zone == "" {
			zoneless++
		}
	}
	if zoneless == len(p.After) {
		return ""
	}
	if len(p.ZoneLosses) == 0 {
		return "the effect of losing a zone is unknown while a broker is not reporting"
	}
	worst, one, anyOne := p.ZoneLosses[0], "a zone", "any one zone"
	if lostZone(p) {
		one, anyOne = "one more zone", "one more zone"
	} else if slices.ContainsFunc(p.Before, func(b whatif.Broker) bool { return b.Lost }) {
		one, anyOne = "a zone as well", "any one zone as well"
	}
	without := fmt.Sprintf("without zone %s (%s), ", worst.Zone, units.Count(worst.Brokers, "broker"))
	at := fmt.Sprintf("%s%s would be at %s", without, worst.On, units.Percent(worst.Highest))
	if worst.Rebalanced < worst.Highest-0.01 {
		at += ", and the most loaded broker at " + units.Percent(worst.Rebalanced) + " once rebalanced"
	}
	switch {
	case worst.Stuck > 0:
		text = "does not survive the loss of " + one + ": " + without + units.Count(worst.Stuck, "bundle") +
			" would have no broker"
	case !worst.OK:
		text = "does not survive the loss of " + one + ": " + at
	case worst.Highest > p.Then.Limit:
		text = "survives the loss of " + one + " only after rebalancing: " + at
	default:
		text = "survives the loss of " + anyOne + "; at worst, " + at
	}
	if zoneless > 0 {
		text += "; this assumes the survival of " + units.Count(zoneless, "broker") + " without a zone"
	}
	return text
}

// lostZone reports whether a projection has lost all brokers of a zone.
func lostZone(p whatif.Projection) bool {
	return slices.ContainsFunc(p.Before, func(b whatif.Broker) bool {
		return b.Lost && b.Zone != "" && !slices.ContainsFunc(p.After, func(x whatif.Broker) bool { return x.Zone == b.Zone })
	})
}

// shownBrokers is how many brokers a projection shows.
const shownBrokers = 10

// printProjected prints the brokers that change most.
func printProjected(w io.Writer, p whatif.Projection) {
	type row struct {
		id, bundles, traffic, usage, note string
		weight                            float64
	}
	after := map[string]whatif.Broker{}
	for _, b := range p.After {
		after[b.ID] = b
	}
	arrow := func(now, then string) string {
		if now == then {
			return now
		}
		return now + " -> " + then
	}
	var rows []row
	for _, b := range p.Before {
		x := after[b.ID]
		r := row{id: b.ID, bundles: arrow(fmt.Sprint(b.Bundles), fmt.Sprint(x.Bundles)),
			usage:   arrow(units.Percent(b.Usage), units.Percent(x.Usage)),
			traffic: arrow(units.Rate(b.Throughput), units.Rate(x.Throughput)), weight: math.Abs(x.Usage-b.Usage)*100 + b.Usage}
		switch {
		case b.Silent:
			r = row{id: b.ID, bundles: "?", traffic: "?", usage: "?", note: "not reporting", weight: math.Inf(1)}
		case b.Lost:
			r.note, r.weight = "lost", math.Inf(1)
		case b.Drained:
			r.note, r.weight = "drained", math.Inf(1)
		}
		rows = append(rows, r)
	}
	for _, b := range p.After {
		if b.New {
			rows = append(rows, row{b.ID, fmt.Sprint(b.Bundles), units.Rate(b.Throughput), units.Percent(b.Usage), "new", 1e6})
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int {
		return cmp.Or(cmp.Compare(b.weight, a.weight), terminal.Natural(a.id, b.id))
	})
	rest := 0
	if len(rows) > shownBrokers+1 {
		rest, rows = len(rows)-shownBrokers, rows[:shownBrokers]
	}
	slices.SortStableFunc(rows, func(a, b row) int { return terminal.Natural(a.id, b.id) })
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "BROKER\tUTILIZATION\tTRAFFIC\tBUNDLES\t")
	for _, r := range rows {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", r.id, r.usage, r.traffic, r.bundles, r.note)
	}
	t.Flush()
	if rest > 0 {
		fmt.Fprintf(w, "and %s that change less\n", units.Count(rest, "other"))
	}
}
