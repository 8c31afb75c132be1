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
func (m *Monitor) Print(w io.Writer, p *inspect.Load, h inspect.Averages) {
	var rows []loadtable.Row
	own := false
	for i := range p.Brokers {
		b, id := &p.Brokers[i], p.Brokers[i].Broker.ID
		switch {
		case b.Error != nil:
			fmt.Fprintf(w, "No load data for broker %s: %s\n\n", id, b.Error)
		case b.Local != nil:
			avg := m.averages.Hear(id, b.Local)
			if kept, ok := h.Brokers[id]; ok {
				avg = &kept
			} else {
				own = true
			}
			fmt.Fprintf(w, "%s\n\n", loadtable.Modular(id, *b.Local, avg))
			rows = append(rows, loadtable.ModularRow(id, *b.Local, avg))
		case b.Simple != nil:
			fmt.Fprintf(w, "%s\n\n", loadtable.Simple(id, *b.Simple))
			rows = append(rows, loadtable.SimpleRow(id, *b.Simple))
		case b.Broker.Load != nil:
			note := ""
			if b.Broker.Estimated {
				note = "(estimated from its metrics)\n"
			}
			fmt.Fprintf(w, "%s\n%s\n", loadtable.Extensible(id, *b.Broker.Load), note)
			rows = append(rows, loadtable.ExtensibleRow(id, *b.Broker.Load))
		default:
			fmt.Fprintf(w, "Broker %s is registered and has not reported yet.\n\n", id)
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
