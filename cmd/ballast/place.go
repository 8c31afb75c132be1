package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
)

func newPlace(a *app) *cobra.Command {
	var o operation
	cmd := &cobra.Command{
		Use:   "place NAMESPACE",
		Short: "Assign the unowned bundles of a namespace before clients connect",
		Long: `Spreads the unowned bundles of a namespace evenly over the healthy brokers that isolation policies allow and
that are not draining. Overloaded and slow brokers are a last resort. Each bundle is assigned by a lookup, and
transferred if the cluster chose another broker. Bundles that already have an owner stay where they are.
` + operationExit,
		Args: one("NAMESPACE", aNamespace),
		RunE: a.connected(func(ctx context.Context, s *session, args []string) error {
			cy, err := s.Place(ctx, args[0], o.Order)
			if cy == nil {
				return err
			}
			out := &operate.Result{Plan: cy.Plan.Decisions, LeftOut: cy.LeftOut, Executed: o.Execute, Outcomes: cy.Outcomes}
			err = errors.Join(err, a.print(cy, func() { opstext.Operation(a.stdout, out, true) }))
			elsewhere := slices.ContainsFunc(cy.Outcomes, func(x engine.Outcome) bool { return x.Result == engine.Elsewhere })
			return cmp.Or(err, exitIf(elsewhere || slices.ContainsFunc(cy.LeftOut, operate.Unplaced), exitError),
				exitIf(len(out.Plan) > 0 && !o.Execute, exitPlanned))
		}),
	}
	o.flags(cmd)
	cmd.Flags().DurationVar(&o.Wait, "wait", 20*time.Second, "maximum time to wait for the cluster's state")
	return cmd
}
