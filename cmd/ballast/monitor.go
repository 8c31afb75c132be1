package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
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
		Args:    cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error { return atLeastASecond("interval", every) },
		RunE: a.connected(func(ctx context.Context, s *session, _ []string) error {
			return a.monitor(ctx, s, every, count)
		}),
	}
	cmd.Flags().DurationVar(&every, "interval", 10*time.Second, "refresh interval")
	cmd.Flags().IntVarP(&count, "count", "n", 0, "exit after this many refreshes; 0 = never")
	return cmd
}

func (a *app) monitor(ctx context.Context, s *session, every time.Duration, count int) error {
	w := inspect.NewWatcher(s.Cluster)
	defer w.Close()
	m := &opstext.Monitor{}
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
		m.Print(a.stdout, p, inspect.ReadAverages(ctx, s.Cluster))
	}
	return nil
}
