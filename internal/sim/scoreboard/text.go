package scoreboard

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
)

// Comparison is Ballast's own strategy beside the one of Pulsar's that did best in the same scenario: the least excess.
type Comparison struct {
	Best, Own Score
}

// Compare pairs the scores of each scenario; those without one of each kind are left out.
func Compare(scores []Score) []Comparison {
	var out []Comparison
	for i := 0; i < len(scores); {
		n := i
		var best, own *Score
		for ; n < len(scores) && scores[n].Scenario == scores[i].Scenario; n++ {
			s := &scores[n]
			switch {
			case s.Own && (own == nil || s.Excess < own.Excess):
				own = s
			case !s.Own && (best == nil || s.Excess < best.Excess):
				best = s
			}
		}
		if best != nil && own != nil {
			out = append(out, Comparison{*best, *own})
		}
		i = n
	}
	return out
}

// ratio of the excess, as far as it is more than what nobody would notice.
func (c Comparison) excess() float64 { return (c.Own.Excess + 1) / (c.Best.Excess + 1) }

func (c Comparison) topics() float64 { return (c.Own.Topics + 1) / (c.Best.Topics + 1) }

// behind is by how much more than 5 % the own strategy may be worse before it counts.
const behind = 1.05

// Answer says in a few lines how the own strategy does.
func Answer(all []Comparison) string {
	if len(all) == 0 {
		return ""
	}
	var excess, topics []float64
	var worse []string
	for _, c := range all {
		excess, topics = append(excess, c.excess()), append(topics, c.topics())
		if c.excess() > behind {
			worse = append(worse, fmt.Sprintf("%s (%.0f %%)", c.Own.Scenario, 100*(c.excess()-1)))
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s against the best of Pulsar's in each of %d scenarios: "+
		"%.2f times the excess load and %.2f times the topics moved (medians).\n",
		all[0].Own.Strategy, len(all), median(excess), median(topics))
	if len(worse) > 0 {
		fmt.Fprintf(&b, "More excess load in %d: %s.\n", len(worse), strings.Join(worse, ", "))
	} else {
		b.WriteString("In none of them it has more excess load.\n")
	}
	return b.String()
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
	fmt.Fprintln(w, "SCENARIO\tSTRATEGY\tEND\tEXCESS\tTOPICS\tAT LEAST\tAGAIN\tFUTILE\tPLAN")
	for _, s := range scores {
		fmt.Fprintf(w, "%s\t%s\t%.2f\t%.0f s\t%.0f\t%.0f\t%.0f\t%.0f\t%.2f ms\n",
			s.Scenario, s.Strategy, s.End, s.Excess, s.Topics, math.Ceil(s.Fewest), s.Again, s.Futile, s.PlanTime)
	}
	if err := w.Flush(); err != nil {
		panic("scoreboard: a strings.Builder failed: " + err.Error())
	}
	return b.String()
}
