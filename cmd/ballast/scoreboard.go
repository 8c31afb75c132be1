package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

type scoreboardOptions struct {
	scenarios, strategies []string
	seeds                 int
	trace                 string
	traceStep             time.Duration
	traceStepGiven        bool
	traceUtilization      float64 // percent
	traceNoise            float64 // percent
	statsInterval         time.Duration
}

func newScoreboard(a *app) *cobra.Command {
	var o scoreboardOptions
	cmd := &cobra.Command{
		Use:   "scoreboard",
		Short: "Compare balancing strategies on simulated clusters, without any Pulsar",
		Long: `Runs every strategy on every scenario and prints how much overload remained and how many topics moved.
Hindsight is Ballast with its default settings, assembled as in "ballast run --mode govern --take-over". None is a
cluster without load shedding. The others are Pulsar's strategies: * is tuned, ** is tuned aggressively.
Hindsight/Modular is Ballast on a Modular cluster; JSON and YAML include it only if --strategy names it.

OVERLOAD    time with a broker above 85% utilization
TOPICS/DAY  TOPICS, scaled to 24 hours
END         highest load over the best possible, in the last ten minutes; 1 is perfect
EXCESS      the same, minus 1, integrated over time; 60 s is ten minutes at 1.1
TOPICS      topics moved by choice, excluding those of a broker that left
AT LEAST    lower bound of the topics that had to move
AGAIN       moves of bundles that had moved before
FUTILE      moves that ended where they began
PLAN        planning time per cycle; the only figure that varies between runs
ABOVE 100%  time with more demand on a broker than it can serve
UNAVOIDABLE the part of OVERLOAD that the best possible placement has too

--trace runs your own traffic on 8 brokers and 128 bundles. The file has up to 64 MiB and 31 days. It is a Grafana
CSV export, the JSON of a Prometheus range query, or CSV with one topic per line, such as "orders,120,135,410".`,
		Args: cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			for _, name := range []string{"trace", "trace-step", "trace-utilization", "trace-noise"} {
				if o.trace == "" && cmd.Flags().Changed(name) {
					return fmt.Errorf("--%s needs a trace: add --trace FILE", name)
				}
			}
			if d := o.statsInterval; cmd.Flags().Changed("stats-interval") &&
				(d < time.Second || d > 10*time.Minute || d%time.Second != 0) {
				return fmt.Errorf("--stats-interval is %v: it must be whole seconds from 1s to 10m", d)
			}
			o.traceStepGiven = cmd.Flags().Changed("trace-step")
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return a.scoreboard(cmd.Context(), o) },
	}
	cmd.Flags().StringSliceVar(&o.scenarios, "scenario", nil, "scenarios to run, separated by commas (default: all)")
	cmd.Flags().StringSliceVar(&o.strategies, "strategy", nil, "strategies to run, separated by commas (default: all)")
	cmd.Flags().IntVar(&o.seeds, "seeds", 3, "runs of each, with other bundles each time; results are their means")
	outputFlag(cmd, "table", "json", "yaml", "markdown")
	cmd.Flags().StringVar(&o.trace, "trace", "",
		"CSV or JSON `file` of per-topic traffic to run instead of the scenarios")
	cmd.Flags().DurationVar(&o.traceStep, "trace-step", 5*time.Minute,
		"time between two values of a trace without timestamps")
	cmd.Flags().Float64Var(&o.traceUtilization, "trace-utilization", 45,
		"mean broker utilization to scale the trace to, in percent")
	cmd.Flags().Float64Var(&o.traceNoise, "trace-noise", 0,
		"vary each bundle's traffic by up to this `percent`, at random every 10s")
	cmd.Flags().DurationVar(&o.statsInterval, "stats-interval", 0,
		"the brokers' statsUpdateFrequencyInSecs, such as 10s (default: 1m)")
	cmd.MarkFlagsMutuallyExclusive("trace", "scenario")
	return cmd
}

// chosenScenarios returns the trace, or else the named scenarios.
func (o scoreboardOptions) chosenScenarios(stderr io.Writer) ([]scoreboard.Scenario, error) {
	if o.trace == "" {
		return choose("scenario", o.scenarios, scoreboard.Scenarios(), func(s scoreboard.Scenario) string { return s.Name })
	}
	if !(o.traceUtilization >= 1 && o.traceUtilization <= 100) {
		return nil, fmt.Errorf("--trace-utilization is %v: it must be a percentage from 1 to 100", o.traceUtilization)
	}
	if !(o.traceNoise >= 0 && o.traceNoise <= 100) {
		return nil, fmt.Errorf("--trace-noise is %v: it must be a percentage from 0 to 100", o.traceNoise)
	}
	file, err := os.Open(o.trace)
	if err != nil {
		return nil, fmt.Errorf("--trace: %w", err)
	}
	defer file.Close()
	trace, err := scoreboard.ReadTrace(file)
	if err != nil {
		return nil, fmt.Errorf("--trace %s: %w", o.trace, err)
	}
	trace.Noise = o.traceNoise / 100
	trace.UseStep(o.traceStep, o.traceStepGiven)
	for _, warning := range trace.Warnings {
		fmt.Fprintln(stderr, "Warning:", warning)
	}
	name := fmt.Sprintf("trace-%dx%d", len(trace.Series), len(trace.Series[0]))
	s, err := trace.Scenario(name, trace.Step, o.traceUtilization/100)
	if err != nil {
		return nil, fmt.Errorf("--trace %s: %w; change the file or --trace-step", o.trace, err)
	}
	return []scoreboard.Scenario{s}, nil
}

func (a *app) scoreboard(ctx context.Context, o scoreboardOptions) error {
	if o.seeds < 1 {
		return fmt.Errorf("--seeds is %d: it must be 1 or more", o.seeds)
	}
	known, err := scoreboard.Strategies()
	if err != nil {
		return err
	}
	if len(o.strategies) > 0 || a.output == "table" || a.output == "markdown" { // programs expect one "own" score
		known = append(known, scoreboard.BallastOnModular())
	}
	chosen, err := choose("strategy", o.strategies, known, func(s scoreboard.Strategy) string { return s.Name })
	if err != nil {
		return err
	}
	scenarios, err := o.chosenScenarios(a.stderr)
	if err != nil {
		return err
	}
	// clusters are small and short-lived: half of the time would go into collecting them
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	began := time.Now()
	options := scoreboard.Options{Scenarios: scenarios, Strategies: chosen, Seeds: o.seeds, Workers: runtime.GOMAXPROCS(0),
		Stopwatch: func() time.Duration { return time.Since(began) }, StatsInterval: o.statsInterval}
	if isTerminal(a.stderr) {
		options.Done = func(runs, of int) { fmt.Fprintf(a.stderr, "\r%d of %d runs ", runs, of) }
		defer fmt.Fprintln(a.stderr)
	}
	scores, err := scoreboard.Run(ctx, options)
	if err != nil {
		return err
	}
	switch a.output {
	case "table":
		_, err = fmt.Fprint(a.stdout, scoreboard.Text(scores))
	case "markdown":
		_, err = fmt.Fprint(a.stdout, scoreboard.Document(scores, o.seeds))
	default:
		err = a.encode(scores)
	}
	return err
}

// choose finds what is named, in the order of all; no names are all of them.
func choose[T any](what string, names []string, all []T, name func(T) string) ([]T, error) {
	if len(names) == 0 {
		return all, nil
	}
	var out []T
	var known []string
	for _, x := range all {
		known = append(known, name(x))
		if slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name(x)) }) {
			out = append(out, x)
		}
	}
	for _, n := range names {
		if !slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(n, k) }) {
			return nil, fmt.Errorf("--%s is %q: it must be one of %s", what, n, strings.Join(known, ", "))
		}
	}
	return out, nil
}
