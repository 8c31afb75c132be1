package mover_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/advise"
)

// claimed is a wayward Modular cluster that records which brokers were asked to take the bundle.
type claimed struct {
	*wayward
	takers map[string]bool
}

func (w claimed) Lookup(_ context.Context, _, taker string) (string, error) {
	w.takers[taker] = true
	return "", nil
}

func (claimed) Leader(context.Context) (string, error)                        { return b, nil }
func (claimed) UseHint(context.Context, string, string) (bool, string, error) { return true, "", nil }

func TestTransactionalBundlesMoveWithoutHints(t *testing.T) {
	withUnfit := drain.Leaves.Because(plan.N("unfitBrokers", 1))
	for _, tc := range []struct {
		name     string
		why      plan.Reason
		script   []string
		owner    string
		claimed  bool
		admitted bool // the outcome names the higher risk
	}{
		{"a drain lets Pulsar choose", drain.Leaves.Because(), []string{b}, b, false, false},
		{"a drain ends although Pulsar chooses the source", drain.Leaves.Because(), []string{a, c}, c, true, true},
		{"Pulsar could choose a drained broker", withUnfit, []string{c}, c, true, true},
		{"a manual move keeps its destination", plan.Reason{}, []string{c}, c, true, false},
	} {
		w := claimed{&wayward{owner: a, script: tc.script}, map[string]bool{}}
		d := transfer(ns+"/0x00000000_0x40000000", a, c)
		d.PulsarReason, d.Why, d.MsgRate = plan.Admin, tc.why, 100
		d.Warnings = []plan.Reason{advise.CommitsCanBeLost.Because()}
		out := mover.New(mover.Options{Cluster: w, Owners: w, Hints: w, Clock: &testClock{now: time.Unix(0, 0)},
			Reported: true, Attempts: 3, Request: time.Minute, Verify: 10 * time.Second, Poll: time.Second}).
			Run(t.Context(), d)
		if out.Result != engine.Done || out.Owner != tc.owner || out.Attempts != len(tc.script) ||
			strings.Join(w.asked, "") != "" || w.takers[c] != tc.claimed ||
			strings.Contains(out.Why, "lose a commit") != tc.admitted {
			t.Errorf("%s: %+v, hints %q, takers %v", tc.name, out, w.asked, w.takers)
		}
	}
}
