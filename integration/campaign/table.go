package campaign

import (
	"fmt"
	"slices"
	"strings"
)

// Table returns one Markdown row for each situation. A pair counts once both of its sides are valid.
func (l *Ledger) Table() string {
	var void, unmeasured, failed, lost int
	for _, a := range l.own() {
		lost += a.Lost
		if a.Failed {
			failed++
		}
		if a.Void() {
			void++
		} else if !a.Measured {
			unmeasured++
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "How long clients waited, with commit %s on Pulsar %s.\n", l.subject.Commit, l.subject.Pulsar)
	fmt.Fprintf(&b, "Pairs that were void, with under %d%% of the host's CPU idle: %d.\n", minIdle, void)
	fmt.Fprintf(&b, "Attempts that measured nothing: %d. Attempts that failed, also in void pairs: %d.\n", unmeasured,
		failed)
	fmt.Fprintf(&b, "Messages lost, also in void runs: %d.\n\n", lost)
	b.WriteString("| Situation | Pulsar alone | Ballast |\n|---|---|---|\n")
	for _, s := range situations {
		var theirs, ours []Result
		for round := 1; round <= Rounds; round++ {
			if results := l.valid(Pair{s.name, round}); len(results) == 2 {
				theirs, ours = append(theirs, results[Pulsar]), append(ours, results[Ballast])
			}
		}
		fmt.Fprintf(&b, "| %s | %s | %s |\n", s.title, cell(theirs), cell(ours))
	}
	return b.String()
}

// cell gives the range of the runs whose clients recovered, and counts the others.
func cell(results []Result) string {
	var waits []float64
	var unrecovered, unrelieved, failed, lost int
	for _, r := range results {
		if r.Unrelieved && r.Recovered {
			unrelieved++
		}
		switch lost += r.Lost; {
		case r.Failed:
			failed++
		case !r.Recovered:
			unrecovered++
		default:
			waits = append(waits, r.Waited)
		}
	}
	var parts []string
	if len(waits) > 0 {
		ends := []string{fmt.Sprintf("%.0fs", slices.Min(waits)), fmt.Sprintf("%.0fs", slices.Max(waits))}
		parts = append(parts, strings.Join(slices.Compact(ends), " to "))
	}
	count := func(n int, what string) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%s in %d of %d runs", what, n, Rounds))
		}
	}
	count(unrecovered, fmt.Sprintf("not recovered after %.0fm", Limit.Minutes()))
	count(unrelieved, "a broker stayed overloaded")
	count(failed, "failed")
	count(Rounds-len(results), "not measured")
	if lost > 0 {
		parts = append(parts, fmt.Sprint("messages lost: ", lost))
	}
	return strings.Join(parts, "; ")
}
