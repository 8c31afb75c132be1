package main

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/sim/conformance"
)

func newConformance(a *app) *cobra.Command {
	var pulsar string
	cmd := &cobra.Command{
		Use:   "conformance FILE...",
		Short: "Compare the ported strategies with decisions recorded from Pulsar",
		Long: `Replays recorded decisions (JSON lines, optionally gzip-compressed) and compares the results. Prints the
match count and the first differences for each kind of decision.

Exit code: 0 if all match; 1 on any difference or unknown kind.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, files []string) error {
			report, err := conformance.RunFiles(files, pulsar)
			fmt.Fprint(a.stdout, report)
			return cmp.Or(err, exitIf(!report.OK(), exitError))
		},
	}
	cmd.Flags().StringVar(&pulsar, "pulsar", conformance.Pulsar4,
		"Pulsar version to compare with: 4.2.4 or 5.0.1")
	return cmd
}
