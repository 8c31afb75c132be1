package loadtest

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// Assemble completes a snapshot of which a test has listed the brokers, their load and the bundles with their owners.
// It sorts and links them, and gives each bundle the traffic that a broker's top bundles name.
func Assemble(s *balance.Snapshot) *balance.Snapshot {
	slices.SortFunc(s.Brokers, func(a, b balance.Broker) int { return strings.Compare(a.ID, b.ID) })
	slices.SortFunc(s.Load, func(a, b balance.BrokerLoad) int { return strings.Compare(a.Broker, b.Broker) })
	slices.SortFunc(s.Bundles, func(a, b balance.Bundle) int { return strings.Compare(a.Name, b.Name) })
	s.Index()
	for i := range s.Bundles {
		b := &s.Bundles[i]
		b.Namespace = event.NamespaceOf(b.Name)
		if at := s.BrokerIndex(b.Owner); at >= 0 {
			s.Brokers[at].Bundles = append(s.Brokers[at].Bundles, i)
		}
	}
	for i := range s.Load {
		l := &s.Load[i]
		l.Heard, l.Data.UpdatedAt, l.HasTop = s.Now, s.Now, l.TopBundles != nil
		if at := s.BrokerIndex(l.Broker); at >= 0 {
			s.Brokers[at].Load, s.Brokers[at].LoadHeard = &l.Data, s.Now
		}
		for _, top := range l.TopBundles {
			b := &s.Bundles[s.BundleIndex(top.BundleName)]
			b.Stats, b.Known, b.MeasuredAt = top.Stats, true, s.Now
		}
	}
	return s
}

// BlindBrokers returns the ids of the brokers that an observation's reasons for blindness name.
func BlindBrokers(blind []plan.Reason) (ids []string) {
	for _, why := range blind {
		for _, n := range why.Numbers {
			if n.Name == "broker" {
				ids = append(ids, n.Text)
			}
		}
	}
	return ids
}
