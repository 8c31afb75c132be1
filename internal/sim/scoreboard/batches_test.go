package scoreboard

import (
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Three brokers have equal messages and bytes, but only the first one's producers do not batch. It is at 78%, and the
// others at 24%.
func TestUnbatchedProducersAreBalancedInOnePlan(t *testing.T) {
	const each = 24
	for _, kind := range []simulate.Kind{simulate.Extensible, simulate.Modular} {
		x := town{seed: 1, sizes: alike(3), bundles: 3, load: 0.2, length: 15 * time.Minute}.scenario()
		x.Config.Namespaces = nil
		for broker, batch := range []float64{1, 15, 15} {
			ns := simulate.Namespace{Name: fmt.Sprint("public/on", broker), Batch: batch}
			for range each {
				b := simulate.Bundle{Owner: simulate.BrokerID(broker), NumTopics: 2, Traffic: carrying(0.2 * full / each)}
				b.Traffic.CPU = 4 * 58.0 / each / batch
				ns.Bundles = append(ns.Bundles, b)
			}
			x.Config.Namespaces = append(x.Config.Namespaces, ns)
		}
		plans, attributed := 0, false
		r, err := drive.Shipped{Kind: kind, Ended: func(cy *engine.Cycle) {
			if len(cy.Verdict.Run) > 0 {
				plans++
			}
			m := loadmodel.Of(cy.Snapshot)
			attributed = attributed || m.Uncertain(0) || m.Uncertain(1) || m.Uncertain(2)
		}}.Run(t.Context(), x)
		if err != nil {
			t.Fatal(err)
		}
		if end := r.Samples[len(r.Samples)-1].Peak; plans != 1 || end > 1.1*0.42 || attributed {
			t.Errorf("%v: %d plans leave %.2f, want one and about 0.42; CPU was unexplained: %v", kind, plans, end,
				attributed)
		}
	}
}
