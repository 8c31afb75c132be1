package opstext

import (
	"fmt"
	"io"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ui/loadtable"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Monitor prints successive observations. The zero value is ready to use.
type Monitor struct {
	averages loadtable.Averages // of this run, where nobody keeps any
}

// Print prints what is known of each broker, then of all.
func (m *Monitor) Print(w io.Writer, p *inspect.Load, h inspect.History) {
	var rows []loadtable.Row
	own := false
	for i := range p.Brokers {
		b := &p.Brokers[i]
		switch {
		case b.Another:
			fmt.Fprintf(w, "No load data for broker %s: %s\n\n", b.ID, b.Error)
		case b.Local != nil:
			avg := m.averages.Hear(b.ID, b.Local)
			if kept, ok := h.Brokers[b.ID]; ok {
				avg = &kept
			} else {
				own = true
			}
			fmt.Fprintf(w, "%s\n\n", loadtable.Modular(b.ID, *b.Local, avg))
			rows = append(rows, loadtable.ModularRow(b.ID, *b.Local, avg))
		case b.Simple != nil:
			fmt.Fprintf(w, "%s\n\n", loadtable.Simple(b.ID, *b.Simple))
			rows = append(rows, loadtable.SimpleRow(b.ID, *b.Simple))
		case b.Load != nil:
			note := ""
			if b.Load.Estimated {
				note = "(estimated from its metrics)\n"
			}
			fmt.Fprintf(w, "%s\n%s\n", loadtable.Extensible(b.ID, *b.Load.Load), note)
			rows = append(rows, loadtable.ExtensibleRow(b.ID, *b.Load.Load))
		case b.Error != "":
			fmt.Fprintf(w, "Broker %s is not responding: %s\n\n", b.ID, b.Error)
		default:
			fmt.Fprintf(w, "Broker %s is registered and has not reported yet.\n\n", b.ID)
		}
	}
	fmt.Fprintf(w, "%s\n\n", loadtable.Overall(rows))
	if own {
		fmt.Fprintf(w, "SHORT and LONG are averages of the %s that this run has read: no stored "+
			"averages are available.\n\n", units.Count(int(m.averages.Samples()), "report"))
	}
	for _, why := range p.Frozen {
		fmt.Fprintln(w, why)
	}
}
