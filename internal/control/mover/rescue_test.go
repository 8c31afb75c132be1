package mover_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

const lock = "pulsar/system/0x20000000_0x30000000" // the bundle of ballast-leader

// deposing loses the lock with its first unload, as a leader does that moves its own topics.
type deposing struct {
	*wayward
	depose context.CancelFunc
}

func (d deposing) Unload(ctx context.Context, bundle, destination string) error {
	d.depose()
	return d.wayward.Unload(ctx, bundle, destination)
}

func TestLeaderTopicsLeaveAnUnhealthyBroker(t *testing.T) {
	for _, tc := range []struct {
		name, bundle, destination string
		script, unhealthy         []string
		result                    engine.Result
		owner                     string
		asked                     []string
	}{
		{"a client wins the race", lock, c, []string{b, c}, []string{b}, engine.Done, c, []string{c, c}},
		{"it wins twice", lock, c, []string{b, b, c}, []string{b}, engine.Done, c, []string{c, c, c}},
		{"it always wins", lock, c, []string{b}, []string{b}, engine.Failed, b, []string{c, c, c, c}},
		{"the destination is unhealthy", lock, c, []string{c, b}, []string{c}, engine.Elsewhere, b, []string{c, b}},
		{"it stays on that destination", lock, c, []string{c}, []string{c}, engine.Failed, c, []string{c, b, b, b}},
		{"only the source is healthy", lock, c, []string{c, a}, []string{b, c}, engine.Failed, a, []string{c, a}},
		{"Pulsar chooses", lock, "", []string{b, c}, []string{a, b}, engine.Done, c, []string{"", c}},
		{"a healthy broker wins", lock, c, []string{b}, nil, engine.Elsewhere, b, []string{c}},
		{"storage is down", lock, c, []string{b}, []string{a, b, c}, engine.Elsewhere, b, []string{c}},
		{"another system bundle", "pulsar/system/0x00000000_0x00000001", c, []string{b}, []string{b},
			engine.Elsewhere, b, []string{c}},
		{"a user's bundle", ns + "/0x20000000_0x30000000", c, []string{b}, []string{b}, engine.Elsewhere, b,
			[]string{c}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			ctx, depose := context.WithCancel(t.Context())
			defer depose()
			w := &wayward{owner: a, script: tc.script}
			out := mover.New(mover.Options{Cluster: deposing{w, depose}, Unlocked: w, Owners: w, Reported: true,
				Clock: &testClock{now: time.Unix(0, 0)}, Attempts: 3, Request: time.Minute, Verify: 10 * time.Second,
				Poll: time.Second, Healthy: func(ctx context.Context, broker string) error {
					if slices.Contains(tc.unhealthy, broker) {
						return errors.New("no bookie")
					}
					return ctx.Err()
				}}).Run(ctx, transfer(tc.bundle, a, tc.destination))
			if out.Result != tc.result || out.Owner != tc.owner || !slices.Equal(w.asked, tc.asked) ||
				out.Attempts != len(tc.asked) {
				t.Errorf("%s on %s after %d requests %q, want %s on %s after %q", out.Result, out.Owner, out.Attempts,
					w.asked, tc.result, tc.owner, tc.asked)
			}
			stranded := tc.result == engine.Failed && tc.owner != a
			if out.Unserved != stranded || (out.Faulty == tc.owner) != stranded {
				t.Errorf("on %s, unserved is %v and the faulty broker is %q", out.Owner, out.Unserved, out.Faulty)
			}
			needed := tc.bundle == lock && len(tc.unhealthy) > 0
			if strings.Contains(out.Why, "failed its health check") != needed {
				t.Errorf("the reason is %q after %d requests", out.Why, len(tc.asked))
			}
		})
	}
}

// sixBrokers has three more brokers, which come first in the registry.
type sixBrokers struct{ *wayward }

func (sixBrokers) BrokerIDs(context.Context) ([]string, error) {
	return []string{"hangs-1", "hangs-2", "hangs-3", a, b, c}, nil
}

func TestRescueFindsAHealthyBrokerBehindHangingOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := sixBrokers{&wayward{owner: a, script: []string{b, c}}}
		out := mover.New(mover.Options{Cluster: w, Unlocked: w, Owners: w, Reported: true, Clock: cluster.SystemClock{},
			Attempts: 3, Request: time.Minute, Verify: 10 * time.Second, Poll: time.Second,
			Healthy: func(ctx context.Context, broker string) error {
				if broker != a && broker != c {
					<-ctx.Done()
				}
				return ctx.Err()
			}}).Run(t.Context(), transfer(lock, a, ""))
		if out.Result != engine.Done || out.Owner != c {
			t.Errorf("%s on %s, want it done on %s: %s", out.Result, out.Owner, c, out.Why)
		}
	})
}

// hanging is a cluster whose unloads take effect, but are never answered.
type hanging struct {
	*wayward
	requests int
}

func (h *hanging) Lookup(context.Context, string, string) (string, error) { return "", nil }

func (h *hanging) Unload(ctx context.Context, _, _ string) error {
	h.owner, h.requests = b, h.requests+1
	<-ctx.Done()
	return ctx.Err()
}

func (h *hanging) Owner(ctx context.Context, bundle string, _ ...string) (cluster.Ownership, error) {
	if ctx.Err() != nil {
		return cluster.Ownership{}, ctx.Err()
	}
	return h.wayward.Owner(ctx, bundle)
}

// The chart and the systemd unit kill a process after 90s, and it has yet to restore Pulsar's settings.
func TestRescueDelaysAStopByLessThanAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		h, begun := &hanging{wayward: &wayward{owner: a}}, time.Now()
		out := mover.New(mover.Options{Cluster: h, Unlocked: h, Owners: h, Reported: true, Clock: cluster.SystemClock{},
			Attempts: 3, Request: 90 * time.Second, Verify: 30 * time.Second, Poll: time.Second,
			Healthy: func(ctx context.Context, broker string) error {
				if broker == b {
					<-ctx.Done()
				}
				return ctx.Err()
			}}).Run(ctx, transfer(lock, a, c))
		if took := time.Since(begun); took >= time.Minute || h.requests != 2 || out.Result != engine.Failed {
			t.Errorf("%s after %v and %d requests, want a failure after one more request", out.Result, took, h.requests)
		}
	})
}
