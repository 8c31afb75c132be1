package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/internal/ui/loadtable"
	"github.com/ballast-lb/ballast/internal/util/units"
)

func newBrokers(a *app) *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "brokers",
		Short: "List brokers with their utilization and traffic",
		Long: `Lists each broker's utilization, traffic, bundles and role. With -o wide it adds every resource and the
short- and long-term averages that a running Ballast stores. Unknown values are blank.

The default table counts the bundles that a broker owns for clients, as whatif does. -o wide includes its heartbeat and
system bundles, as far as they are known.

Exit code: 0 on success, even if some brokers do not respond; 1 on error. To detect a dead broker in a script, use
plan or doctor, which exit with 1.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.brokers(cmd.Context(), wait)
		},
	}
	outputFlag(cmd)
	waitFlag(cmd, &wait)
	return cmd
}

func (a *app) brokers(ctx context.Context, wait time.Duration) error {
	now, d, err := a.readBrokers(ctx, wait)
	if err != nil {
		return err
	}
	if a.output != "table" {
		return a.encode(d)
	}
	summary := status.Summary{Verdict: now.Verdict, Detail: now.Detail, Also: now.Also, Why: now.Why}
	if now.Unwatched { // warnUnbalanced has said so
		summary.Verdict, summary.Detail = "", ""
	}
	fmt.Fprintf(a.stdout, "%s\n\n", strings.Join(summary.Lines(a.wide), "\n"))
	err = loadtable.Brokers(a.stdout, d.Brokers, a.wide)
	a.printNotes(d.Notes)
	return err
}

// readBrokers returns the status and the brokers, from a running Ballast or as one would have them.
func (a *app) readBrokers(ctx context.Context, wait time.Duration) (now status.Now, d brokersDocument, err error) {
	if a.api != nil {
		if now, err = a.api.now(ctx); err == nil {
			d, _, err = a.brokersByAPI(ctx)
		}
		if d.Balance == "" { // up to 1.4.0, an instance sends only the rows
			d.Balance, d.Imbalance, d.Overloaded, d.Delayed = now.Balance, now.MaxMean, now.Overloaded, now.Delayed
			if i := slices.IndexFunc(d.Brokers, func(b loadreport.Broker) bool { return b.Leads }); i >= 0 {
				d.Leader = d.Brokers[i].ID
			}
		}
		return now, d, err
	}
	var averages inspect.Averages
	hub, err := a.survey(ctx, inspect.PlanOptions{Wait: wait, Sketch: true}, func(s *session) {
		if a.output != "table" || a.wide { // a short table has none
			averages = inspect.ReadAverages(ctx, s.Cluster)
		}
	})
	if hub == nil || hub.Last() == nil {
		return now, d, err
	}
	now, _ = hub.Latest()
	d, err = hub.Brokers()
	for i := range d.Brokers {
		if b, stored := averages.Brokers[d.Brokers[i].ID]; stored {
			d.Brokers[i].Short, d.Brokers[i].Long = loadreport.AveragesOf(&b)
		}
	}
	d.Notes = append(d.Notes, averages.Notes...)
	return now, d, cmp.Or(err, ctx.Err())
}

type brokersDocument = dashboard.BrokersDocument

// printNotes prints what is estimated or missing, below a table.
func (a *app) printNotes(notes []string) {
	const most = 3
	if more := len(notes) - most; more > 1 && !a.wide {
		notes = append(notes[:most:most], units.Count(more, "further note")+": -o wide")
	}
	if len(notes) > 0 {
		fmt.Fprintf(a.stdout, "\n%s\n", strings.Join(notes, "\n"))
	}
}

// waitFlag is the flag of commands that look at the brokers' load once.
func waitFlag(cmd *cobra.Command, wait *time.Duration) {
	cmd.Flags().DurationVar(wait, "wait", 0,
		"maximum time to wait for Extensible brokers to publish their load before estimating it from metrics")
}
