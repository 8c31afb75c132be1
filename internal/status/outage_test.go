package status

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

func TestTheVerdictNamesAnOutageFirst(t *testing.T) {
	for _, led := range []bool{true, false} {
		snap := loadtest.New(8, 8).Add("t/a", 0, 10, 1).Add("t/a", 1, 10, 1).Snapshot()
		snap.Brokers[0].Unhealthy, snap.Brokers[1].Unhealthy = "no bookies", "no bookies"
		cy := &engine.Cycle{At: snap.Now, Mode: engine.Govern, Snapshot: snap}
		if led {
			cy.Plan.Outcome = placement.Outage(snap)
		}
		l := LoadOf(cy)
		l.Led = led
		var now Now
		now.Update(cy, l)
		for _, s := range []Summary{l.Summary(), summaryOf(&now)} {
			verdict := strings.Join(s.Lines(true), " ")
			if now.State != "outage" || !strings.HasPrefix(verdict, "Outage: all 2 brokers") ||
				strings.Count(verdict, "no bookies") != 1 {
				t.Errorf("led %v: state %s, verdict %s", led, now.State, verdict)
			}
		}
	}
}
