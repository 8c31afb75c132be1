package main

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ui/alerts"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// A watchdog remembers nothing, and runs once a minute. It therefore posts an alert only early in each period.
const watchdogRepeat, watchdogPosts = 30 * 60, 90 // seconds

func newWatchdog(a *app) *cobra.Command {
	var after time.Duration
	cmd := &cobra.Command{
		Use:   "watchdog",
		Short: "Restore Pulsar's shedding if every Ballast instance is gone",
		Long: `Checks once whether a take-over has outlived its leaders. If so, it enables Pulsar's shedder without the
namespaces that use transactions, until an instance leads again. It also restores raised retention that is due. The
chart and the Debian package run it every minute. It accepts the flags of "ballast run", and ignores them.

During a pause, a drain or an outage, or if the decision log is unreadable, it changes nothing, and alerts through
its exit code and ballastWebhookUrl. It never changes a setting that an operator has chosen.

Exit code: 0 if nothing is wrong, or shedding was restored; 2 if shedding has to stay disabled; 1 on error.`,
		Args: cobra.NoArgs,
		RunE: a.connected(func(ctx context.Context, s *session, _ []string) error { return a.watchdog(ctx, s, after) }),
	}
	cmd.Flags().DurationVar(&after, "after", 3*time.Minute, "how long no instance must have led")
	newRun(new(app)).Flags().VisitAll(func(f *pflag.Flag) { // it can then be given an instance's arguments
		f.Hidden = true
		cmd.Flags().AddFlag(f)
	})
	return cmd
}

func (a *app) watchdog(ctx context.Context, s *session, after time.Duration) error {
	shedding := engine.BuiltInShedding(s.Runtime)
	if raised, err := s.Retention().Raised(ctx); shedding && len(raised) == 0 {
		return err
	}
	dog := leader.Watchdog{Protection: s.Protection(), After: after,
		Outage: func(ctx context.Context) plan.Reason { return inspect.Outage(ctx, s.Cluster) },
		Service: &leader.Service{Cluster: s.Admin, Clock: cluster.SystemClock{}, Log: s.Topics, Logger: s.Logger,
			Lock: s.Lock(), TakeOvers: s.TakeOvers(s.Admin)}}
	v := dog.Check(ctx)
	say := func(post bool, text string) {
		fmt.Fprintln(a.stdout, text)
		if url := s.Settings.Ballast.BallastWebhookURL; post && url != "" {
			name, _ := s.Admin.Name(ctx) // the message is of use without it
			(&alerts.Webhook{URL: url, Client: http.DefaultClient, Logger: s.Logger}).Post(ctx, name, text)
		}
	}
	switch {
	case !v.Abandoned, v.Held != nil && shedding:
		return nil
	case v.Held != nil:
		overdue := time.Now().Unix() - v.LastLed.Add(after).Unix()
		say(overdue%watchdogRepeat < watchdogPosts, fmt.Sprintf("No Ballast is known to lead, and Pulsar's shedding "+
			"stays disabled: %v. Start Ballast, or run `ballast release`.", v.Held))
		return exitCode(exitPlanned)
	case v.Restored:
		say(true, "No Ballast has led for "+units.Duration(time.Since(v.LastLed).Round(time.Second))+
			", so Pulsar's shedding is enabled until an instance leads again.")
	}
	_, err := a.releaseRetention(ctx, s, false)
	return err
}
