package dashboard

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// keeper counts how often the brokers are asked.
type keeper struct {
	Engine
	asked int
	gone  context.CancelFunc // of who asks first
}

func (k *keeper) Gate(context.Context, func() *engine.Cycle, int,
	map[string]engine.DrainOrder) (*drain.Opening, error) {
	if k.asked++; k.gone != nil && k.asked == 1 {
		k.gone()
	}
	return &drain.Opening{Open: true, Brokers: 2, Unexplained: plan.Reason{Code: "X", Text: "a caveat"}}, nil
}

func TestTheGatesCaveatIsNoPartOfItsAnswer(t *testing.T) {
	hub := NewHub(About{Mode: engine.Advise})
	hub.Ended(&engine.Cycle{N: 1, At: time.Now().UnixMilli(), Mode: engine.Advise, Snapshot: snapshot()})
	_, text := ask(t, Handler(hub, Options{Engine: &keeper{}}), "GET", "/api/v1/gate", "", nil)
	if strings.Count(text, "a caveat") != 1 || strings.Contains(text, "Caution") {
		t.Errorf("want the caveat only in its own field: %s", text)
	}
}

// The lamp says nothing about a cluster that was not looked at for long, and brokers are not asked for every open page.
func TestLimitsOfTheRestartGate(t *testing.T) {
	for _, c := range []struct {
		name     string
		age      time.Duration // of the last cycle
		interval time.Duration
		leaves   bool // who asks first
		code     int
		asked    int
	}{
		{"now", 0, 0, false, http.StatusOK, 1},
		{"two minutes ago", 2 * time.Minute, 0, false, http.StatusOK, 1},
		{"four minutes ago", 4 * time.Minute, 0, false, http.StatusServiceUnavailable, 0},
		{"four minutes ago, with long cycles", 4 * time.Minute, time.Minute, false, http.StatusOK, 1},
		{"the first has gone", 0, 0, true, http.StatusOK, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				hub, e := NewHub(About{Mode: engine.Advise, Interval: c.interval}), &keeper{}
				h := Handler(hub, Options{Engine: e})
				if code, text := ask(t, h, "GET", "/api/v1/gate", "", nil); code != http.StatusServiceUnavailable {
					t.Errorf("before the first cycle: %d %s", code, text)
				}
				hub.Ended(&engine.Cycle{N: 1, At: time.Now().Add(-c.age).UnixMilli(), Mode: engine.Advise,
					Snapshot: snapshot()})
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if c.leaves {
					e.gone = cancel
				}
				ask(t, h, "GET", "/api/v1/gate", "", func(r *http.Request) { *r = *r.WithContext(ctx) })
				code, text := ask(t, h, "GET", "/api/v1/gate", "", nil)
				if code != c.code || e.asked != c.asked {
					t.Errorf("%d %s, asked %d times; want %d, %d times", code, text, e.asked, c.code, c.asked)
				}
				if code != http.StatusOK && !strings.Contains(text, "No cluster data for 4m") {
					t.Error(text)
				}
			})
		})
	}
}

func TestGateFollowsAScaleIn(t *testing.T) {
	hub, now := NewHub(About{}), time.Now().UnixMilli()
	hub.Ended(&engine.Cycle{N: 1, At: now, Snapshot: snapshot()})
	a := &api{hub: hub, o: Options{Engine: &leader{}}}
	if g, err := a.judgeGate(t.Context()); err != nil || len(g.Why) == 0 {
		t.Fatalf("before the scale-in: %+v, %v; want too few brokers", g, err)
	}
	hub.log.add(engine.Record{Kind: engine.KindCommand, At: now, Answer: &engine.Answer{Done: true, Expected: 1}})
	if g, err := a.judgeGate(t.Context()); err != nil || len(g.Why) > 0 {
		t.Errorf("after the scale-in: %+v, %v; want no objection", g, err)
	}
}
