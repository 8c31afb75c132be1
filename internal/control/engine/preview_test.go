package engine_test

import (
	"testing"

	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// A new leader watches this skew for two minutes. A single plan cannot, so it must not wait.
func TestAPreviewPlansAModerateSkew(t *testing.T) {
	brokers := loadtest.New(8, 8)
	brokers.Now = t0.UnixMilli()
	for i := range 120 {
		brokers.Add("t/n", min(i/68, 1), 1.7, 1)
	}
	x := engine.Looked{Began: t0, Look: &cluster.Look{Snapshot: brokers.Snapshot()},
		Config: map[string]string{"loadBalancerSheddingEnabled": "false"}}
	manager := hindsight.New(extensible.New(nil, nil, extensible.Options{}), hindsight.DefaultRules())
	cy, _ := engine.Preview(engine.Options{Mode: engine.Advise, Manager: manager}, x, engine.State{})
	if len(cy.Plan.Decisions) == 0 {
		t.Errorf("68 bundles beside 52 are left alone: %s", cy.Plan.Outcome.Text)
	}
}
