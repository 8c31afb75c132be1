package main

import (
	"context"
	"fmt"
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
		Args: oneName,
		PreRunE: func(*cobra.Command, []string) error {
			if o.Wait < time.Second {
				return fmt.Errorf("--wait is %v: it must be 1s or more", o.Wait)
			}
			return checkOutput(o.output)
		},
		RunE: func(cmd *cobra.Command, args []string) error { return a.switchManager(cmd.Context(), args[0], &o) },
	}
	outputFlag(cmd.Flags(), &o.output)
	cmd.Flags().BoolVar(&o.Execute, "execute", false, "apply the change (the default is a dry run)")
	cmd.Flags().StringVar(&o.Reason, "reason", "", "reason to record in the decision log")
	cmd.Flags().DurationVar(&o.Wait, "wait", 2*time.Minute, "maximum time to wait for all brokers to switch")
	return cmd
}

func (a *app) switchManager(ctx context.Context, name string, o *operation) error {
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	o.By = operator()
	out, err := s.SwitchManager(ctx, name, o.Order)
	if err != nil {
		return err
	}
	if o.output != "table" {
		err = a.encode(o.output, out)
	} else {
		opstext.Switched(a.stdout, out)
	}
	switch {
	case err != nil:
		return err
	case out.Refused || out.Executed && !out.Verified:
		return exitCode(exitError)
	case !out.Executed && !out.Done:
		return exitCode(exitPlanned)
	}
	return nil
}
