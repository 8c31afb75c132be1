package main

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ui/opstext"
)

func newManagerSwitch(a *app) *cobra.Command {
	var o operation
	cmd := &cobra.Command{
		Use:   "switch NAME",
		Short: "Switch all brokers to another load manager at run time, if that is safe",
		Long: `NAME is simple or modular. Runs the checks of "ballast manager check". With --execute, sets
loadManagerClassName dynamically and waits until every broker runs it and lookups succeed. Changing to or from the
Extensible load manager requires a rolling restart: see "ballast migrate plan".

Exit code: 0 if done or not needed; 2 after a dry run; 1 if refused, not verified, or on error.`,
		Args:    oneName,
		PreRunE: func(*cobra.Command, []string) error { return atLeastASecond("wait", o.Wait) },
		RunE: a.connected(func(ctx context.Context, s *session, args []string) error {
			o.By = operator()
			out, err := s.SwitchManager(ctx, args[0], o.Order)
			if err != nil {
				return err
			}
			return cmp.Or(a.print(out, func() { opstext.Switched(a.stdout, out) }),
				exitIf(out.Refused || out.Executed && !out.Verified, exitError), exitIf(!out.Executed && !out.Done, exitPlanned))
		}),
	}
	outputFlag(cmd)
	cmd.Flags().BoolVar(&o.Execute, "execute", false, "apply the change (the default is a dry run)")
	cmd.Flags().StringVar(&o.Reason, "reason", "", "reason to record in the decision log")
	cmd.Flags().DurationVar(&o.Wait, "wait", 2*time.Minute, "maximum time to wait for all brokers to switch")
	return cmd
}
