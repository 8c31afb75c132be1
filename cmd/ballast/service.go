package main

import (
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/incidentlog"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

// service makes the process that runs the engine.
func (s *session) service(views source.View, mode engine.Mode) (*leader.Service, error) {
	o, choice, err := s.Engine(mode)
	if err != nil {
		return nil, err
	}
	s.Logger.Info("strategies", "manager", choice.Manager, "shedding", choice.Shedder, "placement", choice.Placer)
	if mode == engine.Govern && s.LosesCommits() {
		what := "namespaces with transactions are pinned, but drains, manual moves and Pulsar's shedder still unload them"
		if !s.Protection().Detected {
			what = "automatic moves can unload namespaces with transactions, because ballastProtectTransactions is off"
		}
		s.Logger.Warn(what,
			"code", advise.CommitsCanBeLost.ID, "why", advise.CommitsCanBeLost.Because().Readable())
	}
	own := s.Settings.Ballast
	service := s.Service(views, o)
	service.Metrics = s.metrics
	conditions, logged := conditionLog{}, status.Unknown
	planned := service.Planned
	service.Planned = func(cy *engine.Cycle) {
		if s.logPlan(cy, conditions, &logged); planned != nil {
			planned(cy)
		}
	}
	service.Ended, service.Unwatched = s.hub.Ended, s.hub.Unwatched
	service.Reassigns = s.hub.Reassigns
	service.TakeOvers, service.TakeOver = s.TakeOvers(leader.Locked(s.Admin, service.Lock)), own.BallastTakeOver
	service.Retention, service.Leave = engine.DefaultRetention, leaveTimeout
	service.Retention.Age = own.BallastDecisionRetention
	if reports, ok := views.(*source.Reported); ok {
		service.Leaving = reports.Leave
	}
	return service, nil
}

// showSteps passes every step of the engine to the hub, and then to the hook that the service already has.
func (s *session) showSteps(service *leader.Service) {
	incidents, foreign := s.hub.TrackIncidents(service.Engine.Reported), new(incidentlog.Foreign)
	service.Incidents = func(e *engine.Engine, now time.Time, event engine.Event, out engine.Effects) []engine.Record {
		return append(incidents(e, now, event, out), foreign.Stepped(e, now, event, out)...)
	}
	next := service.Stepped
	service.Stepped = func(e *engine.Engine, now time.Time, event engine.Event, out engine.Effects) {
		s.hub.Stepped(event, out)
		if next != nil {
			next(e, now, event, out)
		}
	}
}

// logPlan logs a cycle before its moves start. An unchanged cycle is logged at debug level, unless the balance differs
// from the one that was logged last.
func (s *session) logPlan(cy *engine.Cycle, conditions conditionLog, logged *status.Balance) {
	now, _ := s.hub.Latest()
	conditions.log(s.Logger, &now)
	if cy.Observed != nil {
		for _, m := range cy.Observed.Moves {
			s.Logger.Info("the cluster moved", "bundle", m.Move.Bundle, "from", m.Move.Source, "to", m.Move.Destination,
				"verdict", m.Verdict, "why", m.Why.Readable())
		}
		s.Logger.Info("agreement", "percent", cy.Agreement.Percent, "moves", cy.Agreement.Moves, "same",
			cy.Agreement.Same+cy.Agreement.SameButWaiting, "missed", cy.Agreement.Missed)
	}
	info, warn := s.Logger.Info, s.Logger.Warn
	if cy.Unchanged && now.Balance == *logged {
		info, warn = s.Logger.Debug, s.Logger.Debug
	}
	*logged = now.Balance
	for _, why := range cy.Blind {
		warn("load data is unreliable", "cycle", cy.N, "code", why.Code, "why", why.Readable())
	}
	if cy.Snapshot == nil {
		return
	}
	if len(cy.Frozen) > 0 {
		warn("cannot plan", "cycle", cy.N, "code", cy.Frozen[0].Code, "why", cy.Frozen[0].Readable())
		return
	}
	known, share := cy.Snapshot.Explained()
	info("cycle", "cycle", cy.N, "mode", cy.Mode, "decisions", len(cy.Plan.Decisions), "run", len(cy.Verdict.Run),
		"balance", now.Balance, "overloaded", len(now.Overloaded), "delayed", len(now.Delayed),
		"outcome", cy.Plan.Outcome.Readable(), "bundles known", known, "traffic explained", fmt.Sprintf("%.0f%%", 100*share))
	for _, l := range cy.Plan.Advice {
		warn("advice", "about", terminal.Subject(l), "code", l.Why.Code, "why", l.Why.Readable())
	}
	for _, d := range cy.Plan.Decisions {
		info("planned", append([]any{"cycle", cy.N, "action", d.Action, "bundle", d.Bundle, "from", d.Source,
			"to", d.Destination, "why", d.Why.Readable()}, leader.TopicField(d)...)...)
	}
	for _, l := range engine.Warnings(cy.Verdict.Run, nil) {
		warn("client impact", "cycle", cy.N, "bundle", l.Bundle, "code", l.Why.Code, "why", l.Why.Readable())
	}
	for _, r := range cy.Verdict.Refused {
		info("blocked", "cycle", cy.N, "bundle", r.Decision.Bundle, "code", r.Why.Code, "why", r.Why.Readable())
	}
}
