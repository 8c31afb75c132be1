package mover_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

var stalledMove = plan.Decision{Action: plan.Transfer, Bundle: "shop/orders/0x00000000_0xffffffff", Source: a,
	Destination: b}

// stalling is an Extensible cluster whose first transfers stall, until Pulsar's leader hands the bundle back to a.
type stalling struct {
	writable
	stalls   int
	in       event.ServiceUnitState
	fails    error // every unload after the first
	now      cluster.Ownership
	override time.Time
	closed   bool     // the topics on a
	asked    []string // the destinations
}

func newStalling(stalls int, in event.ServiceUnitState) *stalling {
	return &stalling{stalls: stalls, in: in, now: cluster.Ownership{Owner: a, State: event.Owned, Version: 2}}
}

func (s *stalling) Owner(context.Context, string, ...string) (cluster.Ownership, error) {
	if s.now.To != "" && !time.Now().Before(s.override) {
		s.now = cluster.Ownership{Owner: a, State: event.Owned, Version: s.now.Version + 1,
			HandedBack: s.override.UnixMilli()}
	}
	return s.now, nil
}

func (s *stalling) Unload(_ context.Context, _, destination string) error {
	if s.fails != nil && len(s.asked) > 0 {
		return s.fails
	}
	s.asked, s.closed = append(s.asked, destination), false
	next := cluster.Ownership{Owner: destination, State: event.Owned, Version: s.now.Version + 3}
	switch {
	case destination == "":
		next.State = event.Free
	case s.stalls > 0:
		s.stalls, s.closed, s.override = s.stalls-1, true, time.Now().Add(85*time.Second)
		next = cluster.Ownership{State: s.in, To: destination, Version: s.now.Version + 1}
		if s.in == event.Releasing {
			next.Owner = a
		}
	}
	s.now = next
	return nil
}

func (s *stalling) mover() *mover.Mover {
	return mover.New(mover.Options{Cluster: s, Owners: s, Clock: cluster.SystemClock{}, Request: time.Minute,
		Verify: 30 * time.Second, Poll: time.Second})
}

func TestABundleThatIsHandedBackIsReopened(t *testing.T) {
	for name, tc := range map[string]struct {
		stalls    int
		in        event.ServiceUnitState
		paused    bool
		inherited bool
		asked     []string
	}{
		"the source stalls":       {stalls: 1, in: event.Releasing, asked: []string{b, b}},
		"the source stalls again": {stalls: 9, in: event.Releasing, asked: []string{b, b, ""}},
		"the destination stalls":  {stalls: 9, in: event.Assigning, asked: []string{b, ""}},
		"balancing is paused":     {stalls: 1, in: event.Releasing, paused: true, asked: []string{b, b}},
		"the leader has changed":  {stalls: 1, in: event.Releasing, inherited: true, asked: []string{b, b}},
		"it changes, and the destination stalls": {stalls: 9, in: event.Assigning, inherited: true,
			asked: []string{b, ""}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newStalling(tc.stalls, tc.in)
			ctx, halt := cluster.WithHalt(t.Context())
			defer halt(nil)
			if tc.paused {
				time.AfterFunc(5*time.Second, func() { halt(errors.New("paused")) })
			}
			var out engine.Outcome
			if tc.inherited {
				if err := s.Unload(ctx, stalledMove.Bundle, b); err != nil {
					t.Fatal(err)
				}
				out = s.mover().Follow(ctx, stalledMove, time.Now(), time.Now().Add(15*time.Second))
			} else {
				out = s.mover().Run(ctx, stalledMove)
			}
			if s.closed || !slices.Equal(s.asked, tc.asked) || !out.Moved() || !strings.Contains(out.Why, "handed it back") {
				t.Errorf("%s: closed: %v, after unloads to %q; %s: %s", name, s.closed, s.asked, out.Result, out.Why)
			}
		})
	}
}

// The next leader finds the bundle handed back to its source. That counts only if it happened after the move began.
func TestOnlyAHandBackOfTheInheritedMoveIsReopened(t *testing.T) {
	for age, want := range map[time.Duration]engine.Result{10 * time.Second: engine.Done, time.Hour: engine.Unknown} {
		synctest.Test(t, func(t *testing.T) {
			s, now := newStalling(0, ""), time.Now()
			s.now.HandedBack = now.Add(-age).UnixMilli()
			out := s.mover().Follow(t.Context(), stalledMove, now.Add(-time.Minute), now.Add(15*time.Second))
			if out.Result != want || (len(s.asked) > 0) != (want == engine.Done) {
				t.Errorf("handed back %v ago: %s after unloads to %q: %s", age, out.Result, s.asked, out.Why)
			}
		})
	}
}

func TestABundleThatStaysClosedIsReportedAsUnserved(t *testing.T) {
	for _, failure := range []error{refusedWrite{errors.New("HTTP 412")}, context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			s := newStalling(1, event.Releasing)
			s.fails = failure
			out := s.mover().Run(t.Context(), stalledMove)
			if out.Result != engine.Failed || !out.Unserved || out.Attempts != 3 || !strings.Contains(out.Why, "restart "+a) {
				t.Errorf("%v: %s after %d requests, unserved: %v; %s", failure, out.Result, out.Attempts, out.Unserved, out.Why)
			}
		})
	}
}

func TestAStoppedMoverSaysThatItsTransferHasStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), 5*time.Second)
		defer stop()
		if out := newStalling(1, event.Releasing).mover().Run(ctx, stalledMove); !out.Stalled {
			t.Errorf("%s: %s", out.Result, out.Why)
		}
	})
}
