package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/ui/replayreport"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

type replayOptions struct {
	verify         bool
	strategy, html string
	brokers        int
	history        importOptions
}

func newReplay(a *app) *cobra.Command {
	var o replayOptions
	cmd := &cobra.Command{
		Use:   "replay [DIR]",
		Short: "Show what Ballast would have done with a recording, or verify its decisions",
		Long: `Simulates the recorded traffic under Ballast and compares overload, imbalance and topics moved with what
the brokers reported. It lists the longest overloads, and what would have helped in each. It needs no cluster.
--strategy, --set and --brokers change what is simulated.

--from-prometheus first imports the recording, as "ballast record" does. --out keeps it.

--verify instead feeds the inputs recorded by "ballast run --record" to the engine. It exits with 0 only if the
decisions are identical, and otherwise shows the first difference.`,
		Example: `  ballast replay --from-prometheus http://prometheus:9090 --html report.html
  ballast replay last-week --html report.html
  ballast replay last-week --brokers 10 --set ballastBalanceTolerance=15
  ballast replay incident --verify`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case o.history.wanted() && len(args) > 0:
				return errors.New("name either a recording or --from-prometheus; to keep an import, use --out DIR")
			case o.history.wanted():
				return nil
			case cmd.Flags().Changed("out"):
				return errors.New("--out keeps an import: add --from-prometheus URL, or use --html for the report")
			}
			const what = "the directory of a recording, or a server with --from-prometheus URL"
			return cmp.Or(o.history.checkUnused(), one("DIR", what)(cmd, args))
		},
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			for _, name := range []string{"strategy", "brokers", "html", "set", "from-prometheus"} {
				if o.verify && cmd.Flags().Changed(name) {
					return fmt.Errorf("--verify repeats the recorded run exactly: remove --%s", name)
				}
			}
			if cmd.Flags().Changed("brokers") && (o.brokers < 1 || o.brokers > replay.MaxBrokers) {
				return fmt.Errorf("--brokers is %d: it must be from 1 to %d", o.brokers, replay.MaxBrokers)
			}
			if _, err := os.Stat(filepath.Dir(o.html)); err != nil {
				return fmt.Errorf("--html: %w", err)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return unfinished(a.replay(cmd.Context(), args, &o)) },
	}
	cmd.Flags().BoolVar(&o.verify, "verify", false, "check that the engine reproduces the recorded decisions")
	cmd.Flags().StringVar(&o.strategy, "strategy", scoreboard.Ballast().Name,
		"strategy to simulate: a name from ballast scoreboard, or a Pulsar shedder")
	cmd.Flags().IntVar(&o.brokers, "brokers", 0, "simulate this many brokers (default: as recorded)")
	cmd.Flags().StringVar(&o.html, "html", "", "also write a self-contained report with plots to this `file`")
	o.history.addFlags(cmd)
	cmd.Flags().StringVar(&a.recording.dir, "out", "", "keep the imported recording in this `directory`")
	outputFlag(cmd)
	return cmd
}

// unfinished turns an interruption into a failure, for commands whose exit code 0 vouches for a result.
func unfinished(err error) error {
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted before the end of the recording")
	}
	return err
}

func (a *app) replay(ctx context.Context, args []string, o *replayOptions) error {
	strategy, err := strategyNamed(o.strategy)
	if err != nil {
		return err
	}
	layers, err := a.layers()
	if err == nil {
		_, err = settings.Resolve("", layers...)
	}
	if err != nil {
		return err
	}
	if o.history.wanted() {
		kept := a.recording.dir
		if kept == "" {
			if a.recording.dir, err = os.MkdirTemp("", "ballast-import-"); err != nil {
				return fmt.Errorf("%w; name a directory for the import with --out", err)
			}
			defer os.RemoveAll(a.recording.dir)
		}
		if r, err := a.importHistory(ctx, &o.history); err != nil {
			return incomplete(err, r, kept)
		}
		args = []string{a.recording.dir}
	}
	rec, err := recording.Open(args[0])
	if err != nil {
		return err
	}
	if o.verify {
		return a.verifyRecording(ctx, rec)
	}
	progress, done := terminal.ProgressBar(a.stderr, "Replaying", isTerminal(a.stderr))
	c, err := replay.Compare(ctx, rec,
		replay.Options{Strategy: strategy, Layers: layers, Brokers: o.brokers, Progress: progress})
	if done(); err != nil {
		return err
	}
	report := replayreport.New(c)
	if err := a.printResult(report, report.Text()); err != nil || o.html == "" {
		return err
	}
	page, err := report.HTML()
	if err != nil {
		return err
	}
	return os.WriteFile(o.html, page, 0o644)
}

// strategyNamed finds a scoreboard strategy. The name of a shedder stands for its untuned pair.
func strategyNamed(name string) (scoreboard.Strategy, error) {
	all, err := scoreboard.Strategies()
	if err != nil {
		return scoreboard.Strategy{}, err
	}
	for _, s := range all {
		if s.Own && strings.EqualFold(name, replay.BallastStrategy) || !s.Own && strings.EqualFold(name, s.Shedder) {
			return s, nil
		}
	}
	all, err = choose("strategy", []string{name}, all, func(s scoreboard.Strategy) string { return s.Name })
	if err != nil {
		return scoreboard.Strategy{}, err
	}
	return all[0], nil
}

func (a *app) verifyRecording(ctx context.Context, rec *recording.Recording) error {
	progress, done := terminal.ProgressBar(a.stderr, "Verifying", isTerminal(a.stderr))
	v, err := replay.Verify(ctx, rec, progress)
	if done(); err != nil {
		return err
	}
	return cmp.Or(a.printResult(v, replayreport.Verification(v, buildVersion())), exitIf(!v.Identical, exitError))
}

// printResult prints text for people, or the value as JSON or YAML.
func (a *app) printResult(value any, text string) error {
	return a.print(value, func() { fmt.Fprint(a.stdout, text) })
}
