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
		Short: "Show the load report of a broker, whatever its load manager",
		Long: `Prints the report of a Modular broker (LocalBrokerData) or of a Simple one (LoadReport) as it answers it. An
Extensible broker answers a request for its report with an error: its report is rebuilt, in the form of a Modular one,
from the load data that it publishes, from the statistics of its topics and from the ownership log. The member "rebuilt"
then says from what, and what is estimated or missing.`,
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
