package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
)

func newReport(a *app) *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "report BROKER",
		Short: "Print a broker's load report",
		Long: `Prints the load report of a Modular broker (LocalBrokerData) or a Simple broker (LoadReport) unchanged.
Extensible brokers serve no load report, so Ballast rebuilds one in the Modular format from published load data,
topic statistics and the service unit state channel. The "rebuilt" field lists the sources and any estimated or
missing values.`,
		Args: one("BROKER", aBroker),
		RunE: a.connected(func(ctx context.Context, s *session, args []string) error {
			document, err := inspect.Report(ctx, s.Cluster, args[0], wait)
			if err != nil {
				return err
			}
			return a.encode(document)
		}),
	}
	outputFlag(cmd, "json", "yaml")
	waitFlag(cmd, &wait)
	return cmd
}
