package leader_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/topics"
)

func TestSettingsAreLeftOnlyToASuccessorThatWasSeen(t *testing.T) {
	for name, tc := range map[string]struct {
		holder    string // takes the lock as soon as it is free
		takesOver bool
		releases  bool // after a few seconds

		restored, fails bool
	}{
		"an earlier attempt that ends":  {holder: "one", releases: true, restored: true},
		"an earlier attempt that stays": {holder: "one", fails: true},
		"a command":                     {holder: "drain", releases: true, restored: true},
		"a process that never leads":    {holder: "two", fails: true},
		"a successor":                   {holder: "two", takesOver: true},
	} {
		e := simtest.Small(t, nil)
		w := process(t, e, "one", engine.Govern, script{}, true)
		ctx, stop := context.WithCancel(t.Context())
		other := leader.NewLock(e.Log(), topics.Leader, tc.holder, time.Second, e.Now)
		var taken time.Time
		w.service.Leave, w.service.Ended = 10*time.Second, func(*engine.Cycle) { stop() }
		w.service.Clock = sleeper{e, func() {
			var err error
			switch {
			case ctx.Err() == nil:
			case taken.IsZero() && other.Acquire(t.Context(), false) == nil:
				if taken = e.Now(); tc.takesOver {
					_, err = leader.NewTakeOvers(e.Log(), e, tc.holder, e.Now).Begin(t.Context())
				}
			case tc.releases && e.Now().Sub(taken) > 5*time.Second:
				err = other.Release()
			}
			if err != nil {
				t.Error(err)
			}
		}}
		err := w.service.Run(ctx)
		if fails := !errors.Is(err, context.Canceled); fails != tc.fails ||
			fails && !strings.Contains(err.Error(), "ballast release") {
			t.Errorf("%s: the run ended with %v", name, err)
		}
		if restored := len(dynamic(t, e)) == 0; restored != tc.restored || taken.IsZero() {
			t.Errorf("%s: the lock was taken at %v, and the settings are %v", name, taken, dynamic(t, e))
		}
	}
}

func TestAStoppedStandbyRestoresTheSettingsOfADeadLeader(t *testing.T) {
	for _, dies := range []bool{true, false} {
		e := simtest.Small(t, nil)
		w := process(t, e, "standby", engine.Govern, script{}, true)
		lock := leader.NewLock(e.Log(), topics.Leader, "leader", time.Second, e.Now)
		_, err := leader.NewTakeOvers(e.Log(), e, "leader", e.Now).Begin(t.Context())
		if err := errors.Join(err, lock.Acquire(t.Context(), false)); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		w.service.Clock = sleeper{e, func() {
			if stop(); dies {
				_ = lock.Release() // the check below shows a failure
			}
		}}
		if err := w.service.Run(ctx); !errors.Is(err, context.Canceled) || (len(dynamic(t, e)) == 0) != dies {
			t.Errorf("the leader dies: %v; the run ended with %v, and the settings are %v", dies, err, dynamic(t, e))
		}
	}
}
