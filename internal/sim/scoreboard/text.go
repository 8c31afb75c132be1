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
	Modular  Score // Ballast on a Modular cluster; zero if it did not run
	Best     Score // the pair with the least overload, then the fewest topics; aggressive tunings aside
	Evenest  Score // the pair with the least excess, aggressive tunings aside
	Sharpest Score // the same, including them
	// Better names the pairs that beat Ballast by more than 5% on both overload and topics moved.
	Better []string
}

// Compare groups scores by scenario. A scenario needs Ballast and one of Pulsar's pairs to be included.
func Compare(scores []Score) []Comparison {
	var out []Comparison
	for _, own := range scores {
		if !own.Own || own.Strategy == onModular {
			continue
		}
		c := Comparison{Own: own}
		for _, s := range scores {
			switch {
			case s.Scenario != own.Scenario:
			case s.Strategy == onModular:
				c.Modular = s
			case !s.Own && s.Strategy != noBalancer:
				c.add(s)
			}
		}
		if c.Best.Strategy == "" {
			c.Best, c.Evenest = c.Sharpest, c.Sharpest
		}
		if c.Best.Strategy != "" {
			out = append(out, c)
		}
	}
	return out
}

func (c *Comparison) add(s Score) {
	if c.Sharpest.Strategy == "" || s.Excess < c.Sharpest.Excess {
		c.Sharpest = s
	}
	if !strings.HasSuffix(s.Strategy, sharpMark) {
		if c.Evenest.Strategy == "" || s.Excess < c.Evenest.Excess {
			c.Evenest = s
		}
		shown := func(s Score) float64 { return math.Round(10 * s.Overload) }
		if c.Best.Strategy == "" || cmp.Or(shown(s)-shown(c.Best), s.Topics-c.Best.Topics, s.Excess-c.Best.Excess) < 0 {
			c.Best = s
		}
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
	var modular modularSummary
	var excess, topics, sharpExcess, sharpTopics []float64
	var worse, beaten []string
	ratio := func(x, y float64) float64 { return (x + 1) / (y + 1) }
	for _, c := range all {
		own.add(c.Own, 1)
		best.add(c.Best, 1)
		modular.add(c)
		excess = append(excess, ratio(c.Own.Excess, c.Evenest.Excess))
		topics = append(topics, ratio(c.Own.Topics, c.Evenest.Topics))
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
- Avoidable overload: %.1f minutes against %.1f.
- Above 100%%: %.0f minutes against %.0f. No placement could have avoided %.0f minutes of Ballast's overload.
- Scenarios where any pair is over 5%% better on both overload and topics moved: %s.

Against the pair with the least excess load:

- Medians: %.2fx the excess load, %.2fx the topics moved (%.2fx and %.2fx including the aggressive tunings).
- Scenarios where Ballast leaves more excess load: %s.
`, len(all), own.Overload, best.Overload, own.Topics, best.Topics,
		own.Overload-own.Unavoidable, best.Overload-best.Unavoidable, own.Saturated, best.Saturated, own.Unavoidable,
		list(beaten), median(excess), median(topics), median(sharpExcess), median(sharpTopics), list(worse)) +
		modular.text()
}

// modularSummary compares Ballast on Modular with itself on Extensible, over the scenarios that ran on both.
type modularSummary struct {
	scenarios           int
	modular, extensible Score
	costlier            []string
}

// modularLimit is the ratio of topics moved above which a scenario is named.
const modularLimit = 1.5

func (s *modularSummary) add(c Comparison) {
	if c.Modular.Strategy == "" {
		return
	}
	s.scenarios++
	s.modular.add(c.Modular, 1)
	s.extensible.add(c.Own, 1)
	if c.Modular.Topics > modularLimit*c.Own.Topics {
		s.costlier = append(s.costlier, fmt.Sprintf("%s (%.0f against %.0f)", c.Own.Scenario, c.Modular.Topics, c.Own.Topics))
	}
}

func (s *modularSummary) text() string {
	if s.scenarios == 0 {
		return ""
	}
	return fmt.Sprintf(`
The figures above are for Extensible clusters. Ballast on Modular against Ballast on Extensible (%d scenarios):

- Overload: %.0f minutes against %.0f. Topics moved: %.0f against %.0f.
- Scenarios where it moves over %.1fx the topics on Modular: %s.
`, s.scenarios, s.modular.Overload, s.extensible.Overload, s.modular.Topics, s.extensible.Topics, modularLimit,
		cmp.Or(strings.Join(s.costlier, ", "), "none"))
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// overloads lists the minutes of overload of each run.
func (s Score) overloads() string {
	var minutes []string
	for _, run := range s.BySeed {
		minutes = append(minutes, fmt.Sprintf("%.1f", run.Overload))
	}
	return strings.Join(minutes, ", ")
}

// Text is the answer, and then every score.
func Text(scores []Score) string {
	var b strings.Builder
	if answer := Answer(Compare(scores)); answer != "" {
		b.WriteString(answer + "\n")
	}
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "SCENARIO\tSTRATEGY\tOVERLOAD\tTOPICS/DAY\tEND\tEXCESS\tTOPICS\tAT LEAST\tAGAIN\tFUTILE\tPLAN"+
		"\tABOVE 100%\tUNAVOIDABLE\tOVERLOAD BY SEED")
	for _, s := range scores {
		fmt.Fprintf(w, "%s\t%s\t%.1f min\t%.0f\t%.2f\t%.0f s\t%.0f\t%.0f\t%.0f\t%.0f\t%.2f ms"+
			"\t%.1f min\t%.1f min\t%s\n",
			s.Scenario, s.Strategy, s.Overload, s.TopicsPerDay,
			s.End, s.Excess, s.Topics, math.Ceil(s.Fewest), s.Again, s.Futile, s.PlanTime,
			s.Saturated, s.Unavoidable, s.overloads())
	}
	if err := w.Flush(); err != nil {
		panic("scoreboard: a strings.Builder failed: " + err.Error())
	}
	return b.String()
}
