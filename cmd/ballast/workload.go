package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/workload"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

type workloadOptions struct {
	workload.Options
	execute, cleanup bool
}

func newLoad(a *app) *cobra.Command {
	var o workloadOptions
	cmd := &cobra.Command{
		Use:   "load [SOURCE]",
		Short: "Play a recording, a trace or a YAML workload on a test cluster",
		Long: `Produces and consumes real messages. It writes only to namespaces that it creates, and removes them at the end
or at Ctrl-C. Without --execute it prints the plan and does not connect.

SOURCE is a recording, a trace in messages per second (Grafana CSV, Prometheus JSON; see ballast scoreboard), or
a YAML file:

    duration: 10m
    groups:
      - {name: orders, topics: 20, rate: 50, size: 1024, subscriptions: 3}
      - {name: batch, topics: 4, rate: 0, changes: [{at: 5m, rate: 200}]}

A rate is messages per second and topic; a size is bytes. A workload can have up to 20,000 topics.`,
		Example: `  ballast load workload.yaml
  ballast load last-week --scale 0.01 --speed 24 --execute
  ballast load --cleanup --execute`,
		Args: cobra.MaximumNArgs(1),
		PreRunE: func(cmd *cobra.Command, args []string) error {
			o.TraceStepGiven = cmd.Flags().Changed("trace-step")
			if o.cleanup == (len(args) == 1) {
				return errors.New("name either a recording, trace or workload file, or --cleanup")
			}
			return o.Check()
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.cleanup {
				return a.removeWorkloads(cmd.Context(), o)
			}
			return a.playWorkload(cmd.Context(), args[0], o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.execute, "execute", false, "send the traffic instead of printing the plan")
	f.Float64Var(&o.Scale, "scale", 1, "multiply every rate by this factor")
	f.Float64Var(&o.Speed, "speed", 1, "play the timeline this many times faster, at the same rates")
	f.DurationVar(&o.Duration, "duration", 0, "stop after this long (default: at the end of the source)")
	f.StringVar(&o.Tenant, "tenant", "ballast-load", "tenant of the new namespaces; created if missing")
	f.DurationVar(&o.TraceStep, "trace-step", 5*time.Minute, "time between two values of a trace without timestamps")
	f.IntVar(&o.TopicsPerBundle, "topics-per-bundle", 4, "maximum topics that carry a recorded bundle's traffic")
	f.BoolVar(&o.cleanup, "cleanup", false, "remove the namespaces of all runs in the tenant, killed or active")
	outputFlag(cmd)
	return cmd
}

func (a *app) playWorkload(ctx context.Context, path string, o workloadOptions) error {
	if _, err := a.layers(); err != nil {
		return err
	}
	w, err := workload.Read(ctx, path, o.Options)
	if err != nil {
		return err
	}
	if !o.execute {
		return a.printResult(w, "Dry run: would play "+describeWorkload(w)+"Add --execute to start.\n")
	}
	s, err := a.reach(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	fmt.Fprint(a.stderr, "Preparing "+describeWorkload(w))
	progress, done := terminal.ProgressBar(a.stderr, "Playing", isTerminal(a.stderr))
	r, err := w.Play(ctx, s.Cluster, func(fraction float64) {
		if fraction == 0 {
			fmt.Fprintln(a.stderr, "All clients are connected. Stop early with Ctrl-C.")
		}
		progress(fraction)
	})
	if done(); err != nil {
		return err
	}
	return a.printResult(r, fmt.Sprintf("Published %d of %.0f planned messages; subscriptions received %d. "+
		"The namespaces were removed.\n", r.Published, r.Planned, r.Received))
}

func describeWorkload(w *workload.Workload) string {
	const listed = 10
	var b strings.Builder
	fmt.Fprintf(&b, "%s of traffic on %s with %s.\nPeak: %s msg/s, %s. Total: %s.\nTemporary namespaces:\n",
		units.Duration(time.Duration(w.Seconds*float64(time.Second))), units.Count(w.Topics, "topic"),
		units.Count(w.Consumers, "subscription"), units.Digits(w.PeakMessages), units.Rate(w.PeakBytes),
		units.Bytes(w.Bytes))
	for _, ns := range w.Namespaces[:min(listed, len(w.Namespaces))] {
		fmt.Fprintf(&b, "  %s: %s, %s\n", ns.Name, units.Count(ns.Bundles, "bundle"), units.Count(ns.Topics, "topic"))
	}
	if more := len(w.Namespaces) - listed; more > 0 {
		fmt.Fprintf(&b, "  and %d more\n", more)
	}
	for _, warning := range w.Warnings {
		fmt.Fprintln(&b, "Warning:", warning)
	}
	return b.String()
}

func (a *app) removeWorkloads(ctx context.Context, o workloadOptions) error {
	s, err := a.reach(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	sandbox := &workload.Sandbox{Admin: s.Admin, Tenant: o.Tenant}
	names, err := sandbox.Namespaces(ctx)
	text := fmt.Sprintf("Dry run: would remove %s. Add --execute.\n", strings.Join(names, ", "))
	if len(names) == 0 {
		text = fmt.Sprintf("Nothing to remove: ballast load left no namespace in tenant %s.\n", o.Tenant)
	} else if o.execute {
		text, err = fmt.Sprintf("Removed %s.\n", strings.Join(names, ", ")), sandbox.Remove(ctx)
	}
	if err != nil {
		return err
	}
	return a.printResult(map[string]any{"namespaces": names, "executed": o.execute}, text)
}
