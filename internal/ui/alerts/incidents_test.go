package alerts

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/incident"
)

func TestClosedIncidentsAreReportedUnlessTheyAreAnApplications(t *testing.T) {
	w := &Webhook{Incidents: func() []*incident.Incident {
		return []*incident.Incident{{Kind: incident.Application}, {ID: "inc-20270102-031500", Kind: incident.Lost,
			Broker: "b-2:8080", Suffix: ":8080", Start: 1000, End: 9000, Moved: 20, Outcome: incident.Relieved}}
	}}
	want := []string{"Pulsar cluster prod: Incident report: b-2 was lost. Ballast moved 20 bundles, and it ended after " +
		"8s. See `ballast explain inc-20270102-031500`."}
	if got := w.incidentReports("prod"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
