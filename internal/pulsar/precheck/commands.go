package precheck

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// What a plan does to clients beyond a reconnect.
var (
	CoordinatorMoves = plan.Code{ID: "TRANSACTION_COORDINATOR_MOVES",
		Template: "it hosts transaction coordinators {ids}: the move can stall or fail open transactions " +
			"for one client operation timeout (30s by default)"}
	CoordinatorStays = plan.Code{ID: "TRANSACTION_COORDINATOR_STAYS",
		Template: "transaction coordinators {ids} stay until the broker stops: commits can then hang " +
			"for one client operation timeout (30s by default), with an unknown outcome"}
	EffectsUnknown = plan.Code{ID: "MOVE_EFFECTS_UNKNOWN",
		Template: "the check of what the moves cost their clients is incomplete: {error}"}
)

// effectsLimit bounds how long a question that cannot stop a plan or a move delays it.
const effectsLimit = 3 * time.Second

// commandLimit is how long a command searches for harms. The leader checks each bundle again before its move.
const commandLimit = time.Minute

// Harms returns the present findings in the bundles of an operator's decisions, and further warnings. A search that
// fails is a balance.CostUnverified, unless its broker does not answer or fails its health check.
func (c *Cluster) Harms(ctx context.Context, ds []plan.Decision) ([]balance.MoveCost, []plan.LeftOut) {
	costs, warnings := c.harms(ctx, ds)
	moves := func(bundle string) bool {
		return slices.ContainsFunc(ds, func(d plan.Decision) bool {
			return d.Bundle == bundle && d.Source != "" && (d.Action != plan.Split || d.UnloadAfter)
		})
	}
	if !slices.ContainsFunc(ds, func(d plan.Decision) bool { return event.IsSystem(d.Bundle) }) {
		return costs, warnings
	}
	return costs, append(c.coordinators(ctx, func(_ context.Context, bundle string) (_, stays bool, _ error) {
		return moves(bundle), false, nil
	}), warnings...)
}

// DrainHarms is Harms for the drains of some brokers, in the bundles that their statistics list.
func (c *Cluster) DrainHarms(ctx context.Context, brokers ...string) ([]balance.MoveCost, []plan.LeftOut) {
	warnings := c.coordinators(ctx, func(ctx context.Context, bundle string) (moves, stays bool, err error) {
		owner, err := c.Admin.OwnerOf(ctx, bundle, brokers...)
		drained := slices.Contains(brokers, owner)
		return drained && !c.Extensible, drained, err
	})
	listing, cancel := context.WithTimeout(ctx, effectsLimit*time.Duration(min(len(brokers), 5)))
	defer cancel()
	var ds []plan.Decision
	var failure error
	for _, broker := range brokers {
		list, err := c.Admin.Topics(listing, broker, recentListAge)
		failure = cmp.Or(failure, err)
		for i, t := range list {
			if i == 0 || list[i-1].Bundle != t.Bundle {
				ds = append(ds, plan.Decision{Action: plan.Unload, Bundle: t.Bundle, Source: broker,
					Intent: plan.Intent{Kind: plan.Drain}})
			}
			ds[len(ds)-1].Topics++
		}
	}
	costs, more := c.harms(ctx, ds)
	return costs, slices.Concat(warnings, c.roles(ctx, brokers), more, incomplete(failure))
}

// recentListAge is how long a drain's dry run reuses a broker's topic list.
const recentListAge = 10 * time.Second

func (c *Cluster) harms(ctx context.Context, ds []plan.Decision) ([]balance.MoveCost, []plan.LeftOut) {
	ctx, cancel := context.WithTimeout(ctx, commandLimit)
	defer cancel()
	ds = slices.DeleteFunc(slices.Clone(ds), func(d plan.Decision) bool { return !closesTopics(d) })
	k := c.newChecks(c.Admin, cluster.SystemClock{}, engine.Options{Mode: engine.Advise}, true)
	fails := map[string]func() bool{} // by source
	var failing sync.Map              // sources whose remaining bundles are not searched
	found, failures := make([][]balance.MoveCost, len(ds)), make([]error, len(ds))
	var races []balance.MoveCost
	var reads errgroup.Group
	reads.SetLimit(2 * askWidth)
	reads.Go(func() error {
		races = c.commitRaces(ctx, ds)
		return nil
	})
	for i, d := range ds {
		if fails[d.Source] == nil {
			fails[d.Source] = sync.OnceValue(func() bool { return c.failsCheck(ctx, d.Source) })
		}
		sourceFails := fails[d.Source]
		reads.Go(func() error {
			if _, skipped := failing.Load(d.Source); skipped {
				return nil
			}
			limited, cancel := k.harms.limited(ctx, d, false)
			defer cancel()
			losses, harms := k.losses.preview(limited, nil, d), k.harms.preview(limited, nil, d)
			for _, cost := range slices.Concat(losses.costs, harms.costs) {
				found[i] = append(found[i], c.marked(cost))
			}
			switch err := cmp.Or(losses.err, harms.err); {
			case err == nil:
			case expiring(ctx) || sourceFails():
				failing.Store(d.Source, true)
				failures[i] = err
			default:
				found[i] = append(found[i], k.harms.unverified(d.Bundle, err)...)
			}
			cluster.Progressed(ctx)
			return nil
		})
	}
	_ = reads.Wait() // the errors are in failures
	warnings := incomplete(cmp.Or(failures...))
	if len(ds) > 0 && c.LosesCommits {
		warnings = append(warnings, plan.LeftOut{Why: advise.CommitsCanBeLost.Because()})
	}
	return append(slices.Concat(found...), races...), warnings
}

// failsCheck reports whether a broker fails its health check, or does not answer it at once.
func (c *Cluster) failsCheck(ctx context.Context, broker string) bool {
	ctx, cancel := context.WithTimeout(ctx, effectsLimit)
	defer cancel()
	return c.Admin.Healthy(ctx, broker) != nil
}

// coordinators returns a warning for each bundle with transaction coordinators that moves or stays.
func (c *Cluster) coordinators(ctx context.Context,
	fate func(ctx context.Context, bundle string) (moves, stays bool, err error)) (out []plan.LeftOut) {
	if c.Runtime[advise.TransactionsKey] != "true" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, previewLimit)
	defer cancel()
	byBundle, err := c.Admin.TransactionCoordinators(ctx)
	for _, bundle := range slices.Sorted(maps.Keys(byBundle)) {
		var ids []string
		for _, id := range byBundle[bundle] {
			ids = append(ids, strconv.Itoa(id))
		}
		list := plan.S("ids", strings.Join(ids, ", "))
		switch moves, stays, err := fate(ctx, bundle); {
		case err != nil:
			return append(out, incomplete(err)...)
		case moves:
			out = append(out, plan.LeftOut{Bundle: bundle, Why: CoordinatorMoves.Because(list)})
		case stays:
			out = append(out, plan.LeftOut{Bundle: bundle, Why: CoordinatorStays.Because(list)})
		}
	}
	return append(out, incomplete(err)...)
}

// incomplete returns a warning if a search for costs has failed.
func incomplete(failure error) []plan.LeftOut {
	if failure == nil {
		return nil
	}
	first, _, _ := strings.Cut(failure.Error(), "\n")
	return []plan.LeftOut{{Why: EffectsUnknown.Because(plan.S("error", first))}}
}
