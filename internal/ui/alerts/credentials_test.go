package alerts

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/util/expiry"
)

func TestAStandbyAnnouncesEachStageOfItsTokenOnce(t *testing.T) {
	w, registry := &Webhook{}, prometheus.NewRegistry()
	now := status.Now{Mode: "govern", Instance: "two", Leader: "one"}
	registry.MustRegister(NewCollector(func() (status.Now, <-chan struct{}) { return now, nil }, "prod"))
	for i, step := range []struct {
		stage expiry.Stage
		alert string
	}{{expiry.Valid, ""}, {expiry.Overdue, "instance two, problem: fix."}, {expiry.Overdue, ""},
		{expiry.Expired, "cannot observe or balance"}, {expiry.Valid, "Resolved: the token"}, {expiry.Valid, ""}} {
		now.Credentials = []expiry.Status{{Name: "token", Expires: 5000, Stage: step.stage, Problem: "problem", Fix: "fix"}}
		alert := strings.Join(w.credentialAlerts(&now), "")
		if !strings.Contains(alert, step.alert) || (alert == "") != (step.alert == "") {
			t.Errorf("step %d: alert %q, want %q", i, alert, step.alert)
		}
		families, err := registry.Gather()
		got := map[string]float64{}
		for _, f := range families {
			got[f.GetName()] = f.Metric[0].GetGauge().GetValue()
		}
		if err != nil || got["ballast_credential_expiry_timestamp_seconds"] != 5 ||
			got["ballast_credential_renewal_overdue"] != truth(step.stage != expiry.Valid) {
			t.Errorf("step %d: metrics %v, %v", i, got, err)
		}
	}
}

func TestRefusedCredentialsAreNotBlamedOnBrokers(t *testing.T) {
	for stage, want := range map[expiry.Stage]string{expiry.Expired: "", expiry.Valid: "refuse Ballast's credentials"} {
		now := status.Now{Mode: "govern", Blind: "cannot observe the cluster: GET /: not authorized (HTTP 401)",
			Credentials: []expiry.Status{{Name: "token", Stage: stage}}}
		m := Memory{}
		messages(m, now, time.Unix(0, 0))
		texts, _ := messages(m, now, time.Unix(60, 0))
		if got := strings.Join(texts, ""); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("with a token that is %s: %q, want %q", stage, got, want)
		}
	}
}
