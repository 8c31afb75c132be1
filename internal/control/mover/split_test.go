package mover_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
)

// listing is a cluster of which a test says what bundles it lists, and what a split answers.
type listing struct {
	wayward
	lists  [][]string // one after the other; the last one stays
	asks   int
	answer error
	splits int
}

func (l *listing) Bundles(context.Context, string) ([]string, error) {
	l.asks++
	return l.lists[min(l.asks, len(l.lists))-1], nil
}

func (l *listing) Split(context.Context, string, string, []string, bool) error {
	l.splits++
	return l.answer
}

// What counts for a split is what the namespace consists of afterwards, not what the request said.
func TestSplitIsVerified(t *testing.T) {
	name := func(rng string) string { return ns + "/" + rng }
	parent, other := name("0x00000000_0x40000000"), name("0x40000000_0xffffffff")
	before := []string{parent, other}
	half := []string{name("0x00000000_0x20000000"), name("0x20000000_0x40000000"), other}
	broken := errors.New("500")
	for _, tc := range []struct {
		name   string
		lists  [][]string
		answer error
		result engine.Result
		why    string
		parts  int
	}{
		{"split", [][]string{half}, nil, engine.Done, "", 2},
		{"in three", [][]string{{name("0x30000000_0x40000000"), name("0x00000000_0x10000000"), name("0x10000000_0x30000000"),
			other}}, nil, engine.Done, "", 3},
		{"shown later", [][]string{before, before, half}, nil, engine.Done, "", 2},
		{"said yes, did nothing", [][]string{before}, nil, engine.TimedOut, "still has the bundle", 0},
		{"said no, did it", [][]string{before, half}, broken, engine.Done, "", 2},
		{"said no, did nothing", [][]string{before}, broken, engine.Failed, "500; the namespace still has the bundle", 0},
		{"a part is missing", [][]string{{half[0], other}}, nil, engine.TimedOut, "the parts end at 0x20000000", 0},
		{"a part is missing in front", [][]string{{half[1], other}}, nil, engine.TimedOut, "begins at 0x20000000", 0},
		{"all is gone", [][]string{{other}}, nil, engine.TimedOut, "the parts end at 0x00000000", 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := &listing{wayward: wayward{owner: a, script: []string{a}}, lists: tc.lists, answer: tc.answer}
			x := mover.New(mover.Options{Cluster: w, Owners: w, Clock: &testClock{now: time.Unix(0, 0)}, Request: time.Minute,
				Verify: 10 * time.Second, Poll: 100 * time.Millisecond})
			out := x.Run(t.Context(), plan.Decision{Action: plan.Split, Bundle: parent, Source: a})
			if out.Result != tc.result || len(out.Parts) != tc.parts || !strings.Contains(out.Why, tc.why) || w.splits != 1 {
				t.Errorf("%d requests: %s (%s), parts %v; want %s (%s), %d parts", w.splits, out.Result, out.Why, out.Parts,
					tc.result, tc.why, tc.parts)
			}
			if !slices.IsSortedFunc(out.Parts, func(x, y engine.Part) int { return strings.Compare(x.Bundle, y.Bundle) }) {
				t.Errorf("parts are not in range order: %v", out.Parts)
			}
		})
	}
}

// halting is a cluster during whose split the process is told to stop; after it, what is
// asked with the process's own context fails.
type halting struct {
	*listing
	stop context.CancelFunc
}

func (h halting) Split(ctx context.Context, bundle, algorithm string, at []string, unload bool) error {
	h.stop()
	return h.listing.Split(ctx, bundle, algorithm, at, unload)
}

func (h halting) Bundles(ctx context.Context, namespace string) ([]string, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return h.listing.Bundles(ctx, namespace)
}

// Told to stop, it still sees what came of a split that it has asked for, for a bounded time.
func TestAStoppedSplitIsSeenThrough(t *testing.T) {
	parent := ns + "/0x00000000_0xffffffff"
	parts := []string{ns + "/0x00000000_0x80000000", ns + "/0x80000000_0xffffffff"}
	for _, tc := range []struct {
		lists  [][]string
		result engine.Result
	}{{[][]string{{parent}, {parent}, parts}, engine.Done}, {[][]string{{parent}}, engine.TimedOut}} {
		ctx, stop := context.WithCancel(t.Context())
		clock := &testClock{now: time.Unix(0, 0)}
		w := halting{&listing{wayward: wayward{owner: a, script: []string{a}}, lists: tc.lists}, stop}
		x := mover.New(mover.Options{Cluster: w, Owners: w, Clock: clock, Request: time.Minute, Verify: time.Minute,
			Poll: time.Second})
		out := x.Run(ctx, plan.Decision{Action: plan.Split, Bundle: parent, Source: a})
		if out.Result != tc.result || strings.Contains(out.Why, "canceled") ||
			tc.result == engine.TimedOut && !strings.Contains(out.Why, "was stopping") {
			t.Errorf("%+v, want %s", out, tc.result)
		}
		if took := clock.now.Sub(time.Unix(0, 0)); took > 15*time.Second {
			t.Errorf("%s: it took %v after the stop", tc.result, took)
		}
	}
}
