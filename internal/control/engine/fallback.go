package engine

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

const (
	// fallbackAfter is how long the cluster may go without balancing before its own shedding setting is restored.
	fallbackAfter = 10 * time.Minute
	// unrelievedLimit replaces it while the load of a broker that may be overloaded cannot be read. A frozen broker loses
	// its metadata session sooner. Together with the time to detect the missing reports, it is under two minutes.
	unrelievedLimit = 70 * time.Second
)

var (
	// FallingBack is added to Cycle.Blind while Pulsar is to balance the cluster.
	FallingBack = plan.Code{ID: "BLIND_FALLBACK",
		Template: "no usable load data since {since}: Ballast falls back to the cluster's own shedding setting"}
	// NoFallback takes its place where that would lose commits.
	NoFallback = plan.Code{ID: "BLIND_NO_FALLBACK",
		Template: "no usable load data since {since}, but Pulsar's shedder stays disabled: these brokers cannot " +
			"exclude the namespaces that use transactions"}
	// ExpiryFallback is the outcome of a cycle while Pulsar balances the cluster because a credential is about to expire.
	ExpiryFallback = plan.Code{ID: "EXPIRY_FALLBACK",
		Template: "the {credential} is about to expire: the cluster's own shedding setting applies until it is renewed"}
	// Resuming is the outcome of a cycle after a fallback, until built-in shedding is disabled again.
	Resuming = plan.Code{ID: "FALLBACK_ENDING",
		Template: "load data is usable again: balancing resumes when built-in shedding is disabled"}
)

// trackBlindness updates how long the cluster could not be balanced, and decides on the fallback. The time carries over
// to the next leader, because a leader that cannot observe the cluster steps down. look is nil if the observation
// failed.
func (e *Engine) trackBlindness(cy *Cycle, look *cluster.Look) {
	s, now := &e.state, e.now.UnixMilli()
	blind, limit := look == nil || !look.CannotBalance().IsZero(), fallbackAfter
	// While no topic can be loaded, Pulsar's shedder cannot help either, and hanging brokers are to be expected.
	outage := e.local.Hold.Why.Code == placement.AllFailHealthCheck.ID && s.Outage.CheckWorks
	if look != nil && look.Unrelieved && !outage {
		blind, limit = true, unrelievedLimit
	}
	unattended := !s.Fallback && now-s.Planned > (fallbackAfter+e.o.Interval).Milliseconds()
	switch {
	case !blind && (len(cy.Frozen) == 0 || unattended):
		s.BlindSince = 0
	case blind && (s.BlindSince == 0 || unattended):
		s.BlindSince = now
	}
	s.Fallback = e.o.TakeOver && s.Pause == nil && s.BlindSince > 0 &&
		(s.Fallback || now-s.BlindSince >= limit.Milliseconds())
	if !s.Fallback {
		return
	}
	code := FallingBack
	if p := e.o.Protection; p.NoExclusions && p.PinsAny(s.Costs) {
		s.Fallback, code = false, NoFallback
	}
	if len(cy.Blind) == 0 && look != nil && look.Unrelieved {
		cy.Blind = []plan.Reason{look.Partial}
	}
	cy.Blind = append(slices.Clip(cy.Blind), code.Because(plan.S("since", clockTime(s.BlindSince))))
}

// planPartial plans on load data that may lack the busiest broker. The other brokers may be imbalanced only relative
// to each other, and will receive its bundles, so only their own overload justifies a move or a split.
func (e *Engine) planPartial(p *planning) {
	p.Plan.Outcome = p.looked.Look.Partial
	if e.state.Fallback || p.looked.Yielded || !e.overloadedInMaintenance(p) {
		e.local.Splits.Interrupt()
		return
	}
	p.snap = e.inMaintenance(p.snap)
	e.rebalance(p)
}

// ErrBuiltInShedding is returned in govern mode if Pulsar's built-in shedding is enabled.
var ErrBuiltInShedding = errors.New("built-in shedding is enabled (loadBalancerSheddingEnabled=true)")

// shedderIsOn reports whether built-in shedding has been enabled for a whole interval. One observation is not enough,
// because brokers apply a dynamic configuration change one after the other.
func (e *Engine) shedderIsOn(config map[string]string) bool {
	if e.o.Mode != Govern || e.o.Manager == nil || config == nil {
		return false
	}
	switch {
	case !BuiltInShedding(config):
		e.shedding = time.Time{}
	case e.shedding.IsZero():
		e.shedding = e.now
	default:
		return e.now.Sub(e.shedding) >= e.o.Interval
	}
	return false
}

// BuiltInShedding reports whether the brokers' runtime configuration enables Pulsar's own shedder.
func BuiltInShedding(config map[string]string) bool {
	return isOn(config, "loadBalancerEnabled") && isOn(config, "loadBalancerSheddingEnabled")
}

// isOn reports whether a broker setting that defaults to true is enabled.
func isOn(config map[string]string, key string) bool { return !strings.EqualFold(config[key], "false") }
