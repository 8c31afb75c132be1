package rollcall

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAnOutageEndsACommandsSlowRead(t *testing.T) {
	const readTimeout = time.Minute
	for _, tc := range []struct {
		brokers string // the first letter says whether its check passes, is slow, fails or hangs
		checks  int32
		ends    time.Duration
	}{
		{"p1 p2 p3", 1, readTimeout},
		{"s1 s2 s3", 3, readTimeout},
		{"h1 h2 p3", 3, readTimeout},
		{"f1 f2 f3", 3, readTimeout},
		{"h1 h2 h3", 3, 12500 * time.Millisecond},
		{"f1 h2 h3", 3, 12500 * time.Millisecond},
		{"h1", 1, readTimeout},
		{"", 0, readTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			var checks atomic.Int32
			r := New(CommandPatience)
			defer r.Stop()
			brokers := func(context.Context) ([]string, error) { return strings.Fields(tc.brokers), nil }
			r.WatchOutage(brokers, func(ctx context.Context, id string) error {
				checks.Add(1)
				return checkByName(ctx, id)
			})
			start := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), readTimeout)
			defer cancel()
			read, done := r.bound(ctx, nil)
			defer done()
			<-read.Done()
			if took := time.Since(start); took != tc.ends || checks.Load() != tc.checks {
				t.Errorf("%+v: the read ended after %v and %d checks", tc, took, checks.Load())
			}
			outage := tc.ends < readTimeout
			why, failure := givenUp(read, read.Err()), r.FailedCheck("h2")
			named := strings.Contains(why.Error(), "all brokers fail their health check")
			if named != outage || (failure != nil) != outage || (r.Incident() != "") != outage {
				t.Errorf("%+v: read %v, check %v, incident %q", tc, why, failure, r.Incident())
			}
		})
	}
}

func TestACommandThatWasToldToWaitOutlastsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const wait = 2 * time.Minute
		r := New(wait)
		defer r.Stop()
		brokers := func(context.Context) ([]string, error) { return []string{"h1", "h2"}, nil }
		r.WatchOutage(brokers, checkByName)
		time.Sleep(wait)
		during := r.Incident()
		time.Sleep(10 * time.Second)
		if after := r.Incident(); during != "" || after == "" {
			t.Errorf("incident %q during the wait and %q after it, want one only after it", during, after)
		}
	})
}

func TestAnIndependentReadOutlastsAnotherBrokersSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(CommandPatience)
		read := func(ctx context.Context, broker string) context.Context {
			ctx, done := r.bound(ctx, func(context.Context) error { return r.refuse(&url.URL{Host: broker}) })
			t.Cleanup(done)
			return ctx
		}
		r.ids["a"], r.ids["b"] = "a", "b"
		own, other, ordinary := read(Independent(t.Context()), "a"), read(Independent(t.Context()), "b"),
			read(t.Context(), "b")
		r.abandon(map[string]bool{"a": true})
		time.Sleep(time.Minute)
		if own.Err() == nil || other.Err() != nil || ordinary.Err() == nil {
			t.Errorf("the silent broker's read: %v; another's: %v; an ordinary one: %v", own.Err(), other.Err(),
				ordinary.Err())
		}
	})
}

func checkByName(ctx context.Context, id string) error {
	switch id[0] {
	case 's':
		time.Sleep(9 * time.Second)
	case 'f':
		return errors.New("the check is broken")
	case 'h':
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}
