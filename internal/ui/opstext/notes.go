package opstext

import (
	"fmt"
	"io"
	"strings"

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

// alike says once what several notes say of a broker each.
func alike(notes []string) (out []string) {
	same := map[string]int{}
	for _, n := range notes {
		_, rest, _ := strings.Cut(n, " ")
		same[rest]++
	}
	for _, n := range notes {
		_, rest, _ := strings.Cut(n, " ")
		switch of := same[rest]; {
		case of == 1:
			out = append(out, n)
		case of > 1:
			out = append(out, fmt.Sprintf("%d brokers: %s", of, rest))
			same[rest] = 0
		}
	}
	return out
}
