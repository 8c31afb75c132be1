package scoreboard

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
)

// Comparison is Ballast beside Pulsar's strategies in one scenario.
type Comparison struct {
	Own      Score
	Best     Score // the pair with the least excess, aggressive tunings aside
	Sharpest Score // the same, including them
	// Better names the pairs that beat Ballast by more than 5% on both overload and topics moved.
	Better []string
}

// Compare groups scores by scenario. A scenario needs Ballast and one of Pulsar's pairs to be included.
func Compare(scores []Score) []Comparison {
	var out []Comparison
	for _, own := range scores {
		if !own.Own {
			continue
		}
		c := Comparison{Own: own}
		for _, s := range scores {
			if s.Scenario == own.Scenario && !s.Own && s.Strategy != noBalancer {
				c.add(s)
			}
		}
		if c.Best = cmp.Or(c.Best, c.Sharpest); c.Best.Strategy != "" {
			out = append(out, c)
		}
	}
	return out
}

func (c *Comparison) add(s Score) {
	if c.Sharpest.Strategy == "" || s.Excess < c.Sharpest.Excess {
		c.Sharpest = s
	}
	if !strings.HasSuffix(s.Strategy, sharpMark) && (c.Best.Strategy == "" || s.Excess < c.Best.Excess) {
		c.Best = s
	}
	if behind*s.Overload < c.Own.Overload && behind*s.Topics < c.Own.Topics {
		c.Better = append(c.Better, s.Strategy)
	}
}

// behind is the ratio from which a difference counts.
const behind = 1.05

// Answer summarizes the comparisons in a few lines.
func Answer(all []Comparison) string {
	if len(all) == 0 {
		return ""
	}
	var own, best Score
	var excess, topics, sharpExcess, sharpTopics []float64
	var worse, beaten []string
	ratio := func(x, y float64) float64 { return (x + 1) / (y + 1) }
	for _, c := range all {
		own.add(c.Own, 1)
		best.add(c.Best, 1)
		excess = append(excess, ratio(c.Own.Excess, c.Best.Excess))
		topics = append(topics, ratio(c.Own.Topics, c.Best.Topics))
		sharpExcess = append(sharpExcess, ratio(c.Own.Excess, c.Sharpest.Excess))
		sharpTopics = append(sharpTopics, ratio(c.Own.Topics, c.Sharpest.Topics))
		if r := excess[len(excess)-1]; r > behind {
			worse = append(worse, fmt.Sprintf("%s (%.1fx)", c.Own.Scenario, r))
		}
		if len(c.Better) > 0 {
			beaten = append(beaten, c.Own.Scenario)
		}
	}
	list := func(names []string) string { return cmp.Or(strings.Join(names, ", "), "none") }
	return fmt.Sprintf(`Ballast against the best Pulsar pair of each scenario (%d in total):

- Overload: %.0f minutes against %.0f. Topics moved: %.0f against %.0f.
- Medians: %.2fx the excess load, %.2fx the topics moved (%.2fx and %.2fx including the aggressive tunings).
- Scenarios where any pair is over 5%% better on both overload and topics moved: %s.
- Scenarios where Ballast leaves more excess load: %s.
`, len(all), own.Overload, best.Overload, own.Topics, best.Topics, median(excess), median(topics),
		median(sharpExcess), median(sharpTopics), list(beaten), list(worse))
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// Text is the answer, and then every score.
func Text(scores []Score) string {
	var b strings.Builder
	if answer := Answer(Compare(scores)); answer != "" {
		b.WriteString(answer + "\n")
	}
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "SCENARIO\tSTRATEGY\tOVERLOAD\tTOPICS/DAY\tEND\tEXCESS\tTOPICS\tAT LEAST\tAGAIN\tFUTILE\tPLAN")
	for _, s := range scores {
		fmt.Fprintf(w, "%s\t%s\t%.1f min\t%.0f\t%.2f\t%.0f s\t%.0f\t%.0f\t%.0f\t%.0f\t%.2f ms\n",
			s.Scenario, s.Strategy, s.Overload, s.TopicsPerDay,
			s.End, s.Excess, s.Topics, math.Ceil(s.Fewest), s.Again, s.Futile, s.PlanTime)
	}
	if err := w.Flush(); err != nil {
		panic("scoreboard: a strings.Builder failed: " + err.Error())
	}
	return b.String()
}
