package main

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/topics"
)

func newPlan(a *app) *cobra.Command {
	var estimate, details bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Dry run: show the imbalance, and what would move and why",
		Long: `Observes the cluster once and plans one cycle. It is read-only. If the strategy acts only after several
cycles, the plan assumes that the current load persists.

An Extensible broker with steady load publishes it only every loadBalancerReportUpdateMaxIntervalMinutes. Until then
Ballast estimates its load from its metrics. With --estimate=false it waits up to --wait instead.

Exit code: 0 if there is nothing to do; 2 if moves or splits are planned, or fewer brokers are registered than
expected; 1 if a broker is not reporting, load data cannot be trusted, in an outage, or on error.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if estimate && !cmd.Flags().Changed("wait") {
				wait = 0
			}
			return a.plan(cmd.Context(), inspect.PlanOptions{Estimate: estimate, Wait: wait}, details)
		},
	}
	outputFlag(cmd)
	cmd.Flags().BoolVar(&details, "details", false,
		"list every planned and skipped move with its reason")
	cmd.Flags().BoolVar(&estimate, "estimate", true, "estimate the load of brokers that have not reported yet")
	cmd.Flags().DurationVar(&wait, "wait", 20*time.Second,
		"maximum time to wait for Extensible brokers to report; with --estimate, applies only if set")
	return cmd
}

func (a *app) plan(ctx context.Context, o inspect.PlanOptions, details bool) error {
	if a.api != nil {
		return a.apiPlan(ctx, details)
	}
	a.impatient(o.Wait)
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	o.Expected, err = operate.Kept(ctx, s.Session, "cannot read the expected broker count", inspect.Wanted)
	if err != nil {
		return err
	}
	if o.Orders, err = s.Ordered(ctx); err != nil {
		return err
	}
	cy, hits, err := inspect.Plan(ctx, s.Cluster, o)
	if err != nil {
		return err
	}
	p := s.withLeader(ctx, status.LoadOf(cy)).Plan()
	switch {
	case a.output != "table":
		err = a.encode(p)
	case details || a.wide:
		terminal.PlanDetails(a.stdout, p)
	default:
		terminal.Plan(a.stdout, p, hits)
	}
	return cmp.Or(err, exitIf(p.Balance == status.Unknown || p.Load.Silent != "" || !p.Load.Outage().IsZero(), exitError),
		exitIf(len(cy.Verdict.Run) > 0 || len(cy.Snapshot.Brokers) < o.Expected, exitPlanned))
}

// withLeader finds out whether a Ballast leader is running, and who the culprits are, if there is an overload or delay.
func (s *session) withLeader(ctx context.Context, load *status.Load) *status.Load {
	if load.Overloaded() || load.Delayed() {
		leaders, err := s.Admin.Publishers(ctx, topics.Leader)
		if err != nil {
			s.Logger.Warn("cannot determine whether a leader is running", "error", err)
		}
		load.Led = leaders > 0
		inspect.Attribute(ctx, s.Cluster, load)
	}
	return load
}
