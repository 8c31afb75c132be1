package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
)

func newWhatif(a *app) *cobra.Command {
	var output, traffic string
	var s whatif.Scenario
	var seed uint64
	cmd := &cobra.Command{
		Use:   "whatif",
		Short: "Say what the cluster would look like with brokers lost or added, or with other traffic",
		Long: `Takes the cluster as it is and projects it: brokers that are lost (their bundles are placed by the strategy
that is set), empty brokers that are added, traffic that is multiplied. It says what each broker would have, how much
traffic may grow, what the loss of each single broker would do, and what the strategy would plan. A broker's usage is
taken to be caused by the traffic of its bundles. Without any assumption it says how much room there is now.

It changes nothing. Exit code: 0, or 1 for an error.`,
		Args: cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := flagGiven(cmd, "lose", aBroker); err != nil {
				return err
			}
			if s.Traffic, err = parseFactor(traffic); err != nil {
				return err
			}
			return checkOutput(output)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, end, err := a.live(cmd.Context())
			if err != nil {
				return a.standalone(err, output)
			}
			defer end()
			for _, why := range l.Look.Frozen {
				l.Logger.Warn("what is projected may be wrong", "code", why.Code, "why", why.String())
			}
			for i := range s.Lose {
				if s.Lose[i], err = l.Broker("--lose", s.Lose[i]); err != nil {
					return err
				}
			}
			if err := whatif.Check(l.Look.Snapshot, s); err != nil {
				return err
			}
			orders, err := l.Ordered(cmd.Context())
			if err != nil {
				return err
			}
			s.Drained = slices.Sorted(maps.Keys(orders.Drains))
			o, choice, err := l.Engine(engine.Advise)
			if err != nil {
				return err
			}
			set := l.Settings.Settings
			p := whatif.Of(l.Look.Snapshot, s, o.Manager, float64(set.LoadBalancerBrokerOverloadedThresholdPercentage)/100,
				engine.HitsAsked(set), rand.New(rand.NewPCG(seed, seed)))
			if output != "table" {
				return a.encode(output, p)
			}
			printWhatif(a.stdout, p, choice.Placer)
			return nil
		},
	}
	cmd.Flags().StringSliceVar(&s.Lose, "lose", nil, "a broker that is lost, as host:port; may be repeated")
	cmd.Flags().IntVar(&s.Add, "add", 0, fmt.Sprintf("how many empty brokers are added, at most %d", whatif.MaxAdd))
	cmd.Flags().StringVar(&traffic, "traffic", "x1", "by what traffic is multiplied, as x1.5")
	cmd.Flags().Uint64Var(&seed, "seed", 1, "of the randomness of placement")
	outputFlag(cmd.Flags(), &output)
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
