package leader_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
)

// viewerFunc replaces the observations of a Viewer.
type viewerFunc struct {
	cluster.Owners
	look func(context.Context, time.Time) (*cluster.Look, error)
}

func (v viewerFunc) Look(ctx context.Context, now time.Time) (*cluster.Look, error) {
	return v.look(ctx, now)
}

// Failing observations also make the leader step down, so that case spans many elections.
func TestFallbackRestoresSheddingUntilLoadDataReturns(t *testing.T) {
	for _, failure := range []error{nil, errors.New("no answer")} {
		e := simtest.Small(t, map[string]string{shedding: "true"})
		w := process(t, e, "one", engine.Govern, script{}, true)
		began := e.Now()
		w.service.Engine.Interval, w.service.Pause = 20*time.Second, time.Second
		w.service.Viewer = viewerFunc{w.views, func(ctx context.Context, now time.Time) (*cluster.Look, error) {
			look, err := w.views.Look(ctx, now)
			if err == nil && now.Sub(began) < 15*time.Minute {
				look.Blind, err = []plan.Reason{cluster.BlindCluster.Because(plan.S("why", "no reports"))}, failure
			}
			return look, err
		}}
		var changes []string
		last := ""
		w.service.Planned = func(cy *engine.Cycle) {
			config := dynamic(t, e)
			if config[shedding] != last {
				last = config[shedding]
				changes = append(changes, fmt.Sprintf("%s in minute %d", last, e.Now().Sub(began)/time.Minute))
			}
			if last == "true" && cy.Plan.Strategy != "" || config[interval] != "1" {
				t.Errorf("cycle %d runs strategy %q with %v", cy.N, cy.Plan.Strategy, config)
			}
		}
		cycles, err := w.run(t, 80)
		want := []string{"false in minute 0", "true in minute 10", "false in minute 15"}
		if !errors.Is(err, context.Canceled) || !slices.Equal(changes, want) || cycles[79].Plan.Strategy == "" {
			t.Errorf("failure %v: shedding was %q, want %q and then balancing; error %v", failure, changes, want, err)
		}
		if config := dynamic(t, e); !maps.Equal(config, map[string]string{shedding: "true"}) {
			t.Errorf("configuration after leaving: %v", config)
		}
	}
}

func TestEnablingSheddingOutlastsRestarts(t *testing.T) {
	e := simtest.Small(t, nil)
	w := process(t, e, "one", engine.Govern, script{}, true)
	w.service.Planned = func(*engine.Cycle) {
		if err := e.SetDynamicConfig(t.Context(), shedding, "true"); err != nil {
			t.Error(err)
		}
	}
	for range 3 {
		_, err := w.run(t, 5)
		if !strings.Contains(fmt.Sprint(err), "ballast release") || dynamic(t, e)[shedding] != "true" {
			t.Fatalf("error %v, configuration %v", err, dynamic(t, e))
		}
		w = process(t, e, "next", engine.Govern, script{}, true)
	}
	if cleared, err := w.takeovers.ClearOverride(t.Context()); !cleared || err != nil {
		t.Fatalf("ClearOverride: %t, %v", cleared, err)
	}
	if _, err := w.run(t, 5); !errors.Is(err, context.Canceled) {
		t.Errorf("after the release: %v", err)
	}
}
