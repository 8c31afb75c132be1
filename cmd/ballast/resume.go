package main

import (
	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

func newResume(a *app) *cobra.Command {
	return simpleCommand(a, engine.CommandResume, "resume", "End a pause, or the backoff after failed moves",
		`Resumes automatic moves from the next cycle. It also ends the backoff that follows repeated failed moves
(GUARD_BACKING_OFF), the probation of a broker that did not serve a bundle, and the wait for clients that did not
reconnect after a move.`, cobra.NoArgs)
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

// simpleCommand is a command to the leader whose one argument, if any, is the plan.
func simpleCommand(a *app, what, use, short, long string, args cobra.PositionalArgs) *cobra.Command {
	var flags commandFlags
	cmd := &cobra.Command{
		Use: use, Short: short, Long: long, Args: args,
		PreRunE: func(*cobra.Command, []string) error { return flags.check() },
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.command(cmd.Context(), what, flags, func(c *engine.Command) {
				if len(args) > 0 {
					c.Plan = args[0]
				}
			})
		},
	}
	flags.add(cmd)
	return cmd
}
