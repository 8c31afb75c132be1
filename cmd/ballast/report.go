package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
)

func newReport(a *app) *cobra.Command {
	var output string
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "report BROKER",
		Short: "Print a broker's load report",
		Long: `Prints the load report of a Modular broker (LocalBrokerData) or a Simple broker (LoadReport) unchanged.
Extensible brokers serve no load report, so Ballast rebuilds one in the Modular format from published load data,
topic statistics and the service unit state channel. The "rebuilt" field lists the sources and any estimated or
missing values.`,
		Args: one("BROKER", aBroker),
		PreRunE: func(*cobra.Command, []string) error {
			if output != "json" && output != "yaml" {
				return fmt.Errorf("--output is %q: it must be json or yaml", output)
			}
			return checkOutput(output)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := a.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer s.Close()
			document, err := inspect.Report(cmd.Context(), s.Cluster, args[0], wait)
			if err != nil {
				return err
			}
			return a.encode(output, document)
		},
	}
	lookFlags(cmd, &output, &wait)
	cmd.Flags().Lookup("output").DefValue, cmd.Flags().Lookup("output").Usage = "json", "json or yaml"
	output = "json"
	return cmd
}
