package scoreboard

import (
	"fmt"
	"math"
	"strings"
)

// Document is the scores as a page, without times: the same seeds give the same page.
func Document(scores []Score, seeds int) string {
	var b strings.Builder
	fmt.Fprintf(&b, `# Scoreboard

Made by %s; that command without %s shows every strategy's result, and the time
that plans take. %s

%s
`, "`ballast scoreboard -o markdown`", "`-o markdown`",
		fmt.Sprintf("Means of %d runs with other bundles each, fewer where a scenario is long or always the same.", seeds),
		Answer(Compare(scores)))
	b.WriteString(`Each result is four figures:

- the highest load in the last ten minutes, over the least that any strategy could reach: 1.00 is perfect;
- what the highest load was above that least one, added up over time: 60 s are one minute at 2, or ten minutes at 1.1;
- topics moved by choice;
- moves of bundles that had been moved before.

The least level counts what brokers can bear, the sizes of bundles, and isolation policies. "Needed" is a lower bound of
the topics that had to move for 1.05, from where they would be had nobody balanced. The best of Pulsar's strategies is
chosen anew for each scenario, by the second figure, which no operator can do; * marks settings under which it acts
sooner.

Moves go straight to the simulated brokers, not through Ballast's guard. Pulsar's strategies plan once a minute from
what brokers publish (load data and the ten top bundles, or load reports), Ballast's own every ten seconds from the
figures of all bundles, which brokers renew once a minute. Pulsar's run on a broker and forget everything when that one
is lost; Ballast runs outside of them.

| scenario | what happens | best of Pulsar's | its result | Hindsight | needed |
|---|---|---|---|---|---|
`)
	for _, c := range Compare(scores) {
		b.WriteString(c.row())
	}
	return b.String()
}

// row is the comparison as a line of the document.
func (c Comparison) row() string {
	shows := ""
	for _, s := range Scenarios() {
		if s.Name == c.Own.Scenario {
			shows = s.Shows
		}
	}
	return fmt.Sprintf("| %s | %s | %s | %s | %s | %.0f |\n", c.Own.Scenario, shows,
		strings.ReplaceAll(c.Best.Strategy, "*", `\*`), c.Best.short(), c.Own.short(),
		math.Ceil(c.Own.Fewest))
}

func (s Score) short() string {
	return fmt.Sprintf("%.2f / %.0f s / %.0f / %.0f", s.End, s.Excess, s.Topics, s.Again)
}
