package precheck

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// obliging moves everything and sees an empty cluster.
type obliging struct {
	leader.Mover
	cluster.Viewer
}

func (obliging) Run(context.Context, plan.Decision) engine.Outcome {
	return engine.Outcome{Result: engine.Done}
}

func (obliging) Look(context.Context, time.Time) (*cluster.Look, error) {
	return &cluster.Look{Snapshot: &balance.Snapshot{}}, nil
}

const (
	heldBundle, plainBundle    = "t/n/0x00000000_0x80000000", "t/n/0x80000000_0xffffffff"
	holesBundle, unsavedBundle = "t/holes/0x00000000_0xffffffff", "t/unsaved/0x00000000_0xffffffff"
)

// costlyBroker serves one bundle with each cost that statistics show, and counts the requests for its topic list.
func costlyBroker(t *testing.T, storedHoles int) (c *Cluster, id string, lists *atomic.Int32) {
	lists = new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := `{"publishers": [{"accessMode": "Shared"}]}`
		switch path := r.URL.Path; {
		case strings.HasSuffix(path, "/held/stats"):
			body = `{"publishers": [{"accessMode": "WaitForExclusive"}]}`
		case strings.HasSuffix(path, "/runtime"):
			body = fmt.Sprintf(`{"managedLedgerMaxUnackedRangesToPersist": "%d"}`, storedHoles)
		case strings.HasSuffix(path, "/topics"):
			lists.Add(1)
			const inUse = `{"producerCount": 2, "subscriptions": {"s": {"consumers": [{}]}}}`
			body = `{"t/n": {"0x00000000_0x80000000": {"persistent": {"persistent://t/n/held": {"producerCount": 1}}},
				"0x80000000_0xffffffff": {"persistent": {"persistent://t/n/plain": {"producerCount": 1}},
					"non-persistent": {"non-persistent://t/n/unread": {"producerCount": 2}}}},
				"t/holes": {"0x00000000_0xffffffff": {"persistent": {"persistent://t/holes/jobs": {"subscriptions": {
					"retry": {"totalNonContiguousDeletedMessagesRange": 501},
					"audit": {"totalNonContiguousDeletedMessagesRange": 500}}}}}},
				"t/unsaved": {"0x00000000_0xffffffff": {"non-persistent": {"non-persistent://t/unsaved/a": ` + inUse + `}}},
				"pulsar/system": {"0x00000000_0xffffffff": {"non-persistent": {"non-persistent://pulsar/system/a": ` +
				inUse + `}}}}`
		}
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	client, err := admin.New(webclient.Options{URLs: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return &Cluster{Admin: client}, server.Listener.Addr().String(), lists
}

func checkedService(c *Cluster, mode engine.Mode) *leader.Service {
	s := &leader.Service{Mover: obliging{}, Viewer: obliging{}}
	c.newChecks(c.Admin, cluster.SystemClock{}, engine.Options{Mode: mode, Strategy: "Modular/Hindsight"}).install(s)
	return s
}

// observed returns the account in an observation some time from now.
func observed(t *testing.T, s *leader.Service, after time.Duration) balance.MoveCosts {
	look, err := s.Viewer.Look(t.Context(), time.Now().Add(after))
	if err != nil {
		t.Fatal(err)
	}
	return look.Snapshot.Costs
}

func TestMoveWithAnUnknownCostIsDeferredOnce(t *testing.T) {
	c, source, lists := costlyBroker(t, 500)
	s := checkedService(c, engine.Govern)
	known := []plan.Reason{balance.MoveCost{Kind: balance.CostNonPersistent}.Reason()}
	for i, tc := range []struct {
		decision plan.Decision
		deferral string
	}{
		{plan.Decision{Bundle: plainBundle}, ""},
		{plan.Decision{Bundle: heldBundle, PulsarReason: plan.Admin}, ""},
		{plan.Decision{Bundle: heldBundle, Why: plan.Reason{Code: outcome.Evacuates.ID}}, ""},
		{plan.Decision{Bundle: heldBundle}, "persistent://t/n/held has the exclusive producer"},
		{plan.Decision{Bundle: heldBundle}, ""},
		{plan.Decision{Bundle: holesBundle}, "subscription retry of persistent://t/holes/jobs has 501"},
		{plan.Decision{Bundle: unsavedBundle, Warnings: known}, ""},
		{plan.Decision{Bundle: unsavedBundle}, "non-persistent://t/unsaved/a"},
	} {
		tc.decision.Action, tc.decision.Source = plan.Transfer, source
		got := s.Mover.Run(t.Context(), tc.decision)
		if (got.Result == engine.Skipped) != (tc.deferral != "") || !strings.Contains(got.Why, tc.deferral) {
			t.Errorf("move %d: %+v, want the deferral %q", i, got, tc.deferral)
		}
	}
	if costs := observed(t, s, 0); len(costs.All()) != 3 || len(costs.Of(plainBundle)) > 0 || lists.Load() != 1 {
		t.Errorf("after %d reads of the topics: %+v", lists.Load(), costs)
	}
	if costs := observed(t, s, 2*findingLife); len(costs) > 0 {
		t.Errorf("two hours later: %+v", costs)
	}
}

func TestDryRunModeLearnsCostsFromRareReads(t *testing.T) {
	c, source, lists := costlyBroker(t, 500)
	s := checkedService(c, engine.Advise)
	cy := &engine.Cycle{Mode: engine.Advise}
	cy.Verdict.Run = []plan.Decision{{Action: plan.Transfer, Bundle: holesBundle, Source: source}}
	for minute := range time.Duration(10) {
		s.Planned(cy)
		if costs := observed(t, s, minute*time.Minute); len(costs.Of(holesBundle)) != 1 || lists.Load() != 1 {
			t.Fatalf("minute %d, after %d reads: %+v", minute, lists.Load(), costs)
		}
	}
}

func TestHolesAreComparedWithTheOwnersLimit(t *testing.T) {
	for stored, want := range map[int]int{0: 2, 499: 2, 500: 1, 501: 0} {
		c, source, _ := costlyBroker(t, stored)
		c.Runtime = map[string]string{"managedLedgerMaxUnackedRangesToPersist": "10000"}
		if got := c.Effects(t.Context(), []plan.Decision{{Bundle: holesBundle, Source: source}}, nil); len(got) != want {
			t.Errorf("%d stored: %+v", stored, got)
		}
	}
}

func TestTheUnloadOfATopicWarnsOfNoOther(t *testing.T) {
	c, source, _ := costlyBroker(t, 0)
	d := plan.Decision{Action: plan.Unload, Bundle: holesBundle, Source: source, Topic: "persistent://t/n/another"}
	if got := c.Effects(t.Context(), []plan.Decision{d}, nil); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}
