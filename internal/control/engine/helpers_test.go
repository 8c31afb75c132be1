package engine_test

import (
	"context"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	a, b, c = simtest.A, simtest.B, simtest.C
	ns      = simtest.Namespace
)

var (
	t0    = time.Unix(1_800_000_000, 0)
	names = []string{ns + "/0x00000000_0x40000000", ns + "/0x40000000_0x80000000", ns + "/0x80000000_0xc0000000"}
)

// shopOf is a look at a cluster on which a owns some bundles of 10 MB/s.
func shopOf(bundles []string) *cluster.Look {
	s := &shop{owner: map[string]string{}, load: map[string]float64{}}
	for _, name := range bundles {
		s.owner[name], s.load[name] = a, 10
	}
	look, _ := s.Look(context.Background(), t0) // it has no error
	return look
}

// script is a load manager whose plans are written down beforehand, one list a cycle; the last one repeats.
type script struct{ plans [][]plan.Decision }

type scriptState struct{ Cycle, Done int }

func (s script) NewState() balance.State { return &scriptState{} }

func (s script) Shed(snap *balance.Snapshot, state balance.State, _ balance.Rand, _ *plan.Trace) (plan.Plan,
	balance.State) {
	st := *state.(*scriptState)
	p := plan.Plan{Strategy: "script", At: snap.Now}
	if n := len(s.plans); n > 0 {
		p.Decisions = s.plans[min(st.Cycle, n-1)]
	}
	st.Cycle++
	return p, &st
}

func (s script) Split(_ *balance.Snapshot, state balance.State, _ *plan.Trace) (plan.Plan, balance.State) {
	return plan.Plan{}, state
}

func (s script) Place(_ *balance.Snapshot, bundle string, _ balance.State, _ balance.Rand,
	_ *plan.Trace) (plan.Decision, balance.State) {
	return plan.Decision{Action: plan.Place, Bundle: bundle}, nil
}

func (s script) Record(state balance.State, _ plan.Decision, _ int64) balance.State {
	st := *state.(*scriptState)
	st.Done++
	return &st
}

func transfer(bundle, from, to string) plan.Decision {
	return plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: from, Destination: to, Topics: 3, Label: "Success",
		PulsarReason: "Overloaded"}
}

func codes(list []plan.LeftOut) (out []string) {
	for _, l := range list {
		out = append(out, l.Why.Code)
	}
	return out
}
