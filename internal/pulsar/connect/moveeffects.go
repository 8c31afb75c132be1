package connect

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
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
	ExclusiveMoves = plan.Code{ID: "EXCLUSIVE_PRODUCER_MOVES",
		Template: "{topic} has the exclusive producer {producer} ({waiting} waiting): " +
			"another producer can take the topic during the move and fence it permanently"}
	EffectsUnknown = plan.Code{ID: "MOVE_EFFECTS_UNKNOWN",
		Template: "the check for exclusive producers and transaction coordinators is incomplete: {error}"}
)

// effectsLimit bounds how long the search for exclusive producers and coordinators delays a plan or a move.
const effectsLimit = 3 * time.Second

// Effects returns warnings about the transaction coordinators and exclusive producers in the bundles that move, and the
// coordinators in those that stay on a drained broker. Both map bundles to their owners.
func (c *Cluster) Effects(ctx context.Context, moving, staying map[string]string) (out []plan.LeftOut) {
	ctx, cancel := context.WithTimeout(ctx, effectsLimit)
	defer cancel()
	var err error
	if slices.ContainsFunc(slices.AppendSeq(slices.Collect(maps.Keys(moving)), maps.Keys(staying)), event.IsSystem) {
		out, err = c.coordinators(ctx, func(bundle string) (moves, stays bool, err error) {
			return moving[bundle] != "", staying[bundle] != "", nil
		})
	}
	return c.withProducers(ctx, out, err, slices.Compact(slices.Sorted(maps.Values(moving))),
		func(bundle string) bool { return moving[bundle] != "" })
}

// DrainEffects is Effects for drains of some brokers that are not planned yet.
func (c *Cluster) DrainEffects(ctx context.Context, brokers ...string) []plan.LeftOut {
	ctx, cancel := context.WithTimeout(ctx, effectsLimit*time.Duration(min(len(brokers), 5)))
	defer cancel()
	out, err := c.coordinators(ctx, func(bundle string) (moves, stays bool, err error) {
		owner, err := c.Admin.OwnerOf(ctx, bundle, brokers...)
		drained := slices.Contains(brokers, owner)
		return drained && !c.Extensible(), drained, err
	})
	return c.withProducers(ctx, out, err, brokers, func(string) bool { return true })
}

// Sources maps the bundles of decisions to their owners. It omits splits that leave the clients connected.
func Sources(decisions []plan.Decision) map[string]string {
	sources := map[string]string{}
	for _, d := range decisions {
		if d.Source != "" && (d.Action != plan.Split || d.UnloadAfter) {
			sources[d.Bundle] = d.Source
		}
	}
	return sources
}

// coordinators returns a warning for each bundle with transaction coordinators that moves or stays.
func (c *Cluster) coordinators(ctx context.Context, fate func(bundle string) (moves, stays bool, err error)) (
	out []plan.LeftOut, err error) {
	if c.Runtime["transactionCoordinatorEnabled"] != "true" {
		return nil, nil
	}
	byBundle, err := c.Admin.TransactionCoordinators(ctx)
	for _, bundle := range slices.Sorted(maps.Keys(byBundle)) {
		var ids []string
		for _, id := range byBundle[bundle] {
			ids = append(ids, strconv.Itoa(id))
		}
		list := plan.S("ids", strings.Join(ids, ", "))
		switch moves, stays, err := fate(bundle); {
		case err != nil:
			return out, err
		case moves:
			out = append(out, plan.LeftOut{Bundle: bundle, Why: CoordinatorMoves.Because(list)})
		case stays:
			out = append(out, plan.LeftOut{Bundle: bundle, Why: CoordinatorStays.Because(list)})
		}
	}
	return out, err
}

// LosesCommits reports whether any unload in this cluster risks advise.CommitsCanBeLost.
func (c *Cluster) LosesCommits() bool {
	return advise.LosesCommits(c.Runtime["transactionCoordinatorEnabled"], c.Extensible())
}

// withProducers adds warnings about the transactional and exclusive producers in the brokers' bundles that move, and
// one for any failure.
func (c *Cluster) withProducers(ctx context.Context, out []plan.LeftOut, failure error, brokers []string,
	moves func(bundle string) bool) []plan.LeftOut {
	if len(brokers) > 0 && c.LosesCommits() {
		out = append(out, plan.LeftOut{Why: advise.CommitsCanBeLost.Because()})
	}
	for _, broker := range brokers {
		topics, listErr := c.Admin.TopicStats(ctx, broker)
		producers, err := c.Admin.ExclusiveProducers(ctx, broker, slices.DeleteFunc(topics, func(t admin.TopicStats) bool {
			return !moves(t.Bundle) || !event.IsOrdinary(t.Bundle) // Ballast's own locks are exclusive too
		}))
		for _, p := range producers {
			out = append(out, plan.LeftOut{Bundle: p.Bundle, Why: ExclusiveMoves.Because(plan.S("topic", p.Topic),
				plan.S("producer", p.Name), plan.N("waiting", p.Waiting))})
		}
		failure = cmp.Or(failure, listErr, err)
	}
	if failure != nil {
		first, _, _ := strings.Cut(failure.Error(), "\n")
		out = append(out, plan.LeftOut{Why: EffectsUnknown.Because(plan.S("error", first))})
	}
	return out
}
