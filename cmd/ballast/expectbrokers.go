package main

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/operate"
)

func newExpectBrokers(a *app) *cobra.Command {
	var flags commandFlags
	cmd := &cobra.Command{
		Use:   "expect-brokers COUNT",
		Short: "Set the expected broker count after a scale-in",
		Long: `Sets how many brokers the cluster should have, so that balancing and the restart gate stop waiting for removed
ones. The count rises when brokers join. "ballast drain --decommission" lowers it for you.`,
		Args:    one("COUNT", "a number of brokers"),
		PreRunE: func(*cobra.Command, []string) error { return flags.check() },
		RunE: func(cmd *cobra.Command, args []string) error {
			count, err := strconv.Atoi(args[0])
			if err != nil || count < 1 {
				return fmt.Errorf("COUNT is %q: it must be a whole number of at least 1", args[0])
			}
			return a.printAnswer(cmd.Context(), func(s *session) (string, error) {
				return s.ExpectBrokers(cmd.Context(), count, operate.Order{By: operator(), Reason: flags.reason, Wait: flags.wait})
			})
		},
	}
	flags.add(cmd)
	return cmd
}
