package inspect

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/ownercheck"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/tableview/ownership"
	"github.com/ballast-lb/ballast/topics"
)

// ownership follows the ownership log and adds what is wrong in it.
func (e *examination) ownership(ctx context.Context, o DoctorOptions) error {
	if !e.Extensible() {
		e.facts.NoLog = e.Settings.Settings.LoadManagerClassName
		return nil
	}
	if e.facts.InStore = source.InMetadataStore(e.Settings.Settings); e.facts.InStore {
		return nil
	}
	seen, err := Observe(ctx, e.Cluster, ObserveOptions{Orders: &e.orders})
	if err != nil {
		e.unchecked(doctor.Ownership, "", err)
		return nil
	}
	defer seen.Stop()
	views := seen.Views.(*source.Published) // as its brokers publish
	limits := source.WatchLimits(e.Settings.Settings)
	// What holds for the whole time counts, but for what may be younger than the cluster needs to mend it.
	watched := max(o.Watch.Milliseconds()*3/4, 1)
	limits.Gone, limits.Overlap, limits.Silence = min(limits.Gone, watched), min(limits.Overlap, watched),
		min(limits.Silence, watched)
	if o.Stuck > 0 {
		limits.InFlight = o.Stuck.Milliseconds()
	}
	detector := source.NewDetector(views, limits, TopicFacts(e.Cluster))
	clock := cluster.SystemClock{}
	begun := clock.Now()
	if err := connect.CaughtUp(ctx, views, 0); err != nil {
		e.unchecked(doctor.Ownership, topics.ServiceUnitState, err)
		return nil
	}
	for end := clock.Now().Add(o.Watch); ; {
		look, err := views.Look(ctx, clock.Now())
		if err != nil {
			e.unchecked(doctor.Ownership, "", err)
			return nil
		}
		if why := e.Incident(); why != "" && clock.Now().Before(end) { // the other findings are urgent
			end = clock.Now()
			e.unchecked(doctor.Ownership, "", fmt.Errorf("the watch was cut short because %s", why))
		}
		var failed error
		if e.facts.Anomalies, failed = detector.Look(ctx, clock.Now(), look.Snapshot); failed != nil &&
			!clock.Now().Before(end) {
			e.unchecked(doctor.Ownership, "statistics of "+topics.ServiceUnitState, failed)
		}
		if !clock.Now().Before(end) {
			break
		}
		if err := clock.Sleep(ctx, min(2*time.Second, time.Until(end))); err != nil {
			return err
		}
	}
	e.facts.Watched, e.facts.Bundles = max(clock.Now().Sub(begun).Milliseconds(), 1), views.Ownership().Len()
	return nil
}

// TopicFacts asks for the statistics of the ownership topic, and for the addresses of the brokers' hosts.
func TopicFacts(c *connect.Cluster) source.TopicFacts {
	known := map[string][]string{}
	return func(ctx context.Context, brokers []string) (*ownercheck.Topic, error) {
		state, err := c.Admin.TopicState(ctx, topics.ServiceUnitState)
		if err != nil {
			return nil, err
		}
		out := &ownercheck.Topic{Hosts: map[string][]string{}, Last: ownership.ID{Ledger: state.Ledger, Entry: state.Entry}}
		for _, p := range state.Producers {
			out.Producers = append(out.Producers, ownercheck.Producer{Name: p.Name, Address: p.Address, Own: p.Own})
		}
		for _, id := range brokers {
			if known[id] == nil {
				known[id] = addresses(ctx, id)
			}
			out.Hosts[id] = known[id]
		}
		return out, nil
	}
}

// addresses are the addresses of a broker's host; none when its name is not known here.
func addresses(ctx context.Context, id string) []string {
	host, _, err := net.SplitHostPort(id)
	if err != nil {
		return nil
	}
	if net.ParseIP(host) != nil {
		return []string{host}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	list, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return nil
	}
	return list
}
