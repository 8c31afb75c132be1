package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

func newDrain(a *app) *cobra.Command {
	var o operation
	var d operate.Drain
	var detach bool // the leader does it, and nobody waits for that
	cmd := &cobra.Command{
		Use:   "drain BROKER",
		Short: "Move all bundles off a broker",
		Long: `Spreads a broker's bundles over the other brokers, within ballastMaxTopicsPerSecond, and lists any that cannot
leave. With a leader running, the drain lasts until "ballast undrain", even if you stop this command. Without one, it
ends with this command; --hold keeps the broker empty for longer.

Use --decommission for a broker that will not return. It lowers the expected broker count, and the drain ends when the
broker leaves the cluster.
` + harmsNote + operationExit,
		Args: one("BROKER", aBroker),
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			return cmp.Or(flagGiven(cmd, "also", aBroker), atLeastASecond("wait", d.Wait))
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if detach && !o.Execute {
				return errors.New("--detach needs --execute")
			}
			d.Broker, d.By, d.Reason, d.Accept = args[0], o.By, o.Reason, o.Accept
			if !o.Execute {
				return a.drainPlan(cmd.Context(), o, d)
			}
			return a.connected(func(ctx context.Context, s *session, _ []string) error {
				if detach {
					return a.leaveDrain(ctx, s, d)
				}
				return a.printDrain(d, func(d operate.Drain) (*operate.Result, error) { return s.Drain(ctx, d) })
			})(cmd, args)
		},
	}
	o.flags(cmd)
	cmd.Flags().StringSliceVar(&d.Also, "also", nil, "other brokers that are being drained: nothing is moved to them")
	cmd.Flags().DurationVar(&d.Hold, "hold", 0, "time to keep the broker empty before exiting")
	cmd.Flags().DurationVar(&d.Wait, "wait", 15*time.Second, "maximum time to wait for the leader's answer")
	cmd.Flags().DurationVar(&d.Follow, "follow", 0, "maximum time to wait until the broker is empty; 0 = no limit")
	cmd.Flags().BoolVar(&detach, "detach", false, "let the leader drain the broker, and do not wait until it is empty")
	cmd.Flags().IntVar(&d.More, "more", 0,
		"number of brokers to be drained after this one; balancing waits for them")
	cmd.Flags().BoolVar(&d.Decommission, "decommission", false,
		"the broker will be removed: lower the expected broker count")
	cmd.MarkFlagsMutuallyExclusive("follow", "detach")
	return cmd
}

func newUndrain(a *app) *cobra.Command {
	var flags commandFlags
	cmd := &cobra.Command{
		Use:   "undrain BROKER",
		Short: "Let a drained broker receive bundles again",
		Long: `Ends the drain of a broker. The leader then rebalances onto it. Without a leader, this records the end of the
drain and moves nothing.`,
		Args:    one("BROKER", aBroker),
		PreRunE: func(*cobra.Command, []string) error { return flags.check() },
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.undrain(cmd.Context(), operate.Drain{Broker: args[0], By: operator(), Reason: flags.reason,
				Wait: flags.wait})
		},
	}
	flags.add(cmd)
	return cmd
}

// drainPlan shows what a drain would move first.
func (a *app) drainPlan(ctx context.Context, o operation, d operate.Drain) error {
	var p drain.Plan
	err := a.operate(ctx, o, func(l *operate.Live) ([]plan.Decision, []plan.LeftOut, error) {
		id, err := l.Broker("BROKER", d.Broker)
		if err != nil {
			return nil, nil, err
		}
		others := make([]string, len(d.Also))
		for i := range d.Also {
			if others[i], err = l.Broker("--also", d.Also[i]); err != nil {
				return nil, nil, err
			}
		}
		snap := l.WithPartitions(ctx, l.Vetted(ctx))
		p = l.PlanDrain(snap, operate.Drain{Broker: id, Also: others, Accept: d.Accept})
		p.Waiting = append(p.Waiting, l.Doubt(snap, id)...)
		for i := range p.Decisions {
			p.Decisions[i].Why.Text += "; " + o.Why().String()
		}
		if a.output == "table" && len(p.Decisions) > 0 {
			n := terminal.NamesOf(snap)
			fmt.Fprintf(a.stdout, "%s would leave %s (%s).\n\n", units.Count(len(p.Decisions), "bundle"), n.Short(id),
				terminal.Total(p.Decisions))
			terminal.Brokers(a.stdout, n, snap, p.Decisions, 8)
			fmt.Fprintln(a.stdout)
		}
		l.Draining, l.Predicted = id, p.After
		l.Warnings = slices.Concat(p.Advice(), l.Warnings)
		return p.Decisions, slices.Concat(p.Stay, p.Waiting), nil
	})
	// What is left of a broker that is not empty cannot be planned yet.
	return cmp.Or(err, exitIf(slices.ContainsFunc(p.Stay, operate.Nowhere), exitError), exitIf(!p.Empty(), exitPlanned))
}

// printDrain prints the progress and the result of a drain that run follows.
func (a *app) printDrain(d operate.Drain, run func(operate.Drain) (*operate.Result, error)) error {
	id := operate.BrokerID(d.Broker)
	if a.output == "table" {
		d.Progress = func(p operate.DrainProgress) { fmt.Fprintf(a.stdout, "%s is draining: %s\n", id, p) }
	}
	out, err := run(d)
	switch {
	case a.output != "table":
		err = errors.Join(err, a.encode(out))
	case err == nil || len(out.Outcomes) > 0:
		opstext.Drained(a.stdout, id, out, err == nil || errors.Is(err, operate.ErrUnserved), a.wide)
		if err == nil && d.Decommission {
			fmt.Fprintln(a.stdout, "Unless it is paused, a running leader next rebalances the remaining brokers.")
		}
	}
	return cmp.Or(errors.Join(err, operate.Silenced(out)),
		exitIf(slices.ContainsFunc(out.LeftOut, operate.Nowhere), exitError))
}

// leaveDrain leaves it to the leader to empty a broker.
func (a *app) leaveDrain(ctx context.Context, s *session, d operate.Drain) error {
	r, out, err := d.Tell(ctx, s.Session)
	if len(out.Harms) > 0 && a.output != "table" {
		return errors.Join(err, a.encode(out))
	}
	if errors.Is(err, leader.ErrNoLeader) {
		return errors.New("--detach leaves the drain to the leader, and this cluster has no Ballast leader")
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(a.stdout, r.Answer.Text)
	return err
}

// undrain ends a drain.
func (a *app) undrain(ctx context.Context, d operate.Drain) error {
	return a.printAnswer(ctx, func(s *session) (string, error) { return s.Undrain(ctx, d) })
}
