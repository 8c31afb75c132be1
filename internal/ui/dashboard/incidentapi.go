package dashboard

import (
	"context"
	"io"
	"mime"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/ui/incidentreport"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
)

// incidentDocument is an incident with its sentences.
type incidentDocument struct {
	incident.Incident
	Title  string `json:"title" doc:"what happened"`
	Result string `json:"result" doc:"what Ballast did, and whether it has ended"`

	Facts    []incidentreport.Fact `json:"facts,omitempty"`
	Timeline []incidentreport.Step `json:"timeline,omitempty"`
	Plots    []incidentreport.Plot `json:"plots,omitempty" doc:"the series as it is drawn; positions are percentages"`
}

func documentOf(x *incident.Incident) incidentDocument {
	return incidentDocument{Incident: *x, Title: incidentreport.Title(x), Result: incidentreport.Result(x)}
}

type incidentsDocument struct {
	Total     int                `json:"total" doc:"how many match"`
	Incidents []incidentDocument `json:"incidents" doc:"newest first, without moves, timelines and plots"`
}

type incidentsQuery struct {
	Broker  string `query:"broker" maxLength:"300"`
	Kind    string `query:"kind" enum:"application,overload,delay,failing,lost,outage,taken-back,stuck"`
	Ongoing bool   `query:"ongoing" doc:"only those that have not ended"`
	From    int64  `query:"from" doc:"Unix ms; only those that had not ended by then"`
	Offset  int    `query:"offset" minimum:"0"`
	Limit   int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

type incidentQuery struct {
	ID string `path:"id" maxLength:"100"`
}

type reportReply struct {
	Type        string `header:"Content-Type"`
	Disposition string `header:"Content-Disposition"`
	Body        []byte
}

func (a *api) incidents() {
	get(a, "/incidents", "List incidents (ballast log --kind incident)", a.listIncidents)
	get(a, "/incidents/{id}", "Get an incident with its moves and time series",
		func(_ context.Context, in *incidentQuery) (incidentDocument, error) {
			x, err := a.incident(in.ID)
			if err != nil {
				return incidentDocument{}, err
			}
			d := documentOf(x)
			d.Facts, d.Timeline, d.Plots = incidentreport.Facts(x), incidentreport.Timeline(x), incidentreport.Plots(x)
			return d, nil
		})
	huma.Register(a.API, huma.Operation{OperationID: "get-incidents-id-report", Method: http.MethodGet,
		Path: prefix + "/incidents/{id}/report", Summary: "Export an incident as one HTML file",
		Responses: map[string]*huma.Response{"200": {Content: map[string]*huma.MediaType{"text/html": {}}}},
	}, a.incidentReport)
}

func serveIncidentStyle(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/css; charset=utf-8")
	_, _ = io.WriteString(w, incidentreport.Style) // it fails only if the client has gone
}

func (a *api) listIncidents(_ context.Context, in *incidentsQuery) (incidentsDocument, error) {
	out := incidentsDocument{Incidents: []incidentDocument{}}
	for _, r := range a.hub.incidents.matching(logtext.Filter{Broker: in.Broker}) {
		x := r.Incident
		if in.Kind != "" && string(x.Kind) != in.Kind || x.End != 0 && (in.Ongoing || x.End < in.From) {
			continue
		}
		if out.Total++; out.Total > in.Offset && len(out.Incidents) < in.Limit {
			d := documentOf(x)
			d.Moves, d.Arrivals, d.Verdicts, d.Series = nil, nil, nil, nil
			out.Incidents = append(out.Incidents, d)
		}
	}
	return out, nil
}

func (a *api) incident(id string) (*incident.Incident, error) {
	a.hub.incidents.mu.Lock()
	defer a.hub.incidents.mu.Unlock()
	if x := a.hub.incidents.list.Get(id); x != nil {
		return x, nil
	}
	return nil, huma.Error404NotFound("The decision log has no incident " + id + ". It may have expired.")
}

func (a *api) incidentReport(_ context.Context, in *incidentQuery) (*reportReply, error) {
	x, err := a.incident(in.ID)
	if err != nil {
		return nil, err
	}
	body, err := incidentreport.Document(a.hub.about.Cluster, x)
	return &reportReply{Type: "text/html; charset=utf-8", Body: body,
		Disposition: mime.FormatMediaType("attachment", map[string]string{"filename": x.ID + ".html"})}, err
}
