package precheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/admission"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

var errSourceFails = errors.New("its source is failing, so only the last known facts were used")

var notAdmitted = plan.Code{ID: "MOVE_NOT_ADMITTED", Template: "{why}"}

// because returns the reason of a fact that has no code of its own, or the zero reason for "".
func because(why string) plan.Reason {
	if why == "" {
		return plan.Reason{}
	}
	return notAdmitted.Because(plan.S("why", why))
}

// gathered is what the checks have read for one request. Each check adds to it.
type gathered struct {
	admission.Facts
	at           time.Time
	refused      *engine.Outcome     // has ended the checks early, so it stands even if its cause has passed
	readers      map[string][]string // by topic
	risksCommits bool
	learned      []balance.MoveCost // for the engine's account, whether the move starts or not
}

// sourceFails reports whether a broker was unhealthy or stalled in the last observation.
func (k *checks) sourceFails(broker string) bool {
	if k.clients == nil {
		return false
	}
	snap := k.clients.Last()
	return snap != nil && admission.Fails(snap, broker)
}

// checkLosses finds the topics that the unload would delete.
func (k *checks) checkLosses(ctx context.Context, d plan.Decision, g *gathered) {
	if k.losses == nil || !closesTopics(d) || d.Topic != "" {
		return
	}
	costs, err := k.losses.find(ctx, d, d.Evacuates())
	for _, c := range costs {
		g.Costs = append(g.Costs, k.marked(c))
	}
	if err != nil {
		g.Costs = append(g.Costs,
			k.harms.unverified(d.Bundle,
				fmt.Errorf("cannot tell whether the move would delete a non-persistent topic: %w", err))...)
	}
}

func (k *checks) checkHarms(ctx context.Context, d plan.Decision, g *gathered) {
	if k.harms != nil && closesTopics(d) {
		found := k.harms.check(ctx, d, g.SourceFails)
		g.Costs, g.readers = append(g.Costs, found.Costs...), found.Readers
	}
}

func (k *checks) protectReaders(ctx context.Context, d plan.Decision, g *gathered) {
	if k.harms != nil {
		g.Costs = append(g.Costs, k.harms.protect(ctx, d, g.readers, false)...)
	}
}

func (k *checks) checkTransactions(ctx context.Context, d plan.Decision, g *gathered) {
	if k.transactions != nil {
		f := k.transactions.check(ctx, d)
		g.Pin, g.risksCommits, g.learned = because(f.skip), f.risksCommits, f.costs
		g.Costs = append(g.Costs, slices.DeleteFunc(slices.Clone(f.costs), func(c balance.MoveCost) bool {
			return !c.Concerns(d.Bundle)
		})...)
	}
}

// confirmPolicies checks the cached facts that a move relies on against the cluster.
func (k *checks) confirmPolicies(ctx context.Context, d plan.Decision, g *gathered) {
	if k.policies == nil || d.Action == plan.Split {
		return
	}
	if admission.Applies(admission.WithinPolicy, d) {
		if g.Policy = k.policyObjection(ctx, d); !g.Policy.IsZero() {
			return
		}
	}
	if d.Destination != "" && admission.Applies(admission.FitDestination, d) {
		if err := k.policies.ConfirmBroker(ctx, d.Destination); err != nil {
			g.Unfit = because(err.Error())
		}
	}
}

// promptAnswer is how long an urgent move waits for the isolation policies. The broker that is asked can be its source.
const promptAnswer = 250 * time.Millisecond

// policyObjection judges a move again if the isolation policies have changed since it may have been planned. If they
// cannot be read, an urgent move goes by the last known ones.
func (k *checks) policyObjection(ctx context.Context, d plan.Decision) plan.Reason {
	if err := k.policies.ConfirmGroup(ctx, event.NamespaceOf(d.Bundle), k.PlanLife); err != nil {
		return because(err.Error())
	}
	if d.Destination == "" || d.Topic != "" { // Pulsar applies them, or the bundle stays
		return plan.Reason{}
	}
	limit, urgent := checkLimit, d.Purpose().Urgency != plan.Routine || d.Waives(plan.Terminating)
	if urgent {
		limit = promptAnswer
	}
	changed, err := k.policies.ChangedIsolation(ctx, limit, k.PlanLife)
	if err != nil && !urgent {
		return because(err.Error())
	}
	if changed == nil || k.clients == nil || k.clients.Last() == nil {
		return plan.Reason{}
	}
	snap := k.clients.Last()
	_, drains := k.orders.get()
	view := changed.Over(snap.PolicyBrokers()).Without(slices.Collect(maps.Keys(drains))...)
	if d.Is(plan.Drain, plan.Reassignment) {
		view = view.Without(d.Source)
	}
	i := snap.BundleIndex(d.Bundle)
	placed := policy.Placed{Bundle: d.Bundle, Broker: d.Source, NonPersistent: i >= 0 && snap.Bundles[i].NonPersistent}
	return view.Move(placed, d.Destination)
}

func (k *checks) checkDestination(ctx context.Context, d plan.Decision, g *gathered) {
	if k.destinations != nil && !d.Is(plan.Reopening) {
		k.destinations.check(ctx, d, &g.Facts)
	}
}

// watchClients starts the readings of client impact, which need a baseline from before the move. It does not wait.
func (k *checks) watchClients(ctx context.Context, d plan.Decision) {
	if k.clients == nil || d.Action == plan.Split {
		return
	}
	if cluster.UrgencyOf(ctx) != cluster.Routine {
		k.clients.Relieving(k.clock.Now(), d.Source)
	}
	k.clients.Moving(k.clock.Now(), d.Bundle, d.Source, d.Destination)
}
