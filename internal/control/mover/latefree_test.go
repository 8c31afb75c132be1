package mover_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// releasesLate fails an unload, and releases the bundle a minute later. A lookup then gives it to the broker asked.
type releasesLate struct {
	*wayward
	clock *testClock
}

func (w releasesLate) Owner(ctx context.Context, bundle string, near ...string) (cluster.Ownership, error) {
	if w.owner == a && w.clock.now.After(time.Unix(60, 0)) {
		w.owner = ""
	}
	return w.wayward.Owner(ctx, bundle, near...)
}

func (w releasesLate) Lookup(_ context.Context, _, broker string) (string, error) {
	if w.owner == "" {
		w.owner = broker
	}
	return "http://" + w.owner, nil
}

func TestBundleWithATopicThatNeverLoadsMovesAfterItsUnloadFails(t *testing.T) {
	w := releasesLate{&wayward{owner: a, script: []string{a}, fail: errors.New("the bundle is being unloaded")},
		&testClock{now: time.Unix(0, 0)}}
	d := transfer(ns+"/0x00000000_0x40000000", a, c)
	d.Why = outcome.Remedy.Because(plan.S("topic", "t"), plan.S("symptom", "it does not load"), plan.N("time", 1))
	out := mover.New(mover.Options{Cluster: w, Owners: w, Clock: w.clock, Reported: true, Request: time.Minute,
		Verify: 30 * time.Second, Poll: time.Second}).Run(t.Context(), d)
	if out.Result != engine.Done || out.Owner != c || len(w.asked) != 1 {
		t.Errorf("got %+v after %d requests", out, len(w.asked))
	}
}
