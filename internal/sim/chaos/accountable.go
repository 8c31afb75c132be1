package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const (
	// incidentError is how far an incident's start and end may be from the truth. Shorter trouble needs no incident.
	incidentError = 20 * time.Second
	// incidentGap is the calm time around a fault that makes its incident its own, and lets its end be established.
	incidentGap = 150 * time.Second
	// clearOverload is the utilization from which noise cannot hide an overload.
	clearOverload = overloadThreshold + 0.05
)

// trouble is what one fault alone has done to the cluster.
type trouble struct {
	Event
	from, to  time.Duration // when clients first and last waited, or a broker was clearly overloaded
	lasted    time.Duration // for how long of that time
	strained  time.Duration // until when a broker was near overload; not before to
	incidents []incident.Incident
}

func (x trouble) String() string {
	var found []string
	for _, in := range x.incidents {
		found = append(found, fmt.Sprintf("%s of %q from %s to %s", in.Kind, in.Broker, clock(startOf(in)), clock(endOf(in))))
	}
	return fmt.Sprintf("%v; its trouble lasts from %s to %s, and the incidents are [%s]", x.Event, clock(x.from),
		clock(x.to), strings.Join(found, ", "))
}

func startOf(x incident.Incident) time.Duration { return since(time.UnixMilli(x.Start)) }
func endOf(x incident.Incident) time.Duration   { return since(time.UnixMilli(x.Until())) }

// miscountsIncidents: a fault has one incident.
func miscountsIncidents(t *trace) *Violation {
	for _, x := range t.troubles() {
		if len(x.incidents) > 1 || len(x.incidents) == 0 && x.lasted >= incidentError {
			return violation(x.from, "%v", x)
		}
	}
	return nil
}

// misdatesIncident: that incident begins and ends with the trouble. It may begin as early as the fault.
func misdatesIncident(t *trace) *Violation {
	for _, x := range t.troubles() {
		if len(x.incidents) != 1 {
			continue
		}
		start, end := startOf(x.incidents[0]), endOf(x.incidents[0])
		if start < x.At-incidentError || start > x.from+incidentError || end < x.to-incidentError ||
			end > x.strained+incidentError {
			return violation(x.from, "%v", x)
		}
	}
	return nil
}

// blamesWrongly: that incident names the traffic that has grown, or else the broker that has failed, and no other.
func blamesWrongly(t *trace) *Violation {
	for _, x := range t.troubles() {
		if len(x.incidents) != 1 {
			continue
		}
		switch in := x.incidents[0]; {
		case !t.explains(in, x):
			return violation(x.from, "%v, but its incident says %q", x.Event, in.Culprit.Headline())
		case x.grown() == nil && x.Broker != 0 && numberOf(in.Broker) != x.Broker:
			return violation(x.from, "%v, but its incident is about %q", x.Event, in.Broker)
		}
	}
	return nil
}

// explains reports whether an incident is right about whose traffic has grown. After short trouble it need not know.
func (t *trace) explains(in incident.Incident, x trouble) bool {
	pattern, grown := culprit.PatternUnknown, x.grown()
	if in.Culprit != nil {
		pattern = in.Culprit.Pattern
	}
	switch named := in.Culprit.Culprit(); {
	case grown == nil:
		return pattern != culprit.PatternConcentrated && (pattern != culprit.PatternUniform || x.Kind == growth)
	case named != nil:
		return slices.Contains(grown, named.Namespace)
	case pattern == culprit.PatternUniform: // which is true of a broker that had hardly any other traffic
		var others float64
		before := t.at(x.At)
		for _, b := range before.bundles {
			if b.Owner == in.Broker && !slices.Contains(grown, b.Namespace) {
				others += b.Demand
			}
		}
		return others <= tolerance*before.demand(in.Broker)
	}
	return x.lasted < incidentError
}

// grown returns the namespaces whose traffic an event raises above that of the others.
func (e Event) grown() []string {
	switch e.Kind {
	case surge, earlySurge:
		return namespacesOf(e.Broker)
	case namespaceSurge:
		return []string{orders.of(e.Broker)}
	case runaway:
		return []string{feed.of(e.Broker)}
	case hotSegment, hotKey:
		return []string{live.of(e.Broker)}
	}
	return nil
}

// troubles returns those of the faults that have made clients wait or overloaded a broker, far enough from other
// events and from the end of the run. What an application does to its own topics is no such fault.
func (t *trace) troubles() (all []trouble) {
	for _, e := range t.Events {
		k := kindOf(e)
		if k.begin == nil || k.ofTopics() || t.ever(incidentGap, e.At-time.Second, t.troubled) {
			continue
		}
		x := t.troubleOf(e)
		until := max(x.strained, e.end()) + incidentGap
		_, shared := t.during(e.At-incidentGap, until, func(other Event) bool { return other != e })
		if shared || x.lasted == 0 || x.strained+incidentGap > t.Duration {
			continue
		}
		for _, in := range t.incidents {
			if startOf(in) <= until && endOf(in) >= e.At {
				x.incidents = append(x.incidents, in)
			}
		}
		all = append(all, x)
	}
	return all
}

// troubleOf follows an event until the cluster has been calm for incidentGap. It leaves out the incidents. The loss of
// a broker is over when no client waits, however loaded the others are.
func (t *trace) troubleOf(e Event) trouble {
	x, loss := trouble{Event: e, from: never}, slices.Contains([]string{crash, lostHost, replace}, e.Kind)
	for at := e.At; at <= min(max(x.strained, e.end())+incidentGap, t.Duration); at += time.Second {
		switch f := t.at(at); {
		case loss && t.troubled(f) && !f.has(bundle.waits):
			x.strained = at
		case t.troubled(f):
			x.from, x.to, x.strained, x.lasted = min(x.from, at), at, at, x.lasted+time.Second
		case at <= e.end() && t.overloaded(f, (1-tolerance)*overloadThreshold):
			x.strained = at
		}
	}
	return x
}

func (t *trace) troubled(f *frame) bool { return f.has(bundle.waits) || t.overloaded(f, clearOverload) }

// overloaded reports whether the demand on any broker exceeds a fraction of the limits that it reports. One that
// overstates them has trouble only once its clients wait.
func (t *trace) overloaded(f *frame, fraction float64) bool {
	return slices.ContainsFunc(f.brokers, func(b simulate.BrokerTruth) bool {
		built := t.Cluster.Brokers[numberOf(b.ID)-1]
		b.LinkKbit, b.CPU, b.Starved = 1000*cmp.Or(t.Cluster.ReportedMbit, built.LinkMbit), 100*built.Cores, 0
		return f.demand(b.ID) > t.Cluster.capacityAt(fraction, b)
	})
}
