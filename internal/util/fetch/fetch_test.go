package fetch_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/util/fetch"
)

func TestSlowReadIsPickedUpLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g fetch.Group
		var v fetch.Value[int]
		slow := func(context.Context) (int, error) { time.Sleep(5 * time.Second); return 7, nil }
		done := v.Refresh(&g, time.Now(), time.Minute, slow)
		if fetch.Wait(t.Context(), time.Second, done) || v.Refresh(&g, time.Now(), 0, slow) != nil {
			t.Error("the wait outlasted its limit, or a second read started")
		}
		if !fetch.Wait(t.Context(), time.Minute, nil, done) || v.Refresh(&g, time.Now(), time.Minute, slow) != nil {
			t.Error("the read did not end, or a fresh value was read again")
		}
		v.Refresh(&g, time.Now(), 0, func(ctx context.Context) (int, error) { <-ctx.Done(); return 0, ctx.Err() })
		g.Close()
		if s := v.State(); s.Value != 7 || !errors.Is(s.Err, context.Canceled) || s.Running != nil {
			t.Errorf("got %+v, want the last value and the cancellation", s)
		}
	})
}

func TestCancelEndsOnlyTheReadInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g fetch.Group
		defer g.Close()
		var v fetch.Value[int]
		read := func(ctx context.Context) (int, error) {
			select {
			case <-ctx.Done():
				return 0, ctx.Err()
			case <-time.After(time.Second):
				return 7, nil
			}
		}
		done := v.Refresh(&g, time.Now(), 0, read)
		v.Cancel()
		<-done
		if s := v.State(); !errors.Is(s.Err, context.Canceled) {
			t.Errorf("the canceled read left %+v", s)
		}
		<-v.Refresh(&g, time.Now(), 0, read)
		if s := v.State(); s.Value != 7 {
			t.Errorf("the next read left %+v", s)
		}
	})
}
