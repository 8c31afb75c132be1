package hindsight

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// Skew threatens no broker by itself, so it is fixed only if it will last. Either the bundles' baselines show it, as
// after a restart, or it has held for some minutes. Both tolerances widen with volatility and with headroom.
// After a start or a change of brokers, half the tolerance triggers one rebalance. Time alone never narrows it.
// Each special case names, in parentheses, the scoreboard scenario, trace or test that gets worse without it.
const (
	busyLoad = 0.45  // of the overload threshold: below this fair load, tolerances widen
	sigmas   = 3     // standard deviations, of noise and of volatility, added to the tolerance
	drift    = 0.015 // volatility beyond this counts twice in recent minutes: fast changes revert (noisy-day)

	maxMargin = 0.9 // however volatile the traffic, baselines at about twice the fair share are fixed
	finishing = 0.6 // of the tolerance: a rebalance that leaves more skew is unfinished (big-bundles)
	mostLeft  = 3   // times the tolerance: a rebalance that leaves more is finished when it can be

	holdTime        = 2 * time.Minute  // recent skew must last this long,
	jobHoldTime     = 20 * time.Minute // or this long on a cluster with recurring peaks (hourly-batch),
	backlogHoldTime = 30 * time.Minute // or this long if it comes from reads alone (catch-up),
	backlogFactor   = 1.15             // which raise outbound over inbound traffic by this factor

	aftermath = 20 * time.Minute // of a surge: until then, it can distort a rebalance

	volatilityLag     = 5     // minutes over which a change of share is measured
	volatilitySamples = 120   // one a minute
	volatilityUnit    = 0.002 // of a stored sample
)

// sampleVolatility records how much traffic, not moves, changed the brokers' shares up to the minute t.
func (st *State) sampleVolatility(a *projection, t int) {
	now, before := a.shares(&a.minutes[t]), a.shares(&a.minutes[max(0, t-volatilityLag)])
	squares, n := 0.0, 0.0
	for i := range now {
		if change := now[i] - before[i]; a.active[i] && !math.IsNaN(change) {
			squares, n = squares+change*change, n+1
		}
	}
	if n > 0 {
		kept := st.Volatility[max(0, len(st.Volatility)-volatilitySamples+1):]
		st.Volatility = append(slices.Clone(kept), byte(min(math.Sqrt(squares/n)/volatilityUnit, math.MaxUint8)))
	}
}

// volatility is the median of the samples, padded with as many zeros as a single step in traffic affects. A burst
// raises it up to twofold, because a placement made for a burst is wrong afterwards (daily-waves).
func (st *State) volatility() float64 {
	samples := append(make([]byte, volatilityLag), st.Volatility...)
	latest := float64(samples[len(samples)-1])
	slices.Sort(samples)
	median := float64(samples[(len(samples)-1)/2])
	return max(median, min(latest, 2*median)) * volatilityUnit
}

// trigger decides which brokers have a skew that is worth fixing.
type trigger struct {
	brokers    []plan.Trigger // without their names and shares
	due        []bool         // by broker
	lasting    bool           // a due broker is above its share by its baseline, and by enough to justify a split
	waiting    bool           // a broker is not due only because brokers joined or left
	tolerance  float64        // before it widens
	volatility float64
}

// trigger evaluates every broker. since is the time since brokers joined or left.
func (s *Strategy) trigger(st *State, a *projection, snap *balance.Snapshot, since time.Duration) trigger {
	now := snap.Now
	t := trigger{brokers: make([]plan.Trigger, len(a.brokers)), due: make([]bool, len(a.brokers)),
		tolerance: s.tolerance(a), volatility: st.volatility()}
	fresh := a.age < remembered || now-st.Changed < (remembered*time.Minute).Milliseconds()
	if fresh && st.Planned <= st.Changed && a.age >= stepMinutes { // TestASmallExcessIsFixedOnlyOnce
		t.tolerance = max(goal, t.tolerance/2)
	}
	latest, baseline, skewed := a.shares(a.latest()), a.shares(&a.baseline), map[string]int64{}
	st.Tolerated = nil
	left := st.leftOver(latest, t.tolerance, now, a.surged)
	glimpsed := st.Planned == 0 && a.age < stepMinutes && !snap.Preview // TestASmallExcessMustBeWatched

	// Until then, the previous leader had more history to judge by (TestFailoverCausesNoMoves).
	if a.age >= remembered {
		st.inherited = nil
	}
	for i, id := range a.brokers {
		lasting, recent := s.limits(&t, st, a, i)
		looksLasting := a.active[i] && latest[i]-1 > lasting
		lasting, recent = max(lasting, st.inherited[id], left), max(recent, left)
		allowance := sigmas * a.noise[i]
		skew, x := a.excess[i]-allowance, &t.brokers[i]
		if *x = (plan.Trigger{State: plan.Balanced, Threshold: 1 + allowance + lasting, Wait: never}); !a.active[i] {
			x.State = plan.Idle
		}
		if skew > lasting && baseline[i]-1 <= lasting || recent < lasting {
			x.Threshold = 1 + allowance + recent
		}
		confirmed, wait := min(skew, baseline[i]-1) > lasting, s.Rules.Quiet
		switch {
		case a.active[i] && (confirmed || skew > recent):
			skewed[id] = cmp.Or(st.skewed[id], now)
			explained := confirmed && baseline[i]-1 > (latest[i]-1)*2/3 && // not a burst on top of it (late-crowd)
				!(glimpsed && skew < lasting+t.tolerance)
			hold := st.holdTime(a.readsBacklog(i), explained)
			if a.filter.step > 0 { // the skew began with the step (hot-topic)
				skewed[id] = min(skewed[id], a.minutes[a.filter.step+1].at*60_000)
			}
			x.State, x.Wait, wait = plan.Holding, never, st.wait(s.Rules.Quiet, a.excess[i])
			if latest[i]-1 > lasting { // otherwise it is already over
				if x.Wait = max(0, skewed[id]+hold.Milliseconds()-now); x.Wait == 0 {
					x.State = plan.Imbalanced
				}
			}
		case a.level[i] < idle && latest[i] < idle && baseline[i] < idle && !a.closed[i]:
			x.State, x.Wait = plan.Underloaded, 0
		}
		due := x.Wait == 0
		if x.Wait != never {
			x.Wait = max(x.Wait, (wait - since).Milliseconds())
		}
		if due && since < wait {
			x.State = plan.Deferred
		}
		if looksLasting && !due {
			st.tolerate(id, latest[i]-1, now)
		}
		t.due[i], t.waiting = due && since >= wait, t.waiting || due && since < wait
		t.lasting = t.lasting || t.due[i] && confirmed && skew > finishing*s.Rules.Tolerance
	}
	st.skewed = skewed
	return t
}

// leftOver returns the skew that is tolerated because a rebalance after a surge left it. That plan was as good as the
// surge's noise and the relief's cooldowns allowed, and their passing is no reason to disconnect clients again.
// surged is as in history.
func (st *State) leftOver(shares []float64, tolerance float64, now, surged int64) float64 {
	top := 0.0
	for _, share := range shares {
		if share-1 > top { // an idle pool's shares are not numbers
			top = share - 1
		}
	}
	switch {
	case st.Rebalancing && st.Open > 0: // its moves are only advice, or are still to be made
		st.Left = 0
	case now-st.Planned <= holdTime.Milliseconds() && surged != 0 && now-surged*60_000 <= aftermath.Milliseconds():
		st.Left = top
	default:
		st.Left = min(st.Left, top+tolerance/2) // a skew that has gone is a new one if it returns
	}
	if st.Left == 0 || st.Planned <= st.Changed || st.Left > mostLeft*tolerance {
		return 0
	}
	return st.Left + goal
}

// holdTime is how long a skew must last before it is fixed. explained means that the baselines account for most of it.
func (st *State) holdTime(backlog, explained bool) time.Duration {
	switch {
	case backlog:
		return backlogHoldTime
	case explained:
		return 0
	case slices.ContainsFunc(st.Peaks, func(p peak) bool { return p.Times > 1 }):
		return jobHoldTime
	}
	return holdTime
}

// limits returns the skew that a broker may have in its baseline, and in recent minutes alone.
func (s *Strategy) limits(t *trigger, st *State, a *projection, broker int) (lasting, recent float64) {
	pool := a.pools.group[broker]
	widening := a.widening(a.fair[pool])
	lasting = t.tolerance * min(widening, 2)
	if st.Unfinished {
		lasting = min(lasting, finishing*s.Rules.Tolerance)
	}
	margin := min(sigmas*t.volatility*widening, maxMargin)
	usual := min(a.widening(a.usual[pool]), 2) // a burst must not narrow the tolerance that judges it (tweets at 15%)
	swing := t.volatility + max(0, t.volatility-drift)
	return lasting + margin, (t.tolerance + sigmas*swing*usual*usual) * widening * widening
}

// widening is the factor by which headroom widens a tolerance, for a pool with the given fair load.
func (a *projection) widening(fair float64) float64 {
	if !a.scale.Measured || fair <= 0 {
		return 1
	}
	return max(1, busyLoad*min(a.scale.Threshold, 1)/fair)
}

// tolerance is the configured one, or half the headroom of a nearly full cluster (all-full).
func (s *Strategy) tolerance(a *projection) float64 {
	fair := slices.Max(a.fair)
	if !a.scale.Measured || fair <= 0 {
		return s.Rules.Tolerance
	}
	return min(s.Rules.Tolerance, max(goal, (1/fair-1)/2))
}

// readsBacklog reports whether a broker's consumers read more, for what is published, than they usually do. A read
// that is just ending still counts, because it is still part of the skew.
func (a *projection) readsBacklog(broker int) bool {
	var recent loadmodel.Traffic
	for t, weight := range a.weights {
		recent = recent.Plus(a.minutes[t].broker(broker).Times(weight))
	}
	usual := a.baseline.broker(broker)
	high := func(t loadmodel.Traffic) bool {
		return t.BytesOut*usual.BytesIn > backlogFactor*usual.BytesOut*t.BytesIn
	}
	return high(a.latest().broker(broker)) || high(recent)
}
