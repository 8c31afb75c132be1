package status

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

func TestAnUnreachableBrokerAddsNoHeadroomAndIsMarked(t *testing.T) {
	id, probation := loadtest.ID(3), balance.Probation{Bundle: "t/n/b", Until: 2e12, Unreachable: true}
	for name, c := range map[string]struct {
		change func(*engine.Cycle)
		fail   int
	}{
		"reachable": {func(*engine.Cycle) {}, 2},
		"leader":    {func(cy *engine.Cycle) { cy.Snapshot.Brokers[3].SetHealth(balance.Health{Probation: probation}) }, 1},
		"standby": {func(cy *engine.Cycle) {
			cy.Plan.Advice = []plan.LeftOut{{Broker: id, Why: placement.ProbationReason(id, probation)}}
		}, 1},
	} {
		cy := &engine.Cycle{Snapshot: loadtest.New(8, 8, 8, 8).Add("t/n", 0, 90, 4).Add("t/n", 1, 90, 4).
			Add("t/n", 2, 90, 4).Snapshot()}
		c.change(cy)
		l := LoadOf(cy)
		rows := l.Rows()[3:]
		if room := l.headroom(); room.Fail != c.fail || strings.Contains(rows[0].Barred, "cannot reach") != (c.fail == 1) {
			t.Errorf("%s: %d brokers may fail, want %d; the mark is %q", name, room.Fail, c.fail, rows[0].Barred)
		}
	}
}
