package source

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

const (
	// ownersConfirmed is for how many of the heaviest bundles a process confirms the owner before its first plan.
	ownersConfirmed = 256
	ownersPerBroker = 16          // a lower limit for small clusters
	confirmTimeout  = time.Second // for all of them
	// firstRoundWait allows for the reporter creating its topics.
	firstRoundWait = 5 * time.Second
)

// warmUp prepares the first observation of a process that has started or become the leader: it waits briefly for the
// reporter's first round, which would otherwise cost a whole cycle, and confirms who owns the heaviest bundles.
func (l *reportedLook) warmUp(ctx context.Context, standby bool) {
	began := time.Now()
	if standby {
		l.activated, l.confirmed = time.Time{}, false
	} else if l.activated.IsZero() {
		l.activated = began
	}
	if standby || l.confirmed {
		return
	}
	for l.o.Process.Continuous && !l.allReported() && time.Since(l.activated) < firstRoundWait {
		if (cluster.SystemClock{}).Sleep(ctx, 20*time.Millisecond) != nil {
			return
		}
	}
	if l.confirmed = l.allReported(); l.confirmed {
		l.confirmOwners(ctx)
	}
	l.now = l.now.Add(time.Since(began))
	l.snap.Now = l.now.UnixMilli()
}

// allReported says whether a report, or the reason for its absence, is known of every responsive broker.
func (l *reportedLook) allReported() bool {
	var faults map[string]plan.Reason
	if l.o.Faults != nil {
		faults = l.o.Faults()
	}
	reports := l.view.Snapshot()
	return !slices.ContainsFunc(l.snap.Brokers, func(b balance.Broker) bool {
		_, heard := reports.Get(b.ID)
		return !heard && b.Version != "" && faults[b.ID].IsZero()
	})
}

// confirmOwners corrects the reports, which show a move up to a minute late.
func (l *reportedLook) confirmOwners(ctx context.Context) {
	type candidate struct {
		bundle, reporter, witness string
		bytes                     float64
	}
	var candidates []candidate
	brokers := slices.DeleteFunc(slices.Clone(l.snap.Brokers), func(b balance.Broker) bool { return b.Version == "" })
	reports := l.view.Snapshot()
	for i := range brokers {
		e, ok := reports.Get(brokers[i].ID)
		if !ok {
			continue
		}
		for k, s := range e.Value.stats() {
			// Another broker redirects, where the owner would list the bundle's topics.
			witness := brokers[(i+1+k%max(1, len(brokers)-1))%len(brokers)].ID
			if bytes := loadmodel.TrafficOf(&s.Stats).Bytes(); bytes > 0 {
				candidates = append(candidates, candidate{s.Bundle, e.Key, witness, bytes})
			}
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(b.bytes, a.bytes) })
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	v := l.Reported
	// Each broker is asked about one bundle at a time, because a starved one would queue the rest ahead of its evacuation.
	byWitness := map[string][]candidate{}
	for _, c := range candidates[:min(len(candidates), ownersConfirmed, ownersPerBroker*len(brokers))] {
		byWitness[c.witness] = append(byWitness[c.witness], c)
	}
	var witnesses sync.WaitGroup
	for _, asked := range byWitness {
		witnesses.Go(func() {
			for _, c := range asked { // without an answer the report stands
				if owner, err := v.o.Cluster.OwnerOf(ctx, c.bundle, c.witness); err == nil && owner != "" && owner != c.reporter {
					v.mu.Lock()
					v.verified[c.bundle] = evidence{owner, v.o.Now()}
					v.mu.Unlock()
				}
			}
		})
	}
	witnesses.Wait()
}
