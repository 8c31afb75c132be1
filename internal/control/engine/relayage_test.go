package engine

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// Without a leader, ballast move records only its own plan. That must not make the last leader's reports look recent.
func TestAManualMoveDoesNotReviveOldReports(t *testing.T) {
	c := loadtest.New(8, 8).Add("t/n", 0, 50, 3)
	e, log := New(Options{Mode: Advise, Interval: 5 * time.Second, Heartbeat: Heartbeat}), NewReplay(guard.Limits{})
	e.epoch = 1
	for _, strategy := range []string{"any", OperatorStrategy} {
		c.Now += (20 * time.Minute).Milliseconds()
		e.now = time.UnixMilli(c.Now)
		e.record(&Cycle{Snapshot: c.Snapshot(), At: c.Now, Plan: plan.Plan{Strategy: strategy}})
		r := e.out.Store[len(e.out.Store)-1]
		payload, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		log.Apply(r.Key(), payload)
	}
	for _, r := range log.State.Orders(c.Now).Reports {
		if age := time.Duration(c.Now-r.Heard) * time.Millisecond; age > reportsLife {
			t.Errorf("commands use a report of %s that is %v old", r.Broker, age)
		}
	}
}
