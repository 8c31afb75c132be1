package source

import (
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// cycleGap ends a cycle of the cluster's balancer: its moves come within seconds, the next cycle a minute later.
const cycleGap = 15 * time.Second

// balancer collects the moves of the cluster's own balancer, together with the snapshot of the cluster from before the
// first move of each of its cycles. A nil one sees nothing.
type balancer struct {
	mu     sync.Mutex
	open   []cluster.Move    // moves of the cycle that is going on
	last   time.Time         // when the newest of them was seen, by our clock
	before *balance.Snapshot // the snapshot before the first of them; nil when none was made yet
}

// see takes in a move that was made at a time; before gives the snapshot from before it.
func (b *balancer) see(move cluster.Move, at time.Time, before func() *balance.Snapshot) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.open) == 0 {
		b.before = before()
	}
	if b.before == nil {
		return // nothing is known yet: the topic's history is being read
	}
	b.open, b.last = append(b.open, move), at
}

// cycle is the balancer's last cycle, once nothing has followed it for a time; nil while there is none.
func (b *balancer) cycle(now time.Time, gap time.Duration) *cluster.Balanced {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.open) == 0 || now.Sub(b.last) < gap {
		return nil
	}
	out := &cluster.Balanced{Before: b.before, Moves: b.open}
	b.open, b.before = nil, nil
	return out
}

// watch makes the views tell of the moves that the ownership topic shows from now on.
func (v *Published) watch() {
	v.balancer = new(balancer)
	v.Watch(func(e OwnershipEvent) {
		if e.Keep || e.After == nil || e.After.Data.State != event.Releasing {
			return
		}
		if move, ok := extensible.MoveOf(e.Bundle, &e.After.Data); ok {
			v.balancer.see(cluster.Move(move), e.At, func() *balance.Snapshot { return v.Before(e) })
		}
	})
}
