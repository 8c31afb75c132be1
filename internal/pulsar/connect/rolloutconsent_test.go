package connect_test

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ops/rollout"
)

// onlyOrders keeps a leader from moving anything by itself.
var onlyOrders = map[string]string{"ballastMaintenanceWindows": "Sun 12:00-12:01 UTC"}

// The first broker has the transactions, and the second is Pulsar's leader.
func TestWhichRolloutsNeedConsentToLoseCommits(t *testing.T) {
	for name, tc := range map[string]struct {
		restart, drained      []int
		batch                 int
		version               string
		simple, accept        bool
		refused, blamesLeader bool
	}{
		"one broker":                    {restart: []int{0}, batch: 1},
		"all but Pulsar's leader":       {restart: []int{0, 2}, batch: 1},
		"a batch of one":                {restart: []int{0}},
		"a leader without transactions": {restart: []int{1}, batch: 1},
		"all, with consent":             {batch: 1, accept: true},
		"all":                           {batch: 1, refused: true, blamesLeader: true},
		"a batch":                       {restart: []int{0, 2}, refused: true},
		"Simple":                        {restart: []int{0}, batch: 1, simple: true, refused: true},
		"Pulsar 4.0":                    {restart: []int{0}, batch: 1, version: "4.0.13", refused: true},
		"Pulsar 4.0, with consent":      {restart: []int{0}, batch: 1, version: "4.0.13", accept: true},
		"Pulsar 5":                      {restart: []int{0}, batch: 1, version: "5.0.1"},
		"beside an operator's drain":    {restart: []int{0}, batch: 1, drained: []int{2}, refused: true},
		"under an operator's drain":     {restart: []int{0}, batch: 1, drained: []int{0}, refused: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newTransactional()
			m.simple, m.version = tc.simple, cmp.Or(tc.version, m.version)
			p, stop := m.start(t, onlyOrders)
			defer stop()
			time.Sleep(10 * time.Second)
			for _, i := range tc.drained {
				p.order(t, engine.CommandDrain, engine.DrainArgs{Broker: m.brokers[i]})
			}
			o := rollout.Options{Command: "restart {host}", Batch: tc.batch}
			for _, i := range tc.restart {
				o.Brokers = append(o.Brokers, m.brokers[i])
			}
			if tc.accept {
				o.Accept = []plan.Waiver{plan.CommitLoss}
			}
			planned, err := rollout.NewPlan(t.Context(), p.conn, o)
			must(t, err)
			err = planned.Refusal()
			harm, refused := errors.AsType[*operate.HarmError](err)
			if refused != tc.refused || refused && !slices.Equal(harm.Needs(), []plan.Waiver{plan.CommitLoss}) ||
				strings.Contains(fmt.Sprint(err), "Pulsar's leader, "+m.brokers[1]) != tc.blamesLeader {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// A rollout leaves an operator's drain in force, and must still be able to empty the broker.
func TestARolloutsConsentReachesAnOperatorsDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTransactional()
		p, stop := m.start(t, onlyOrders)
		time.Sleep(10 * time.Second)
		p.order(t, engine.CommandDrain, engine.DrainArgs{Broker: m.brokers[0]})
		time.Sleep(40 * time.Second)
		p.order(t, engine.CommandDrain, engine.DrainArgs{Broker: m.brokers[0], Owner: engine.RolloutOwner,
			Accept: []plan.Waiver{plan.CommitLoss}})
		time.Sleep(time.Minute)
		if stop(); !m.last.Drains[0].Empty() || len(m.unloads) != len(m.namespaces) {
			t.Errorf("unloaded %v, and the drain is %+v", m.unloads, m.last.Drains)
		}
	})
}

// A rollout also drains a restarted broker that clients cannot use, and no shutdown follows that drain.
func TestARolloutNamesTheTransactionsOnAWithdrawnBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTransactional()
		p, stop := m.start(t, onlyOrders)
		defer stop()
		time.Sleep(10 * time.Second)
		out, err := operate.On(p.conn).Drain(t.Context(), operate.Drain{Broker: m.brokers[0], Owner: rollout.Owner,
			By: "test", Wait: 15 * time.Second})
		must(t, err)
		left := fmt.Sprint(out.LeftBehind(m.brokers[0]))
		for i, ns := range m.namespaces[:12] {
			if strings.Contains(left, ns.name) != (i%2 == 0) || !strings.HasSuffix(left, "--accept commit-loss") {
				t.Fatalf("wrong about %s: %s", ns.name, left)
			}
		}
		must(t, out.LeftBehind(m.brokers[2]))
	})
}

func TestARolloutStopsIfItsDrainedBrokerGainsARole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTransactional()
		var elected atomic.Bool
		m.around = func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
			if !elected.Load() || !strings.HasSuffix(r.URL.Path, "/leaderBroker") {
				return next.RoundTrip(r)
			}
			body := io.NopCloser(strings.NewReader(`{"brokerId":"` + m.brokers[0] + `"}`))
			return &http.Response{StatusCode: http.StatusOK, Request: r, Body: body}, nil
		}
		p, stop := m.start(t, onlyOrders)
		defer stop()
		time.Sleep(10 * time.Second)
		s := operate.On(p.conn)
		out, err := s.Drain(t.Context(), operate.Drain{Broker: m.brokers[0], Owner: rollout.Owner, By: "test",
			Wait: 15 * time.Second})
		must(t, err)
		must(t, s.MayStop(t.Context(), m.brokers[0], out))
		coordinate := func(broker int) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.byName[system].owner = broker
		}
		coordinate(0)
		if err := s.MayStop(t.Context(), m.brokers[0], out); !strings.Contains(fmt.Sprint(err), "coordinator") {
			t.Errorf("the restart of a coordinator's broker: %v", err)
		}
		coordinate(2)
		elected.Store(true)
		if err := s.MayStop(t.Context(), m.brokers[0], out); !strings.Contains(fmt.Sprint(err), "could lose commits") {
			t.Errorf("the restart of the new leader: %v", err)
		}
		must(t, s.MayStop(t.Context(), m.brokers[0], &operate.Result{})) // nothing was left on it
	})
}
