package mover_test

import (
	"context"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// raced is a cluster in which a bundle has its next owner as soon as it is unloaded.
type raced struct {
	wayward
	named   string // by the leader's lookup
	witness string // the broker that was last asked for the owner
}

func (r *raced) Leader(context.Context) (string, error) { return b, nil }

func (r *raced) UseHint(context.Context, string, string) (bool, string, error) {
	return false, "http://" + r.named, nil
}

func (r *raced) Owner(ctx context.Context, bundle string, likely ...string) (cluster.Ownership, error) {
	r.witness = likely[len(likely)-1]
	return r.wayward.Owner(ctx, bundle)
}

// If the leader's view lags, only the source knows that it has released the bundle.
func TestTheOwnerThatALookupNamesConfirmsAMove(t *testing.T) {
	for _, named := range []string{c, a} {
		r := &raced{wayward: wayward{owner: a, script: []string{c}}, named: named}
		m := mover.New(mover.Options{Cluster: r, Owners: r, Hints: r, Clock: &testClock{}, Reported: true,
			Request: time.Minute, Verify: time.Second, Poll: time.Second})
		out := m.Run(t.Context(), transfer(ns+"/0x00000000_0x40000000", a, c))
		if out.Result != engine.Done || r.witness != named {
			t.Errorf("%s was asked, want %s: %+v", r.witness, named, out)
		}
	}
}
