package main

import (
	"context"
	"fmt"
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
	output                string
}

func newScoreboard(a *app) *cobra.Command {
	var o scoreboardOptions
	cmd := &cobra.Command{
		Use:   "scoreboard",
		Short: "Compare balancing strategies on simulated clusters, without any Pulsar",
		Long: `Lets every strategy balance every scenario and prints how even the load became and what that cost: first
Ballast's own strategy against the best of Pulsar's in each scenario, then all results. * marks Pulsar's with settings
under which they act sooner.

END       the highest load in the last ten minutes, over the least that any strategy could reach: 1 is perfect
EXCESS    the same, added up over time: 60 s are one minute at 2 or ten minutes at 1.1
TOPICS    moved by choice; those of a broker that was gone are not counted
AT LEAST  lower bound of the topics that had to move
AGAIN     moves of bundles that had been moved before
FUTILE    moves that ended where they began
PLAN      time to make one plan

The same seeds give the same results, but for the times.`,
		Args: cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error {
			if o.output == "markdown" {
				return nil
			}
			return checkOutput(o.output)
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return a.scoreboard(cmd.Context(), o) },
	}
	cmd.Flags().StringSliceVar(&o.scenarios, "scenario", nil, "scenarios to run, separated by commas (default: all)")
	cmd.Flags().StringSliceVar(&o.strategies, "strategy", nil, "strategies to run, separated by commas (default: all)")
	cmd.Flags().IntVar(&o.seeds, "seeds", 3, "runs of each, with other bundles each time; results are their means")
	cmd.Flags().StringVarP(&o.output, "output", "o", "table", "table, json, yaml or markdown (a page without times)")
	return cmd
}

func (a *app) scoreboard(ctx context.Context, o scoreboardOptions) error {
	if o.seeds < 1 {
		return fmt.Errorf("--seeds is %d: it must be 1 or more", o.seeds)
	}
	known, err := scoreboard.Strategies()
	if err != nil {
		return err
	}
	chosen, err := choose("strategy", o.strategies, known, func(s scoreboard.Strategy) string { return s.Name })
	if err != nil {
		return err
	}
	scenarios, err := choose("scenario", o.scenarios, scoreboard.Scenarios(),
		func(s scoreboard.Scenario) string { return s.Name })
	if err != nil {
		return err
	}
	// clusters are small and short-lived: half of the time would go into collecting them
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	began := time.Now()
	options := scoreboard.Options{Scenarios: scenarios, Strategies: chosen, Seeds: o.seeds, Workers: runtime.GOMAXPROCS(0),
		Stopwatch: func() time.Duration { return time.Since(began) }}
	if info, err := os.Stderr.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
		options.Done = func(runs, of int) { fmt.Fprintf(a.stderr, "\r%d of %d runs ", runs, of) }
		defer fmt.Fprintln(a.stderr)
	}
	scores, err := scoreboard.Run(ctx, options)
	if err != nil {
		return err
	}
	switch o.output {
	case "table":
		_, err = fmt.Fprint(a.stdout, scoreboard.Text(scores))
	case "markdown":
		_, err = fmt.Fprint(a.stdout, scoreboard.Document(scores, o.seeds))
	default:
		err = a.encode(o.output, scores)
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
