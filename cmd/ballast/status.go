package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
	"github.com/ballast-lb/ballast/topics"
)

func newStatus(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show who balances the cluster, what needs attention, and what to do next",
		Long: `Shows who balances the cluster, the verdict, every present condition, such as a pause, a drain or a plan that
awaits approval, and the open incidents. It is read-only, and needs no running Ballast. -o wide adds each affected
broker or topic, and the evidence. -o json prints the document of /api/v1/now.

Exit code: 0 if nothing needs attention; 2 if a condition is a warning; 3 if one is critical; 1 on error.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			now, err := a.status(cmd.Context())
			if err != nil {
				return err
			}
			return cmp.Or(a.print(now, func() { opstext.Status(a.stdout, &now, a.wide) }),
				exitIf(now.Severity == status.Critical, exitCritical), exitIf(now.Severity == status.Warning, exitPlanned))
		},
	}
	outputFlag(cmd)
	return cmd
}

func (a *app) status(ctx context.Context) (now status.Now, err error) {
	if a.api != nil {
		return a.api.now(ctx)
	}
	hub, err := a.survey(ctx, inspect.PlanOptions{}, func(*session) {})
	if hub == nil {
		return now, err
	}
	now, _ = hub.Latest() // a failed observation is one of its conditions
	return now, ctx.Err()
}

// survey combines the leader's last cycle with an observation of its own, as a standby does, so a command has the
// answers of the API. There is a hub beside the error of a failed observation. before reads what else is wanted.
func (a *app) survey(ctx context.Context, o inspect.PlanOptions, before func(*session)) (*dashboard.Hub, error) {
	a.impatient(o.Wait)
	s, err := a.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	before(s)
	name, err := s.Admin.Name(ctx)
	if err != nil {
		return nil, err
	}
	found := dashboard.Survey{Shedding: engine.BuiltInShedding(s.Runtime),
		Attribute: func(l *status.Load) { inspect.Attribute(ctx, s.Cluster, l) }}
	var reads sync.WaitGroup
	reads.Go(func() { found.Records, found.Unread = inspect.Records(ctx, s.Topics) })
	reads.Go(func() {
		leaders, err := s.Admin.Publishers(ctx, topics.Leader)
		found.Led = leaders > 0 || err != nil
	})
	reads.Go(func() { found.Expected, _ = inspect.Wanted(ctx, s.Topics) }) // these fail as Records does
	found.Orders, _ = inspect.Orders(ctx, s.Topics)
	o.Estimate, o.Orders = true, found.Orders
	found.Own, err = inspect.Present(ctx, s.Cluster, o)
	reads.Wait()
	return dashboard.Once(s.about(name, engine.Advise), found), err
}

// showsCluster are the commands that begin by saying that nobody balances it. status and doctor have that as a finding.
const showsCluster = "brokers bundles topics plan whatif restart-gate log explain monitor"

// warnUnbalanced says once that nobody balances the cluster. An unanswered question is left to the command.
func (a *app) warnUnbalanced(ctx context.Context, unbalanced func(context.Context) (bool, error)) {
	if !slices.Contains(strings.Fields(showsCluster), strings.TrimPrefix(a.running, "ballast ")) || a.warned {
		return
	}
	a.warned = true
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	if so, err := unbalanced(ctx); so && err == nil {
		w := a.stderr // of a document
		if a.paper != nil {
			w = a.stdout
		}
		fmt.Fprintf(w, "%s See ballast status.\n", status.NobodyBalances.Text)
	}
}

func (r *remote) unbalanced(ctx context.Context) (bool, error) {
	var now status.Now
	err := r.Get(ctx, &now, "now")
	return now.Unwatched, err
}
