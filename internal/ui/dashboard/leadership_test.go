package dashboard

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// The decision log accepts nothing after the election, as when its broker has died.
func TestDeadBrokerAndLostLeadershipShowWithoutTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &changing{other: other{kept: kept{read: make(chan struct{})}, told: make(chan struct{})}}
		e.records = []engine.Record{{Kind: engine.KindLeader, Instance: "me", Epoch: 1, At: time.Now().UnixMilli(),
			Leader: &engine.Leadership{What: engine.Leads}}}
		h := NewHub(About{Mode: engine.Govern, Instance: "me", Interval: 5 * time.Second})
		go func() { _ = h.Run(t.Context(), e) }()
		synctest.Wait()
		expect := func(leader, verdict string) {
			t.Helper()
			now, _ := h.Latest()
			shown := strings.Join(append([]string{now.Verdict}, now.Also...), " ")
			if now.Leader != leader || !strings.Contains(shown, verdict) {
				t.Errorf("leader %q, verdict %q; want %q and %q", now.Leader, shown, leader, verdict)
			}
		}
		cycle := func(snap *balance.Snapshot) *engine.Cycle {
			cy := &engine.Cycle{Mode: engine.Govern, At: time.Now().UnixMilli(), Snapshot: snap}
			h.Stepped(engine.Looked{}, engine.Effects{Planned: []*engine.Cycle{cy}})
			return cy
		}
		h.Stepped(engine.Elected{}, engine.Effects{})
		dying := snapshot()
		dying.Brokers[0].Load, dying.Brokers[0].Stale = nil, plan.Reason{Code: "STALE_NO_ANSWER", Text: "no answer"}
		last := cycle(dying)
		expect("me", "no answer")

		h.Stepped(engine.Stopping{Deposed: true}, engine.Effects{})
		h.Ended(last)
		expect("", "Ballast has no leader.")
		expect("", "no answer")

		smaller := snapshot()
		smaller.Brokers = smaller.Brokers[1:]
		e.view.Store(smaller.Index())
		time.Sleep(2 * time.Second)
		expect("", "is missing: it stopped without a drain.")
		expect("", "Ballast has no leader.")

		h.Stepped(engine.Elected{}, engine.Effects{})
		cycle(snapshot())
		if now, _ := h.Latest(); now.Leader != "me" || len(now.Missing) > 0 || strings.Contains(now.Verdict, "leader") {
			t.Errorf("after the election: %+v", now)
		}
	})
}

func TestRosterNamesMissingBrokers(t *testing.T) {
	var r roster
	retired := map[string]engine.DrainOrder{"e": {Decommission: true}}
	for _, step := range []struct {
		minute     int64
		registered string
		expected   int
		missing    string
	}{
		{0, "a b c d e", 0, ""},
		{1, "a b c d", 0, ""}, // decommissioned
		{2, "a b", 0, "c d"},
		{3, "a b d", 0, "c"},
		{4, "a b d f", 0, ""}, // replaced
		{5, "a b d", 0, "f"},
		{6, "a b d", 3, ""}, // no longer expected
		{7, "a b", 0, "d"},
		{68, "a b", 0, ""},
	} {
		r.see(step.minute*60_000, strings.Fields(step.registered), retired, step.expected)
		var got []string
		for _, d := range r.missing {
			got = append(got, d.Broker)
		}
		if !slices.Equal(got, strings.Fields(step.missing)) {
			t.Errorf("minute %d: missing %v, want %q", step.minute, got, step.missing)
		}
	}
	if got, more := r.merge(nil, false, sought{}, 1); !more || got[0].Text != "broker d left the cluster" {
		t.Errorf("entries %+v, more %v", got, more)
	}
}
