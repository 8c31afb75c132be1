package drain

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// maxBatchTrials bounds the drains that are simulated to choose one batch.
const maxBatchTrials = 32

// batchFill is the fraction of the overload threshold up to which a batch may fill another broker. The leader plans the
// drains of a batch one by one, which ends a little less evenly than the joint plan that is checked here.
const batchFill = 0.95

// ZonesUnmatched reports whether the cluster has failure domains although no broker has a zone. Any two brokers may
// then be in different zones.
func ZonesUnmatched(snap *balance.Snapshot) bool {
	return len(snap.Policies.Definition().Domains) > 0 &&
		!slices.ContainsFunc(snap.Brokers, func(b balance.Broker) bool { return b.Zone != "" })
}

// Batch returns the brokers that can restart together: the first candidate, and those of its zone that the other
// brokers can replace as well. It has at most limit brokers (0 = no limit) and leaves at least half of the cluster
// serving. While any broker is stale, unhealthy or saturated, it has only the first. candidates must not be empty.
func (f *Facts) Batch(candidates []string, limit int) []string {
	snap, batch := f.Snapshot, []string{candidates[0]}
	first := snap.BrokerIndex(batch[0])
	if first < 0 || len((&Facts{Snapshot: snap}).Understated()) > 0 || ZonesUnmatched(snap) {
		return batch
	}
	zone := snap.Brokers[first].Zone
	if slices.ContainsFunc(snap.Brokers, func(b balance.Broker) bool {
		return !b.Stale.IsZero() || !b.CurrentHealth().IsZero() ||
			zone == "" && b.Zone != "" // it may share a zone with any other
	}) {
		return batch
	}
	most := (len(snap.Brokers) - len(f.Drained)) / 2
	if limit > 0 {
		most = min(most, limit)
	}
	peers := slices.DeleteFunc(slices.Clone(candidates[1:]), func(id string) bool {
		i := snap.BrokerIndex(id)
		return i < 0 || snap.Brokers[i].Zone != zone
	})
	drain := func(with []string) Plan {
		return Of(Input{Snapshot: snap, Policies: f.Policies, Broker: batch[0], With: slices.Concat(f.Drained, with),
			NoSpread: true})
	}
	highest := batchFill * loadmodel.NewScale(snap).Threshold
	tight := func(b Prediction) bool { return b.After > max(b.Now, highest) }
	// The step is halved while its brokers do not fit, so that a large zone takes few trials.
	alone, step := drain(nil), most
	for trial := 0; trial < maxBatchTrials && len(peers) > 0 && len(batch) < most; trial++ {
		step = min(step, len(peers), most-len(batch))
		switch p := drain(slices.Concat(batch[1:], peers[:step])); {
		case !slices.ContainsFunc(p.After, tight) && len(p.Hot) == 0 && p.unread == 0 && p.homeless <= alone.homeless:
			batch, peers = append(batch, peers[:step]...), peers[step:]
		case step > 1:
			step /= 2
		default:
			peers, step = peers[1:], 2
		}
	}
	return batch
}

// Brokers that have already restarted are preferred up to these limits.
const (
	preferredFill  = 0.8 // of the overload threshold
	preferredShare = 2.0 // times the fair share of load, and of topics
)

// preference returns a function that narrows a departure's destinations to the preferred brokers that have room. Call
// that once for each departure, in the order of placement.
func (p *placer) preference() func(*departure) []int {
	var load, topics, serving, held, preferred float64
	wanted := make([]bool, len(p.size))
	for b, id := range p.Snapshot.BrokerIDs() {
		load, topics = load+p.pressure(b)*p.size[b], topics+p.counts.TopicsOn(b)
		if id == p.Broker || slices.Contains(p.With, id) || slices.Contains(p.Others, id) {
			continue
		}
		serving += p.size[b]
		if wanted[b] = slices.Contains(p.Prefer, id); wanted[b] {
			held, preferred = held+p.counts.TopicsOn(b), preferred+p.size[b]
		}
	}
	return func(d *departure) []int {
		if preferred == 0 || held+p.counts.Topics(d.bundle) > preferredShare*topics*preferred/serving {
			return d.allowed
		}
		among := slices.DeleteFunc(slices.Clone(d.allowed), func(b int) bool {
			return !wanted[b] || p.obstacle(b, d) != placement.None || !d.traffic.Idle() &&
				(p.pressureWith(b, d.traffic) > preferredShare*load/serving ||
					p.load.UtilizationWith(b, d.traffic) > preferredFill*p.load.Threshold)
		})
		if len(among) == 0 {
			return d.allowed
		}
		held += p.counts.Topics(d.bundle)
		return among
	}
}
