package alerts

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/status"
)

func TestClosedIncidentsAreReportedUnlessTheyAreAnApplications(t *testing.T) {
	w := &Webhook{Incidents: func() []*incident.Incident {
		return []*incident.Incident{{Kind: incident.Application, Closed: true}, {ID: "inc-20270102-031500",
			Kind: incident.Lost, Broker: "b-2:8080", Suffix: ":8080", Start: 1000, End: 9000, Moved: 20,
			Outcome: incident.Relieved, Closed: true}}
	}}
	want := []string{"Pulsar cluster prod: Incident report: b-2 was lost. Ballast moved 20 bundles, and " +
		"its clients were served again after 8s. See `ballast explain inc-20270102-031500`."}
	if got := w.incidentReports("prod"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestIncidentsArePostedWhenTheyOpenAndEnd(t *testing.T) {
	open, long := incident.Incident{Seen: 5000}, incident.Incident{Seen: 40_000}
	ended, later := incident.Incident{End: 9000}, incident.Incident{End: 50_000}
	closed := func(x incident.Incident) incident.Incident {
		x.Closed = true
		return x
	}
	merged := closed(incident.Incident{End: 9000, MergedInto: "another"})
	for name, c := range map[string]struct {
		kind     incident.Kind
		versions []incident.Incident
		want     string
	}{
		"loss": {incident.Lost, []incident.Incident{open, open, ended, ended, closed(ended)}, "Incident||Incident report||"},
		"relapses": {incident.Delay, []incident.Incident{open, ended, open, later, open, closed(later)},
			"Incident|Incident report|Incident resumed|||Incident report"},
		"already over": {incident.TakenBack, []incident.Incident{ended, closed(ended)}, "Incident report|"},
		"overload":     {incident.Overload, []incident.Incident{open, ended, closed(ended)}, "||Incident report"},
		"application":  {incident.Application, []incident.Incident{open, ended, closed(ended)}, "||"},
		"outage":       {incident.Outage, []incident.Incident{open, long, later}, "|Incident|Incident report"},
		"false outage": {incident.Outage, []incident.Incident{open, ended, merged}, "||"},
		"merged":       {incident.Failing, []incident.Incident{open, merged}, "Incident|Incident report"},
	} {
		w, labels := &Webhook{announced: map[string]announced{}}, []string(nil)
		for _, x := range c.versions {
			x.Kind = c.kind
			labels = append(labels, w.announce(&x))
		}
		if got := strings.Join(labels, "|"); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestALostBrokerIsAnnouncedWhileItIsMissing(t *testing.T) {
	m, at := Memory{}, time.Unix(1e9, 0)
	lost := []status.Departure{{Broker: "b1"}, {Broker: "b2", Drained: true}}
	const refused = "cannot observe the cluster: connection refused"
	for i, step := range []struct {
		now  status.Now
		want string
	}{
		{status.Now{Missing: lost}, "b1 is missing: it stopped without a drain"},
		{status.Now{Missing: lost, Blind: refused}, ""},
		{status.Now{Missing: lost, Blind: refused}, "all brokers may be down"},
		{status.Now{Missing: lost}, ""},
		{status.Now{Missing: lost}, "Resolved: Ballast can observe"},
		{status.Now{}, "Resolved: b1 is back"},
	} {
		at = at.Add(rules[status.KindUnobserved].after)
		step.now.At = at.UnixMilli()
		texts, _ := messages(m, step.now, at)
		if len(texts) != min(1, len(step.want)) || !strings.Contains(strings.Join(texts, ""), step.want) {
			t.Errorf("step %d: got %q, want %q", i, texts, step.want)
		}
	}
}
