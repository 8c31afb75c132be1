package opstext

import (
	"fmt"
	"io"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Notes prints what is estimated or missing, below a table.
func Notes(w io.Writer, p *inspect.Load, h inspect.History, wide bool) {
	const most = 3
	notes := alike(p.Doubts()) // a short table has no averages
	if wide {
		notes = p.Missing(h)
	}
	if len(notes) > 0 {
		fmt.Fprintln(w)
	}
	for i, n := range notes {
		if !wide && i == most && len(notes) > most+1 {
			fmt.Fprintf(w, "%s: -o wide\n", units.Count(len(notes)-i, "further note"))
			return
		}
		fmt.Fprintln(w, n)
	}
}

// alike says once what is in doubt about several brokers.
func alike(doubts []inspect.Doubt) (out []string) {
	same := map[string]int{}
	for _, d := range doubts {
		same[d.What]++
	}
	for _, d := range doubts {
		switch of := same[d.What]; {
		case of > 1 && d.Broker != "":
			out = append(out, fmt.Sprintf("%d brokers: %s", of, d.What))
		case of > 0:
			out = append(out, d.String())
		}
		same[d.What] = 0
	}
	return out
}
