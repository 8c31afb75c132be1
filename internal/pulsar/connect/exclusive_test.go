package connect

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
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

func TestMoveOfAnExclusiveProducerIsDeferredOnce(t *testing.T) {
	const held, plain = "t/n/0x00000000_0x80000000", "t/n/0x80000000_0xffffffff"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := `{"publishers": [{"accessMode": "Shared"}]}`
		if strings.HasSuffix(r.URL.Path, "/held/stats") {
			body = `{"publishers": [{"accessMode": "WaitForExclusive"}]}`
		} else if strings.HasSuffix(r.URL.Path, "/topics") {
			body = `{"t/n": {"0x00000000_0x80000000": {"persistent": {"persistent://t/n/held": {"producerCount": 1}}},
				"0x80000000_0xffffffff": {"persistent": {"persistent://t/n/plain": {"producerCount": 1}}}}}`
		}
		_, _ = io.WriteString(w, body)
	}))
	defer server.Close()
	client, err := admin.New(webclient.Options{URLs: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	s := &leader.Service{Mover: obliging{}, Viewer: obliging{}}
	(&Cluster{Admin: client}).findExclusive(s)
	for i, tc := range []struct {
		decision plan.Decision
		want     engine.Result
	}{
		{plan.Decision{Bundle: plain}, engine.Done}, {plan.Decision{Bundle: held, PulsarReason: plan.Admin}, engine.Done},
		{plan.Decision{Bundle: held}, engine.Skipped}, {plan.Decision{Bundle: held}, engine.Done},
	} {
		tc.decision.Action, tc.decision.Source = plan.Transfer, server.Listener.Addr().String()
		if got := s.Mover.Run(t.Context(), tc.decision); got.Result != tc.want {
			t.Errorf("move %d: %+v, want %s", i, got, tc.want)
		}
	}
	for after, want := range []string{"persistent://t/n/held", "", ""} {
		look, err := s.Viewer.Look(t.Context(), time.Now().Add(time.Duration(after)*2*exclusiveAge))
		if err != nil || look.Snapshot.Exclusive[held] != want || look.Snapshot.Exclusive[plain] != "" {
			t.Errorf("look %d: %v (%v)", after, look.Snapshot.Exclusive, err)
		}
	}
}
