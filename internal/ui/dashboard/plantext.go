package dashboard

import (
	"fmt"
	"strings"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

type planTextQuery struct {
	Details bool `query:"details" doc:"list every planned and skipped move"`
	Wide    bool `query:"wide" doc:"the details, with whole broker names"`
	Columns int  `query:"columns" minimum:"0" doc:"line length, at least 40; 0 = any"`
}

type textDocument struct {
	Text string `json:"text"`
}

// plan returns the document of ballast plan for a cycle.
func (h *Hub) plan(cy *engine.Cycle) *status.Plan {
	now, _ := h.Latest()
	return h.load(cy, now.Leader).Plan()
}

// planText lays out the latest plan as ballast plan prints it.
func (a *api) planText(cy *engine.Cycle, in *planTextQuery) (textDocument, error) {
	if in.Columns > 0 {
		in.Columns = max(in.Columns, 40)
	}
	var text strings.Builder
	p, paper := a.hub.plan(cy), terminal.NewPaper(&text, in.Columns, false)
	if !in.Wide {
		paper.Brokers(cy.Snapshot.BrokerIDs())
	}
	if r := cy.Review; r != nil { // later cycles plan nothing while it waits, and its reviewer must see it
		p.Plan.Decisions, p.Verdict.Run = r.Decisions, r.Decisions
		fmt.Fprintf(paper, "Plan %s is awaiting ballast approve or ballast discard.\n", r.ID)
	}
	if in.Details || in.Wide {
		terminal.PlanDetails(paper, p)
	} else {
		terminal.Plan(paper, p, 1)
	}
	err := paper.End()
	return textDocument{text.String()}, err
}
