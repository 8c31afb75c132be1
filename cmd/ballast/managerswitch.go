package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/operate"
)

func newManagerSwitch(a *app) *cobra.Command {
	var o operation
	cmd := &cobra.Command{
		Use:   "switch NAME",
		Short: "Switch all brokers to a load manager at run time, when that breaks nothing",
		Long: `NAME is simple or modular. Checks as ballast manager check does, prints what it would do and does it only with
--execute: sets loadManagerClassName dynamically, then waits until every broker runs it and topics are found. What
breaks is refused; the Extensible load manager is entered and left by restarting brokers (ballast migrate plan).

Exit code: 0 done or nothing to do, 2 there is something to do (without --execute), 1 refused, not verified, or an
error.`,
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
	cmd.Flags().BoolVar(&o.Execute, "execute", false, "make the change; without it, it is only planned")
	cmd.Flags().StringVar(&o.Reason, "reason", "", "why; it goes into the decision log")
	cmd.Flags().DurationVar(&o.Wait, "wait", 2*time.Minute, "how long to wait until every broker has followed")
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
		a.printSwitched(out)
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

func (a *app) printSwitched(out *operate.Switched) {
	printCheck(a.stdout, out.Check)
	switch {
	case out.Verified:
		fmt.Fprintf(a.stdout, "\nDone: every broker runs %s, after %.1f s; %d topics were looked up and found.\n", out.To,
			float64(out.Millis)/1000, out.Looked)
	case out.Executed:
		fmt.Fprintf(a.stdout, "\nThe value was set, and this is not as it should be:")
		printFindings(a.stdout, out.Left)
		fmt.Fprintf(a.stdout, "\nTo go back: %s\n", out.Back)
	case !out.Refused && !out.Done:
		fmt.Fprintln(a.stdout, "\nNothing was changed: --execute does it.")
	}
}
