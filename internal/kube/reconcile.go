package kube

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// drainExpiry is when a drain ends at the latest, unless its broker is known to be still terminating. Balancing waits
// for a drained broker, so a replacement that never starts must not hold it up.
const drainExpiry = 10 * time.Minute

// Observation is the input of Reconcile.
type Observation struct {
	Now        time.Time
	AutoDrain  bool
	Sets       Sets // those that are readable
	Incomplete bool // some configured StatefulSet is not
	Registered []string
	Drains     map[string]engine.DrainOrder
	Expected   int // the engine's expected broker count; 0 = none
}

// Change starts or ends one drain.
type Change struct {
	engine.DrainArgs
	Reason string
}

// Plan is the output of Reconcile. Apply its commands in field order.
type Plan struct {
	Expect      int // the new expected broker count; 0 = unchanged
	Undrain     []Change
	Drain       []Change
	Undrainable map[string]string // UID of a terminating pod -> why it need not wait
	Warnings    []string
}

// Reconcile returns the commands that align the engine with Kubernetes. It has no memory: each drain names its pod
// in the decision log, so a new leader continues where the old one stopped. It ends no other owner's drain.
func Reconcile(o Observation) Plan {
	r := reconciler{Observation: o, brokers: map[string]string{}, plan: Plan{Undrainable: map[string]string{}}}
	r.Drains = maps.Clone(o.Drains)
	for _, id := range o.Registered {
		_, drained := o.Drains[id]
		if set, pod := o.Sets.Find(id); pod != nil {
			r.brokers[pod.UID] = id
			if pod.Terminating {
				r.terminating = append(r.terminating, id)
			} else if !set.Keeps(pod.Ref) {
				r.surplus = append(r.surplus, id)
			}
		} else if !drained {
			r.foreign = append(r.foreign, id)
		}
	}
	r.followReplicas()
	r.endDrains()
	if o.AutoDrain {
		r.startDrains()
	}
	return r.plan
}

type reconciler struct {
	Observation
	brokers     map[string]string // pod UID -> registered broker
	terminating []string          // registered brokers
	surplus     []string          // registered brokers that a scale-in has yet to terminate
	foreign     []string          // registered brokers without a pod
	plan        Plan
}

func (r *reconciler) followReplicas() {
	if r.Incomplete || len(r.Sets) == 0 || r.Sets.Replicas() == r.Expected {
		return
	}
	for _, order := range r.Drains {
		if order.Decommission && order.Owner == "" {
			return // an operator lowered the count ahead of the StatefulSet
		}
	}
	if len(r.foreign) > 0 {
		r.plan.Warnings = append(r.plan.Warnings, fmt.Sprintf("the expected broker count is not following Kubernetes: "+
			"broker %s has no known pod; add its StatefulSet to ballastKubeStatefulSets", slices.Min(r.foreign)))
		return
	}
	r.plan.Expect = r.Sets.Replicas()
}

func (r *reconciler) endDrains() {
	for _, id := range slices.Sorted(maps.Keys(r.Drains)) {
		if reason := r.endReason(id); reason != "" {
			r.plan.Undrain = append(r.plan.Undrain, Change{Reason: reason, DrainArgs: engine.DrainArgs{
				Broker: id, Owner: r.Drains[id].Owner, Decommission: !slices.Contains(r.Registered, id)}})
			delete(r.Drains, id)
		}
	}
}

// endReason returns why a broker's drain is over, or "" if it continues.
func (r *reconciler) endReason(broker string) string {
	order := r.Drains[broker]
	name, uid, ours := parseOwner(order.Owner)
	if !ours {
		return ""
	}
	if !r.AutoDrain {
		return "automatic drains are disabled"
	}
	for _, set := range r.Sets {
		if _, ok := set.ordinal(name); !ok {
			continue
		}
		_, current := r.Sets.Find(broker)
		registered, replacement := slices.Contains(r.Registered, broker), set.Pod(name.Name)
		switch {
		case slices.Contains(r.terminating, broker):
			return ""
		case registered && current != nil && current.Ready: // also another pod that inherited the IP address
			return fmt.Sprintf("pod %s is serving", current.Ref)
		case registered: // a killed broker stays registered until its session expires
		case !set.Keeps(name):
			return fmt.Sprintf("pod %s was removed by a scale-in", name)
		case replacement != nil && replacement.UID != uid && replacement.Ready && r.brokers[replacement.UID] != "":
			return fmt.Sprintf("pod %s is serving as %s", name, r.brokers[replacement.UID])
		}
	}
	if r.Now.Sub(time.UnixMilli(order.Since)) > drainExpiry {
		return fmt.Sprintf("no replacement for pod %s was seen within %s", name, units.Duration(drainExpiry))
	}
	return ""
}

// hasDestination reports whether a broker other than the excluded ones can take bundles.
func (r *reconciler) hasDestination(excluded []string) bool {
	return slices.ContainsFunc(r.Registered, func(id string) bool {
		_, drained := r.Drains[id]
		return !drained && !slices.Contains(excluded, id)
	})
}

// avoided returns the undrained brokers that must not receive a broker's bundles. It covers the moment in which only
// some simultaneous drains have been accepted, and a scale-in that terminates its pods one after another.
func (r *reconciler) avoided(broker string, scaleIn bool) []string {
	ids := slices.Concat(r.terminating, r.surplus)
	if !scaleIn || !r.hasDestination(ids) {
		ids = ids[:len(r.terminating)]
	}
	return slices.DeleteFunc(ids, func(id string) bool {
		_, drained := r.Drains[id]
		return drained || id == broker
	})
}

func (r *reconciler) startDrains() {
	for _, set := range r.Sets {
		for _, pod := range set.Pods {
			id := r.brokers[pod.UID]
			switch order, drained := r.Drains[id]; {
			case !pod.Terminating:
			case id == "":
				r.plan.Undrainable[pod.UID] = "the pod has no registered broker"
			case !r.hasDestination(r.terminating):
				why := fmt.Sprintf("cannot drain %s: no other broker is left to take its bundles", id)
				r.plan.Undrainable[pod.UID], r.plan.Warnings = why, append(r.plan.Warnings, why)
			case !drained, order.Owner == "" && !order.Terminating(r.Now.UnixMilli()): // it may be waiting for consent
				scaleIn := !set.Keeps(pod.Ref)
				r.plan.Drain = append(r.plan.Drain, Change{Reason: fmt.Sprintf("pod %s is terminating", pod.Ref),
					DrainArgs: engine.DrainArgs{Broker: id, Also: r.avoided(id, scaleIn), Owner: owner(&pod),
						Decommission: scaleIn}})
			}
		}
	}
}

// owner identifies a pod in the decision log. The format is stored, so it must not change.
func owner(p *Pod) string { return engine.PodOwner + p.Ref.String() + "/" + p.UID }

func parseOwner(text string) (pod Ref, uid string, ok bool) {
	parts := strings.Split(text, "/")
	if len(parts) != 4 || parts[0] != "pod" {
		return Ref{}, "", false
	}
	return Ref{parts[1], parts[2]}, parts[3], true
}
