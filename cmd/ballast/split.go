package main

import (
	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/ops/operate"
)

func newSplit(a *app) *cobra.Command {
	var o operation
	var namespace string
	var at []string
	cmd := &cobra.Command{
		Use:   "split BUNDLE|TOPIC|LARGEST|HOT",
		Short: "Split a bundle",
		Long: `Splits a bundle, or that of a topic, by the brokers' default algorithm
(defaultNamespaceBundleSplitAlgorithm), or at the hashes that --at names. LARGEST is the bundle with most topics, HOT
the one with most throughput, of the cluster or of --namespace; of bundles with at least two topics, as a split divides
no topic. The parts stay on their broker; with --unload they go to others that have room.
` + operationExit,
		Args: one("BUNDLE", aBundle+", a topic of it, or LARGEST or HOT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.operate(cmd.Context(), o, func(l *operate.Live) ([]plan.Decision, []plan.LeftOut, error) {
				ds, left, err := l.Split(cmd.Context(), args[0], namespace, at, o.Why())
				if err == nil {
					ds[0].UnloadAfter = o.Apart && !l.Extensible()
				}
				return ds, left, err
			})
		},
	}
	cmd.Flags().StringVar(&namespace, "namespace", "", "LARGEST and HOT: of this namespace")
	cmd.Flags().StringSliceVar(&at, "at", nil, "hashes to split at, as 0x........")
	cmd.Flags().BoolVar(&o.Apart, "unload", false, "move the parts to other brokers afterwards")
	o.flags(cmd)
	return cmd
}
