package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ui/loadtable"
)

func newMonitor(a *app) *cobra.Command {
	var every time.Duration
	var count int
	cmd := &cobra.Command{
		Use:   "monitor",
		Short: "Print broker load tables at an interval",
		Long: `Prints per-broker and overall load tables in the format of pulsar-perf monitor-brokers. It supports all
three load managers, needs no ZooKeeper access, and corrects that tool's empty and misplaced cells. On Modular
clusters, averages come from a running Ballast if available, otherwise from the reports read so far.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if every < time.Second {
				return fmt.Errorf("--interval is %v: it must be 1s or more", every)
			}
			return a.monitor(cmd.Context(), every, count)
		},
	}
	cmd.Flags().DurationVar(&every, "interval", 10*time.Second, "refresh interval")
	cmd.Flags().IntVarP(&count, "count", "n", 0, "exit after this many refreshes; 0 = never")
	return cmd
}

func (a *app) monitor(ctx context.Context, every time.Duration, count int) error {
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	w := inspect.NewWatcher(s.Cluster)
	defer w.Close()
	m := &tables{}
	clock := cluster.SystemClock{}
	for n := 0; count == 0 || n < count; n++ {
		if n > 0 {
			if err := clock.Sleep(ctx, every); err != nil {
				return nil // stopped by the user
			}
		}
		p, err := w.Look(ctx, "", 0)
		if err != nil {
			return err
		}
		h, err := s.kept(ctx, inspect.ReadHistory)
		if err != nil {
			return err
		}
		m.print(a.stdout, p, h)
	}
	return nil
}

// tables prints one look after the other.
type tables struct {
	averages loadtable.Averages // of this run, where nobody keeps any
}

// print prints what is known of each broker, then of all.
func (m *tables) print(w io.Writer, p *inspect.Load, h inspect.History) {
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
		fmt.Fprintf(w, "SHORT and LONG are averages of the %d reports that this run has read: no stored "+
			"averages are available.\n\n", m.averages.Samples())
	}
	for _, why := range p.Frozen {
		fmt.Fprintln(w, why)
	}
}
