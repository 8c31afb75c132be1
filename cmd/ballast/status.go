package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
	"github.com/ballast-lb/ballast/topics"
)

func newStatus(a *app) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show who balances the cluster, what needs attention, and what to do next",
		Long: `Shows who balances the cluster, the verdict, every present condition, such as a pause, a drain or a plan that
awaits approval, and the open incidents. It is read-only, and needs no running Ballast. -o wide adds each affected
broker or topic, and the evidence. -o json prints the document of /api/v1/now.

Exit code: 0 if nothing needs attention; 2 if a condition is a warning; 3 if one is critical; 1 on error.`,
		Args:    cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error { return checkOutput(output) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			now, err := a.status(cmd.Context())
			if err == nil && output != "table" {
				err = a.encode(output, now)
			} else if err == nil {
				opstext.Status(a.stdout, &now, a.wide)
			}
			code := map[status.Severity]exitCode{status.Warning: exitPlanned, status.Critical: exitCritical}[now.Severity]
			if err != nil || code == exitOK {
				return a.standalone(err, output)
			}
			return code
		},
	}
	outputFlag(cmd.Flags(), &output)
	return cmd
}

// status combines the leader's last cycle with an observation of its own, as a standby does.
func (a *app) status(ctx context.Context) (now status.Now, err error) {
	if a.api != nil {
		return a.api.now(ctx)
	}
	a.impatient(0)
	s, err := a.connect(ctx)
	if err != nil {
		return now, err
	}
	defer s.Close()
	name, err := s.Admin.Name(ctx)
	if err != nil {
		return now, err
	}
	var records []engine.Record
	var leaders, expected int
	var unread, unasked error
	var reads sync.WaitGroup
	reads.Go(func() { records, unread = inspect.Records(ctx, s.Topics) })
	reads.Go(func() { leaders, unasked = s.Admin.Publishers(ctx, topics.Leader) })
	reads.Go(func() { expected, _ = inspect.Wanted(ctx, s.Topics) }) // these fail as Records does
	orders, _ := inspect.Orders(ctx, s.Topics)
	own := inspect.PresentOrBlind(ctx, s.Cluster, inspect.PlanOptions{Estimate: true, Orders: orders})
	reads.Wait()
	now = dashboard.Once(s.about(name, engine.Advise), records, own, leaders > 0 || unasked != nil,
		func(l *status.Load) { inspect.Attribute(ctx, s.Cluster, l) })
	now.Expected, now.Sent = expected, time.Now().UnixMilli()
	now.Unwatched = now.Leader == "" && leaders == 0 && unasked == nil && !engine.BuiltInShedding(s.Runtime)
	if now.Leader != "" || !now.Unwatched && !engine.BuiltInShedding(s.Runtime) {
		now.Mode = string(engine.Govern)
	}
	if unread != nil {
		now.LogError = unread.Error()
	}
	return now.Assessed(time.Now()), ctx.Err()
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
