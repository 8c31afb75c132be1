package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/ops/operate"
)

func newSplit(a *app) *cobra.Command {
	var o operation
	var namespace string
	var at []string
	cmd := &cobra.Command{
		Use:   "split BUNDLE|TOPIC|SEGMENT|LARGEST|HOT",
		Short: "Split a bundle, or a segment of a scalable topic",
		Long: `Splits a bundle, or the bundle of a topic, with the brokers' defaultNamespaceBundleSplitAlgorithm or at the
hashes given by --at. LARGEST selects the bundle with the most topics and HOT the one with the most throughput,
among bundles with at least two topics. The new bundles stay on their broker unless you pass --unload.

A segment of a scalable topic (Pulsar 5) is itself split in two. Ballast first registers the topic's subscriptions,
protects its readers, lowers its merge threshold and places the halves on other brokers.
` + harmsNote + operationExit,
		Args: one("BUNDLE", aBundle+", a topic of it, or LARGEST or HOT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.needs = func(string) bool { return o.Apart || !strings.Contains(args[0], "/") } // to compare brokers
			return a.operate(cmd.Context(), o, func(l *operate.Live) ([]plan.Decision, []plan.LeftOut, error) {
				ds, left, err := l.Split(cmd.Context(), args[0], namespace, at, o.Why())
				if err == nil {
					ds[0].UnloadAfter = o.Apart && !l.Extensible() && !ds[0].SplitsSegment()
				}
				return ds, left, err
			})
		},
	}
	cmd.Flags().StringVar(&namespace, "namespace", "", "select LARGEST or HOT within this namespace")
	cmd.Flags().StringSliceVar(&at, "at", nil, "hashes to split at, as 0x........")
	cmd.Flags().BoolVar(&o.Apart, "unload", false, "move the parts to other brokers afterwards")
	o.flags(cmd)
	return cmd
}
