package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

func newWhatif(a *app) *cobra.Command {
	var traffic string
	var s whatif.Scenario
	var seed uint64
	cmd := &cobra.Command{
		Use:   "whatif",
		Short: "Project the effect of losing brokers or a zone, adding brokers, or more traffic",
		Long: `Projects the cluster with brokers or zones lost, empty brokers added, or traffic multiplied. It shows each
broker's utilization, the headroom, the effect of losing one more broker or zone, the recommended broker count and the
moves that would follow. It also lists the namespaces and partitioned topics that are concentrated on one broker or in
one zone. Without flags it shows the current headroom.

The command is read-only. Exit code: 0, or 1 for an error.`,
		Args: cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) (err error) {
			s.Traffic, err = parseFactor(traffic)
			return cmp.Or(flagGiven(cmd, "lose", aBroker),
				flagGiven(cmd, "lose-zone", "a zone, as ballast brokers shows it"), err)
		},
		RunE: a.connected(func(ctx context.Context, session *session, _ []string) error {
			l, cy, err := session.Present(ctx)
			if err != nil {
				return err
			}
			for _, why := range l.Look.Frozen {
				l.Logger.Warn("the projection may be inaccurate", "code", why.Code, "why", why.String())
			}
			for i := range s.Lose {
				if s.Lose[i], err = l.Broker("--lose", s.Lose[i]); err != nil {
					return err
				}
			}
			if err := whatif.Check(l.Look.Snapshot, s); err != nil {
				return err
			}
			if resting := l.Orders.Resting(); resting != nil { // the leader judges by a longer history than a dry run has
				s.Present = &whatif.Planned{Plan: *resting}
			} else if l.Orders.Strategy != "" { // a leader is running
				s.Present = &whatif.Planned{Plan: cy.Plan, LeftOut: cy.LeftOut}
			}
			s.Drained = slices.Sorted(maps.Keys(l.Orders.Drains))
			o, choice, err := l.Engine(engine.Advise)
			if err != nil {
				return err
			}
			if placer, name, err := l.Placer(l.Settings); err != nil { // a custom class, say
				l.Logger.Warn("lost bundles are placed by "+choice.Placer+" instead", "why", err)
			} else {
				s.Placer, choice.Placer = placer, name
			}
			tookOver := l.Orders.Strategy != "" && !engine.BuiltInShedding(l.Runtime)
			s.Reassigns = tookOver && l.Orders.Pause == nil && l.CannotReassign() == nil
			set := l.Settings.Settings
			s.Goal = sizing.GoalOf(l.Settings.Ballast)
			s.Goal.CPUUnknown = l.CPUUnknown()
			snap := l.WithPartitions(ctx, l.Vetted(ctx))
			for _, fault := range l.Warnings {
				l.Logger.Warn("the projection allows for a faulty broker", "code", fault.Why.Code, "why", fault.Why.String())
			}
			p, incomplete := whatif.WithPins(ctx, snap, o.Protection, l.Checks().Preview(),
				func(snap *balance.Snapshot) whatif.Projection {
					return whatif.Of(snap, s, o.Manager, float64(set.LoadBalancerBrokerOverloadedThresholdPercentage)/100,
						engine.HitsAsked(set), rand.New(rand.NewPCG(seed, seed)))
				})
			for _, w := range incomplete {
				l.Logger.Warn("the projection may be inaccurate", "code", w.Why.Code, "why", w.Why.String())
			}
			if p.Reassigned {
				choice.Placer = "Ballast"
			}
			return a.print(p, func() {
				opstext.Whatif(a.stdout, p, choice.Placer)
				if r := p.Recommended; r != nil && snap.BundleIndex(r.Oversized) >= 0 {
					terminal.Reasons(a.stdout, "Advice", l.HotSegment(ctx, &snap.Bundles[snap.BundleIndex(r.Oversized)]))
				}
			})
		}),
	}
	cmd.Flags().StringSliceVar(&s.Lose, "lose", nil, "broker to remove, as host:port; repeatable")
	cmd.Flags().StringSliceVar(&s.LoseZones, "lose-zone", nil, "zone whose brokers to remove; repeatable")
	cmd.Flags().IntVar(&s.Add, "add", 0, fmt.Sprintf("number of empty brokers to add, at most %d", whatif.MaxAdd))
	cmd.Flags().StringVar(&traffic, "traffic", "x1", "traffic multiplier, such as x1.5")
	cmd.Flags().Uint64Var(&seed, "seed", 1, "random seed for placement")
	outputFlag(cmd)
	return cmd
}

// parseFactor reads "x1.5" or "1.5".
func parseFactor(text string) (float64, error) {
	f, err := strconv.ParseFloat(strings.TrimPrefix(text, "x"), 64)
	if err != nil || !(f > 0) || f > 1e6 {
		return 0, fmt.Errorf("--traffic is %q: it must be a factor above 0 and at most 1000000, as x1.5", text)
	}
	return f, nil
}
