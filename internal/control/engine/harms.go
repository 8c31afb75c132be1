package engine

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/admission"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/util/plaintext"
	"github.com/ballast-lb/ballast/topics/event"
)

// isHarm reports whether a move cost is a harm: client impact beyond a reconnect, which only an operator can accept.
func isHarm(c balance.MoveCost) bool { return c.Harm() != "" }

// WithHarms returns the snapshot with its known harms replaced by the given ones. An operator may just have removed
// the cause of an earlier one, and every move is checked again before it starts.
func WithHarms(snap *balance.Snapshot, found ...balance.MoveCost) *balance.Snapshot {
	out := *snap
	//lint:ignore SA1019 its entries count as findings
	out.Costs, out.Exclusive = snap.Costs.Without(isHarm), nil
	return out.WithCosts(found...)
}

// Fragile returns why no automatic move may unload a bundle now, even to end an overload, or the zero reason.
func Fragile(snap *balance.Snapshot, bundle string) plan.Reason {
	return admission.Objection(snap, automaticMove(bundle, true))
}

func automaticMove(bundle string, relief bool) plan.Decision {
	d := plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: "its owner"}
	if relief {
		d.Intent = plan.Intent{Kind: plan.Relief, Urgency: plan.Urgent}
	}
	return d
}

// obstacles implements splitplan.Obstacles.
func obstacles(snap *balance.Snapshot, bundle string, relief bool) []balance.MoveCost {
	return admission.Refusing(automaticMove(bundle, relief), admission.Facts{Costs: snap.CostsOf(bundle)})
}

// Consent returns why a move or a topic's unload needs an operator's consent, and the harms to accept. It returns none
// if no consent is needed, or if consent would not help.
func Consent(snap *balance.Snapshot, d plan.Decision) (why plan.Reason, harms []plan.Waiver) {
	d.Intent = plan.Intent{Kind: plan.Manual}
	for _, c := range admission.Refusing(d, admission.Facts{Costs: snap.CostsOf(d.Bundle)}) {
		if c.Harm() == plan.Unchecked {
			continue // the command checks again
		}
		if harms = append(harms, c.Harm()); why.IsZero() {
			why = c.Reason()
		}
	}
	if pin, pinned := snap.Pinned[event.NamespaceOf(d.Bundle)]; pinned {
		if pin.Code == Unloadable.ID {
			return plan.Reason{}, nil
		}
		if harms = append(harms, plan.CommitLoss); why.IsZero() {
			why = pin
		}
	}
	slices.Sort(harms)
	return why, slices.Compact(harms)
}

// CommandFor returns the command line that makes a move or a topic's unload, and accepts some harms.
func CommandFor(d plan.Decision, harms []plan.Waiver) string {
	command := "move " + plaintext.ShellWord(d.Bundle) + " --to " + plaintext.ShellWord(cmp.Or(d.Destination, "BROKER"))
	if d.SplitsSegment() {
		command = "split " + plaintext.ShellWord(d.Topic)
	} else if d.Topic != "" {
		command = "unload " + plaintext.ShellWord(d.Topic) + " --topic-only"
	}
	var names []string
	for _, harm := range harms {
		names = append(names, string(harm))
	}
	return "ballast " + command + " --accept " + strings.Join(names, ",") + " --execute"
}

// uncheckedLast orders the moves of the bundles whose check for harms has failed last. The other moves may end the
// overload first, and the source may answer again by then.
func uncheckedLast(snap *balance.Snapshot, run []plan.Decision) []plan.Decision {
	var checked, unchecked []plan.Decision
	for _, d := range run {
		if slices.ContainsFunc(snap.CostsOf(d.Bundle), func(c balance.MoveCost) bool { return c.Harm() == plan.Unchecked }) {
			unchecked = append(unchecked, d)
		} else {
			checked = append(checked, d)
		}
	}
	return append(checked, unchecked...)
}

// mostFragile is how many fragile bundles a cycle names.
const mostFragile = 50

// fragileBundles says why strategies leave some bundles in place. A drain explains those of its own broker.
func (e *Engine) fragileBundles(snap *balance.Snapshot) (left []plan.LeftOut) {
	for i := 0; i < len(snap.Bundles) && len(snap.Costs) > 0 && len(left) < mostFragile; i++ {
		b := &snap.Bundles[i]
		_, draining := e.state.Drains[b.Owner]
		if why := Fragile(snap, b.Name); !why.IsZero() && !draining {
			left = append(left, plan.LeftOut{Bundle: b.Name, Broker: b.Owner, Why: why})
		}
	}
	return left
}

// waivers returns what the moves of a drain may ignore.
func (o DrainOrder) waivers(now int64) []plan.Waiver {
	waivers := slices.Clone(o.Accept)
	if o.AllowTopicLoss {
		waivers = append(waivers, plan.TopicLoss)
	}
	if o.Terminating(now) {
		waivers = append(waivers, plan.Terminating)
	}
	return waivers
}

// holdBackHarms adds a drain's waivers to its moves, and defers those that would still be refused. It returns the
// bundles that need an operator's consent. Harms found before the drain began or was last repeated are left to the
// check before the move.
func holdBackHarms(made *drain.Plan, snap *balance.Snapshot, order DrainOrder) (harmed []string) {
	var moves []plan.Decision
	for _, d := range made.Decisions {
		d = d.Waiving(order.waivers(snap.Now)...)
		costs := slices.DeleteFunc(snap.CostsOf(d.Bundle), func(c balance.MoveCost) bool {
			return isHarm(c) && c.At < max(order.Since, order.Renewed)
		})
		refusing := admission.Refusing(d, admission.Facts{Costs: costs, SourceFails: admission.Fails(snap, d.Source)})
		if len(refusing) == 0 {
			moves = append(moves, d)
			continue
		}
		made.Waiting = append(made.Waiting, plan.LeftOut{Bundle: d.Bundle, Broker: d.Source, Why: refusing[0].Reason()})
		if isHarm(refusing[0]) {
			harmed = append(harmed, d.Bundle)
		}
	}
	made.Decisions = moves
	return harmed
}

// LosesTopic reports whether a reason says that a move would delete a topic.
func LosesTopic(why plan.Reason) bool { return why.Code == topicLossCode }

var topicLossCode = balance.MoveCost{Kind: balance.CostTopicLoss}.Reason().Code

// harmful are the kinds of findings that need consent.
var harmful = []balance.CostKind{balance.CostExclusiveProducer, balance.CostClientLimit, balance.CostLaggingReader,
	balance.CostUnprotectedReader, balance.CostAckHoles, balance.CostNonPersistent, balance.CostTopicLoss,
	balance.CostCommitRace, balance.CostUnverified}

// HarmOf returns the consent that the finding with a reason needs, or "" if it is no such reason.
func HarmOf(why plan.Reason) plan.Waiver {
	for _, kind := range harmful {
		if c := (balance.MoveCost{Kind: kind}); c.Reason().Code == why.Code {
			return c.Harm()
		}
	}
	return ""
}

// DescribeRefusal describes why a move was refused and, for a harm, how an operator can override that.
func DescribeRefusal(why plan.Reason) string {
	if harm := HarmOf(why); harm != "" {
		return why.Readable() + "; to move it anyway, run ballast move with --accept " + string(harm)
	}
	return why.Readable()
}

// withPins returns an observation whose snapshot names the pinned namespaces. An unreadable configuration counts as
// one that enables transactions.
func (e *Engine) withPins(look *cluster.Look, config map[string]string) *cluster.Look {
	p := e.o.Protection
	if look == nil || !p.Detected || config != nil && config[advise.TransactionsKey] != "true" ||
		!p.All && len(look.Snapshot.Costs) == 0 {
		return look
	}
	out := *look
	out.Snapshot = Pinned(look.Snapshot, p)
	return &out
}

// Pinned returns a copy of a snapshot with Pinned set to the namespaces that p protects because of transactions, and
// those that were already pinned because they cannot load.
func Pinned(of *balance.Snapshot, p advise.Protection) *balance.Snapshot {
	snap := *of
	snap.Pinned = map[string]plan.Reason{}
	maps.Copy(snap.Pinned, of.Pinned)
	maps.DeleteFunc(snap.Pinned, func(_ string, why plan.Reason) bool { return why.Code != Unloadable.ID })
	seen := map[string]bool{}
	for i := range snap.Bundles {
		if b := &snap.Bundles[i]; !seen[b.Namespace] {
			seen[b.Namespace] = true
			if why := p.Pins(snap.Costs, b.Namespace); !why.IsZero() && event.IsOrdinary(b.Name) {
				snap.Pinned[b.Namespace] = why
			}
		}
	}
	return &snap
}

// LeavingPinned returns the snapshot with the pinned and the fragile bundles added to Stays, so that strategies move
// other bundles instead.
func LeavingPinned(snap *balance.Snapshot) *balance.Snapshot {
	if len(snap.Pinned) == 0 && len(snap.Costs) == 0 {
		return snap
	}
	out := *snap
	out.Stays = map[string]bool{}
	maps.Copy(out.Stays, snap.Stays)
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if _, pinned := snap.Pinned[b.Namespace]; pinned || !Fragile(snap, b.Name).IsZero() {
			out.Stays[b.Name] = true
		}
	}
	return &out
}
