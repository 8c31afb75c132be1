package precheck

import (
	"context"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// skipping sends no request: because its gate refuses that, or else because the cluster has changed.
type skipping struct {
	leader.Mover
	gate mover.Gate // nil = it is not asked
}

func (m *skipping) Run(ctx context.Context, d plan.Decision) engine.Outcome {
	if m.gate != nil {
		if refused := m.gate(ctx, d); refused != nil {
			return *refused
		}
	}
	return engine.Outcome{Decision: d, Result: engine.Skipped, Why: "the bundle has another owner"}
}

func TestASkippedDecisionReportsOnceWhatItsChecksHaveLearned(t *testing.T) {
	const segment = "segment://t/n/clicks/0000-ffff-0"
	// Only a split that unloads is checked for transactions.
	split := plan.Decision{Action: plan.Split, Topic: segment, UnloadAfter: true}
	for name, x := range map[string]struct {
		d     plan.Decision
		gated bool
	}{
		"a split that the mover skips": {d: split},
		"a refused split":              {d: split, gated: true},
		"a refused move":               {d: plan.Decision{Action: plan.Transfer}, gated: true},
	} {
		b := newBroker(t, map[string]string{
			"/broker-stats/topics":          "{}",
			"/v2/persistent/t/n":            `["` + topic + `"]`,
			"/t/n/a/stats":                  `{"subscriptions": {"s": {"durable": true}}}`,
			"/transactionBufferStats/t/n/a": `{"state": "NoSnapshot"}`,
			"/pendingAckStats/t/n/a/s":      `{"state": "Ready"}`,
			"/partitions":                   "", // the coordinators give no shortcut
		})
		b.LosesCommits, b.Protection = true, advise.Protection{Detected: true}
		m, k := new(skipping), &checks{Cluster: b.Cluster, clock: cluster.SystemClock{}}
		k.transactions = b.newCommitProtector(b.Admin, k.clock, &k.found)
		s := &leader.Service{Mover: m}
		k.install(s)
		if x.gated {
			m.gate = s.Mover.(*checkpoint).admit
		}
		x.d.Bundle, x.d.Source, x.d.MsgRate = bundle, b.id, 1
		out := s.Mover.Run(t.Context(), x.d)
		if out.Result != engine.Skipped || len(out.Costs) != 1 || out.Costs[0].Kind != balance.CostTransactions {
			t.Errorf("%s: %s %q with %+v, want one finding of transactions", name, out.Result, out.Why, out.Costs)
		}
	}
}
