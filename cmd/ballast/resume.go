package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
)

func newResume(a *app) *cobra.Command {
	var flags commandFlags
	var broker string
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "End a pause or a backoff, or forget an observed limit",
		Long: `Resumes automatic moves from the next cycle. It also ends the backoff that follows repeated failed moves
(GUARD_BACKING_OFF), the probation of a broker that did not serve a bundle, and the wait for clients that did not
reconnect after a move.

With --forget-limit, it only forgets that broker's observed limit, and the limits that are presumed from it. A pause
stays in force. "ballast brokers" shows the limits and where they came from.`,
		Args: cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("forget-limit") && broker == "" {
				return errors.New("--forget-limit is empty: it must name a broker, as ballast brokers lists it")
			}
			return flags.check()
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if broker == "" {
				return a.command(cmd.Context(), engine.CommandResume, flags, func(*engine.Command) {})
			}
			return a.command(cmd.Context(), engine.CommandForgetLimit, flags, func(k *engine.Command) {
				*k = engine.With(*k, engine.ForgetArgs{Broker: operate.BrokerID(broker)})
			})
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&broker, "forget-limit", "", "forget the observed limit of this `broker` instead of resuming")
	return cmd
}

func newApprove(a *app) *cobra.Command {
	return simpleCommand(a, engine.CommandApprove, "approve ID", "Execute a plan that is awaiting approval",
		`With ballastReview=true, each plan waits for approval; "ballast log --kind plan" shows its ID. The plan runs
exactly as reviewed. If a bundle has moved, a broker has joined or left, or the guard now blocks a move, the approval is
refused and the next cycle plans again.`, one("ID", aPlan))
}

func newDiscard(a *app) *cobra.Command {
	return simpleCommand(a, engine.CommandDiscard, "discard ID", "Discard a plan that is awaiting approval",
		"Discards the plan without executing it. The next cycle plans again.", one("ID", aPlan))
}

// simpleCommand is a command to the leader whose one argument is the plan.
func simpleCommand(a *app, what, use, short, long string, args cobra.PositionalArgs) *cobra.Command {
	var flags commandFlags
	cmd := &cobra.Command{
		Use: use, Short: short, Long: long, Args: args,
		PreRunE: func(*cobra.Command, []string) error { return flags.check() },
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.command(cmd.Context(), what, flags, func(c *engine.Command) { c.Plan = args[0] })
		},
	}
	flags.add(cmd)
	return cmd
}
