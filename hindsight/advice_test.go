package hindsight_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/topics/event"
)

// texts are what a plan advises.
func texts(p plan.Plan) (out []string) {
	for _, a := range p.Advice {
		out = append(out, a.Why.Text)
	}
	return out
}

// Where a policy gives too few brokers to a namespace, the policy is named, and how many are missing.
func TestAPolicyKeepsItUneven(t *testing.T) {
	w, m := evenTown(8, 20), manager()
	for i := range w.owner {
		w.owner[i] = i % 2
	}
	snap := w.look()
	for i := range snap.Bundles {
		if b := &snap.Bundles[i]; i >= 80 {
			b.Namespace = "t/other"
			b.Owner = snap.Brokers[2+i%6].ID
		}
	}
	snap.Policies = policy.New([]policy.Isolation{
		{Name: "few", Namespaces: []string{"t/n"}, Primary: []string{"b00[01]"}},
		{Name: "rest", Namespaces: []string{"t/other"}, Primary: []string{"b00[2-7]"}},
	}, nil, nil, nil)
	p, _ := m.Shed(snap, m.NewState(), nil, nil)
	want := "the isolation policy few keeps 80 bundles on 2 of 8 brokers, at 200% of the cluster's mean load: " +
		"add 2 more to the policy"
	if got := texts(p); !slices.Equal(got, []string{want}) {
		t.Errorf("advice %q, want %q", got, want)
	}
	if why := p.Outcome.Text; !strings.HasSuffix(why, "; fair shares are counted within isolation policies") {
		t.Errorf("the outcome does not say whose share is meant: %s", why)
	}
}

// Where all brokers are full, it says how many are missing.
func TestBrokersAreMissing(t *testing.T) {
	w, m := evenTown(10, 20).at(0.95), manager()
	snap := w.look()
	for i := range snap.Brokers {
		d := *snap.Brokers[i].Load
		d.CPU.Usage, d.WeightedMaxEMA = 0.95*d.CPU.Limit, 0.95
		snap.Brokers[i].Load = &d
	}
	p, _ := m.Shed(snap, m.NewState(), nil, nil)
	if got := strings.Join(texts(p), "\n"); !strings.Contains(got, "2 more like them") || len(p.Decisions) > 0 {
		t.Errorf("%d moves, advice %q", len(p.Decisions), got)
	}
}

// Where no bundle may move it says so, and why; the cluster is not called even.
func TestNothingMayMove(t *testing.T) {
	w, m := evenTown(3, 20), manager()
	for i := range w.owner {
		w.owner[i] = 0
	}
	snap := w.look()
	for i := range snap.Bundles {
		snap.Bundles[i].State = event.Splitting
	}
	p, _ := m.Shed(snap, m.NewState(), nil, nil)
	if p.Outcome.Code != "NOTHING_MAY_MOVE" || !strings.Contains(p.Outcome.Text, "the bundle is Splitting") {
		t.Errorf("%s", p.Outcome.Text)
	}
}

func TestNoSplitIsAdvisedIfALargerBrokerHasRoom(t *testing.T) {
	for cores, want := range map[float64]int{2: 1, 16: 0} {
		c := loadtest.New(2, cores).Add("t/n", 0, 30, 4)
		for range 10 {
			c.Add("t/n", 1, 1, 4)
		}
		if p, _ := manager().Shed(c.Snapshot(), nil, nil, nil); len(p.Advice) != want {
			t.Errorf("beside %v cores the advice is %q, want %d entries", cores, texts(p), want)
		}
	}
}
