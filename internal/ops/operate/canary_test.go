package operate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

func TestVerdictOfACanary(t *testing.T) {
	absent := []engine.Absent{{Topic: "t", Before: 2}}
	for name, c := range map[string]struct {
		out                  engine.Outcome
		passed, failed, lost bool
	}{
		"its clients arrived":    {engine.Outcome{Owner: "new", Arrived: 2}, true, false, false},
		"it had no clients":      {engine.Outcome{Owner: "new"}, false, false, false},
		"it went elsewhere":      {engine.Outcome{Owner: "other"}, false, false, false},
		"unreachable":            {engine.Outcome{Owner: "old", Faulty: "new", Unreachable: true}, false, true, false},
		"it could not go back":   {engine.Outcome{Owner: "new", Absent: absent, Unverified: true}, false, true, false},
		"nobody ever reconnects": {engine.Outcome{Owner: "old", Absent: absent}, false, false, true},
	} {
		passed, failed, lost := verdict(&c.out, "new")
		if passed != c.passed || errors.Is(failed, ErrNoClients) != c.failed || errors.Is(lost, ErrNoClients) != c.lost {
			t.Errorf("%s: %t, %v, %v", name, passed, failed, lost)
		}
	}
}

func TestCanaryWaitsForItsDestinationsLoad(t *testing.T) {
	for _, tc := range []struct {
		silent       string
		reportsAfter time.Duration
		moves, fails bool
	}{{"new", 4 * time.Second, true, false}, {"new", time.Hour, false, true}, {"source", time.Hour, false, false}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			out, err := onceReporting(t.Context(), "new", func() (*Result, error) {
				if time.Since(began) >= tc.reportsAfter {
					return &Result{Executed: true}, nil
				}
				return &Result{Refused: []guard.Refusal{{Why: guard.Missing.Because(plan.S("brokers", tc.silent))}}}, nil
			})
			if (err != nil) != tc.fails || (out != nil && out.Executed) != tc.moves {
				t.Errorf("%+v: got %+v, %v", tc, out, err)
			}
		})
	}
}

func TestCanaryUnderstandsTheLeadersRefusals(t *testing.T) {
	refusal := func(why plan.Reason) error { return fmt.Errorf("x refused: t/n/b cannot move: %s (%s)", why, why.Code) }
	if !overtaken(refusal(guard.SourceChanged.Because())) || !overtaken(refusal(engine.UnderWay.Because())) ||
		overtaken(refusal(guard.Drained.Because())) || overtaken(nil) {
		t.Error("only a refusal that is about the bundle lets the rollout try another")
	}
	synctest.Test(t, func(t *testing.T) {
		answers := []error{refusal(guard.Missing.Because(plan.S("brokers", "new"))), nil}
		if _, err := onceReporting(t.Context(), "new", func() (_ *Result, err error) {
			err, answers = answers[0], answers[1:]
			return &Result{}, err
		}); err != nil {
			t.Errorf("the move was not repeated: %v", err)
		}
	})
}

func TestALeadersRefillReplacesTheCanary(t *testing.T) {
	const started = 1000
	for name, tc := range map[string]struct {
		strategy string
		arrival  engine.Arrival
		want     bool
	}{
		"its clients arrive": {"Hindsight", engine.Arrival{Namespace: "t/ns", At: started + 1}, true},
		"those of another":   {"Hindsight", engine.Arrival{Namespace: "t/other", At: started + 1}, false},
		"before the undrain": {"Hindsight", engine.Arrival{Namespace: "t/ns", At: started - 1}, false},
		"no leader balances": {"", engine.Arrival{Namespace: "t/ns", At: started + 1}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			later := func(context.Context) (engine.State, error) {
				return engine.State{Strategy: tc.strategy, Arrivals: map[string]engine.Arrival{"b": tc.arrival}}, nil
			}
			canary := Canary{Bundle: "t/ns/0x00000000_0xffffffff"}
			orders := engine.State{Strategy: tc.strategy}
			if leaderProves(t.Context(), "b", time.UnixMilli(started), canary, orders, later) != tc.want {
				t.Errorf("%s: want %v", name, tc.want)
			}
		})
	}
}

func TestCanariesAvoidNamespacesWithFaults(t *testing.T) {
	c := loadtest.New(8, 8)
	for _, namespace := range []string{"t/unloadable", "t/stranded", "t/sound"} {
		c.Add(namespace, 0, 10, 4)
	}
	snap := c.Snapshot()
	fault := func(namespace string) engine.Fault {
		return engine.Fault{Bundle: namespace + "/0x00000000_0xffffffff", At: snap.Now, Times: 1}
	}
	l := &Live{Look: &cluster.Look{Snapshot: snap}, Orders: engine.State{Namespaces: map[string]engine.Namespace{
		"t/unloadable": {Unloadable: fault("t/unloadable")}, "t/stranded": {Stranded: fault("t/stranded")}}}}
	var candidates []Canary
	for _, b := range snap.Bundles {
		candidates = append(candidates, Canary{Bundle: b.Name, Leaving: true})
	}
	got := l.allowedOn(snap.Brokers[1].ID, candidates)
	if len(got) != 1 || !strings.HasPrefix(got[0].Bundle, "t/sound/") {
		t.Errorf("got %+v, want only the bundle of t/sound", got)
	}
}
