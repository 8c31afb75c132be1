package brokerwatch

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// attributedAtOnce is how many troubled brokers are listed once per statistics interval. More are listed less often.
const attributedAtOnce = 5

// slowestReturn is how long the clients of a lost broker can take to reach its bundles' new owners.
const slowestReturn = 90 * time.Second

// trouble is why a broker's traffic is attributed. The zero value is a calm broker.
type trouble struct {
	measure culprit.TrafficMeasure
	brokers int  // that are in trouble, including this one
	waits   bool // its clients do
	catchUp bool // they are working off a backlog
}

// troubles returns those of the delayed brokers, and of the ones that were overloaded in the previous observation.
func (r *round) troubles() map[string]trouble {
	all := map[string]trouble{}
	for i := range r.snap.Brokers {
		b := &r.snap.Brokers[i]
		if clientsWait(b.Delay) {
			all[b.ID] = trouble{measure: culprit.MeasureOf(cmp.Or(b.Delay.Cause, loadstate.CauseUnknown), 0), waits: true,
				catchUp: catchesUp(b)}
		} else if r.previous != nil && r.estimates()[b.ID].overloaded {
			all[b.ID] = trouble{measure: culprit.MeasureOf("", r.estimates()[b.ID].resource)}
		}
	}
	for id, t := range all {
		t.brokers = len(all)
		all[id] = t
	}
	return all
}

// clientsWait includes a wait that is not confirmed yet, so that its attribution is ready by then.
func clientsWait(d balance.Delay) bool {
	return d.Confirmed() || d.Suspected() && d.Wait >= delay.Noticeable && d.Cause != loadstate.CauseApplication
}

// catchesUp reports whether a broker's queues are getting shorter, or those of most topics that wait on it.
func catchesUp(b *balance.Broker) bool {
	waiting, gaining := 0, 0
	for _, w := range b.Waits {
		if w.Since != 0 {
			waiting++
		}
		if w.CatchingUp {
			gaining++
		}
	}
	return b.Delay.State == balance.DelayCatchingUp || 2*gaining > waiting
}

// attributionState is the part of a watch that finds whose traffic troubles its broker. It has no effect on the rest.
type attributionState struct {
	attribution *culprit.Attribution // nil while the broker is calm
	baselines   culprit.Baselines
	counters    culprit.Counters

	seenList     time.Time            // the watch's last list that was taken in
	onset, until time.Time            // when the latest trouble was first and last seen
	trouble      trouble              // the latest
	waitedAt     time.Time            // when its clients last waited
	named        *culprit.Attribution // its latest one that has found growth
	namedAt      time.Time            // of its first one

	// departed are the topics that have just left. A relief can take the culprit away before the first attribution.
	departed []departedTopic

	topics    []cluster.ActiveTopic // in the latest list during trouble
	topicsAt  time.Time
	askedAt   time.Time // for a list of its own
	relisting largeRead[[]cluster.ActiveTopic]

	parties    map[string]culprit.Parties
	partiesFor []string // the topics that were asked for, in order
	partiesAt  time.Time
	naming     largeRead[map[string]culprit.Parties]
}

type departedTopic struct {
	cluster.ActiveTopic
	at time.Time
}

// noteDepartures remembers the listed topics of the bundles that the broker no longer has.
func (w *watch) noteDepartures() {
	for _, t := range w.active {
		if w.hasLeft(t) {
			w.departed = append(w.departed, departedTopic{t.ActiveTopic, w.o.Now()})
		}
	}
}

// attribute renews the attribution from the readings of earlier steps. It waits for no response.
func (w *watch) attribute(ctx context.Context, in input, last window) {
	ctx, now := cluster.WithClass(ctx, cluster.ClassMeasurement), w.window.began
	for t, r := range last.counters {
		if r.counters.Segment == nil { // only its topic keeps its totals
			w.counters.Add(t.Topic, r.at, r.counters.Totals)
		}
	}
	for _, t := range w.chosen {
		if !t.at.IsZero() {
			w.counters.Add(t.Topic, t.at, t.totals)
		}
	}
	w.counters.Forget(now.Add(-2 * in.interval)) // lists cover that time by now
	troubled, lagging := in.trouble.measure != "", now.Sub(w.until) < 2*in.interval
	if troubled {
		if w.until, w.trouble = now, in.trouble; !lagging {
			w.onset, w.named, w.namedAt = now, nil, time.Time{}
		}
		if in.trouble.waits {
			w.waitedAt = now
		}
	} else if lagging && w.named == nil { // a quick relief ends the trouble before any list shows its cause
		troubled, in.trouble = true, trouble{measure: w.trouble.measure, brokers: w.trouble.brokers}
	}
	w.departed = slices.DeleteFunc(w.departed, func(t departedTopic) bool {
		return now.Sub(t.at) > 2*in.interval || w.bundles[t.Bundle]
	})
	w.takeTopics(ctx, in, troubled || lagging)
	if w.attribution = nil; troubled {
		w.explain(ctx, in)
		if culprit.Conclusive(w.attribution) {
			w.named, w.namedAt = w.attribution, cmp.Or(w.namedAt, now)
		}
	} else if !lagging {
		w.topics, w.parties, w.partiesFor = nil, nil, nil
	}
}

// takeTopics takes in a new list: as the present if it can show trouble, and otherwise as a baseline.
func (w *watch) takeTopics(ctx context.Context, in input, troubled bool) {
	var listed []cluster.ActiveTopic
	var at time.Time
	if result, ok := w.relisting.take(ctx, 0); ok && result.Err == nil {
		listed, at = result.Value, result.Started
	} else if ok {
		w.logFailure(ctx, result.Err)
	}
	isNew := !w.unusable && w.listed.After(w.seenList)
	if at.IsZero() && !w.listed.IsZero() && (isNew || troubled && w.topics == nil) {
		listed, at, w.seenList = w.activeTopics(), w.listed, w.listed
	}
	switch {
	case at.IsZero():
	case troubled:
		w.topics, w.topicsAt = listed, at
	case !at.Before(w.movedAt) && !at.Before(w.completeAt): // it has the topics of all bundles that the broker owns now
		w.baselines.Add(w.baseline(listed, at, in), in.interval)
	}
}

// baseline returns that of a calm list. After an arrival it leaves out the silent bundles, because the clients of a
// lost broker return late, and their traffic would then seem to grow from nothing.
func (w *watch) baseline(listed []cluster.ActiveTopic, at time.Time, in input) *culprit.Baseline {
	listed, bundles := w.owned(listed), w.bundles
	if at.Sub(w.arrivedAt) < slowestReturn+in.interval {
		bundles = map[string]bool{}
		for _, t := range listed {
			if bytes(t.Rates) > 0 {
				bundles[t.Bundle] = true
			}
		}
		listed = slices.DeleteFunc(listed, func(t cluster.ActiveTopic) bool { return !bundles[t.Bundle] })
	}
	return culprit.NewBaseline(listed, slices.Collect(maps.Keys(bundles)), at)
}

// owned returns the topics of the bundles that the broker still has.
func (w *watch) owned(listed []cluster.ActiveTopic) []cluster.ActiveTopic {
	return slices.DeleteFunc(slices.Clone(listed), func(t cluster.ActiveTopic) bool { return !w.bundles[t.Bundle] })
}

// troubling returns the topics that the broker has had in its trouble. Those that have left since count until a culprit
// has been published for long enough to reach its incident.
func (w *watch) troubling() []cluster.ActiveTopic {
	topics := w.owned(w.topics)
	if w.named != nil && w.window.began.Sub(w.namedAt) > LongestCycle {
		return topics
	}
	listed := map[string]cluster.ActiveTopic{}
	for _, t := range w.topics {
		listed[t.Topic] = t
	}
	for _, t := range w.departed {
		if later, ok := listed[t.Topic]; ok {
			t.Rates = later.Rates
		}
		if w.onset.Sub(t.at) <= LongestCycle {
			topics = append(topics, t.ActiveTopic)
		}
	}
	return topics
}

// showsCause reports whether an attribution rests on readings of the trouble itself. In a catch-up, any topic that has
// waited seems to grow. After a relief, the topics that are left cannot show that nothing grew, and soon catch up if
// they have waited. Brokers' statistics have all that for two intervals.
func (w *watch) showsCause(a *culprit.Attribution, in input) bool {
	recent := func(at time.Time) bool { return w.window.began.Sub(at) < 2*in.interval }
	switch waited, fresh := recent(w.waitedAt), w.window.began.Sub(w.onset) <= 2*LongestCycle; {
	case culprit.Same(a, w.named):
	case in.trouble.catchUp, waited && !in.trouble.waits:
		return false
	case recent(w.shedAt) && w.onset.Sub(w.shedAt) <= LongestCycle:
		return !waited && culprit.Conclusive(a) || fresh && a.Pattern == culprit.PatternConcentrated
	}
	return true
}

func (w *watch) relist(ctx context.Context) {
	w.askedAt = w.window.began
	w.relisting.start(ctx, w.shared, func(ctx context.Context) ([]cluster.ActiveTopic, error) {
		return w.o.Probes.ActiveTopics(ctx, w.id)
	})
}

// explain attributes the traffic of a broker in trouble, and requests what is outdated: less often as the trouble goes
// on, and not at all from a broker that answers late, because each request would delay its unloads.
func (w *watch) explain(ctx context.Context, in input) {
	now := w.window.began
	every := max(in.interval*time.Duration(1+(in.trouble.brokers-1)/attributedAtOnce), min(now.Sub(w.onset)/5, listLife))
	outdated := now.Sub(w.askedAt) >= every && now.Sub(w.topicsAt) >= every
	// A relief comes first, as long as there is an earlier list to go by.
	waits := w.topics != nil && (now.Sub(w.onset) < min(sheddingPause, in.interval/2) || w.spared(now, in) != "")
	if outdated && !waits && !in.lacksCPU && !w.listing.pending && (now.Sub(w.onset) >= period || !in.inRelief) {
		w.relist(ctx)
	}
	r := culprit.Readings{Listed: w.troubling(), ListedAt: w.topicsAt, Interval: in.interval,
		Current: w.topicsAt.Sub(w.onset) >= 2*in.interval, Live: w.counters.Rates(w.onset),
		Baseline: w.baselines.Before(w.onset, in.interval)}
	a := culprit.Explain(&r, in.trouble.measure)
	if a != nil && !w.showsCause(a, in) {
		a = nil
	}
	reader, names := w.o.Probes.(cluster.PartyReader)
	if w.attribution = a; a == nil || !names {
		return
	}
	wanted := culprit.Wanted(a, &r)
	topics := slices.Sorted(maps.Keys(wanted))
	changed := !slices.Equal(topics, w.partiesFor) && now.Sub(w.partiesAt) >= urgentRelist
	if len(topics) > 0 && (changed || now.Sub(w.partiesAt) >= every) && !in.lacksCPU && !w.naming.pending {
		w.partiesFor, w.partiesAt = topics, now
		contributors := slices.Clone(a.Contributors)
		w.naming.start(ctx, w.shared, func(ctx context.Context) (map[string]culprit.Parties, error) {
			return culprit.ReadParties(ctx, reader, w.id, contributors, wanted)
		})
	}
	if result, ok := w.naming.take(ctx, 0); ok && result.Err == nil {
		w.parties = result.Value
	} else if ok {
		w.logFailure(ctx, result.Err)
	}
	culprit.Name(a, w.parties)
}

// delayReadings returns those of the meter, with the attribution.
func (w *watch) delayReadings() *DelayReadings {
	return &DelayReadings{DelayReadings: *w.meter.Readings(), Attribution: w.attribution, Segment: w.segment,
		Unchecked: !w.checked && !w.o.Once}
}
