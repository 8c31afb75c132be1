package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/topics/event"
)

// still is an engine that projects nothing.
type still struct{ dashboard.Engine }

func (still) Project(*balance.Snapshot, whatif.Scenario, map[string]string) (p whatif.Projection, err error) {
	return p, nil
}

func (still) Gate(context.Context, func() *engine.Cycle, int,
	map[string]engine.DrainOrder) (*drain.Opening, error) {
	return &drain.Opening{Open: true}, nil
}

// crowd is a cluster of so many brokers, each with so many bundles.
func crowd(brokers, bundles int) *balance.Snapshot {
	snap := &balance.Snapshot{Settings: settings.Defaults()}
	for i := range brokers {
		d := event.NewBrokerLoadData()
		d.CPU, d.MaxResourceUsage, d.WeightedMaxEMA = event.ResourceUsage{Usage: 40, Limit: 100}, 0.4, 0.4
		id := fmt.Sprintf("pulsar-broker-%d.pulsar-broker.pulsar.svc.cluster.local:8080", i)
		snap.Brokers = append(
			snap.Brokers,
			balance.Broker{ID: id, Load: &d, PersistentTopics: true, NonPersistentTopics: true},
		)
		for k := range bundles {
			snap.Bundles = append(
				snap.Bundles,
				balance.Bundle{
					Name:      fmt.Sprintf("tenant/ns-%d/0x%08x_0x%08x", i, k<<24, (k+1)<<24),
					Namespace: fmt.Sprintf("tenant/ns-%d", i),
					Owner:     id,
					Known:     true,
					Stats:     event.NamespaceBundleStats{MsgThroughputIn: 1e5 * float64(1+(i*k)%97), Topics: 3},
				},
			)
			d.MsgThroughputIn += snap.Bundles[len(snap.Bundles)-1].Stats.MsgThroughputIn
		}
	}
	return snap.Index()
}

// Names may be long, written from right to left, or markup: all pages stay
// readable on a phone, and nothing is executed.
func TestHostileNames(t *testing.T) {
	t.Parallel()
	s := browse(t)
	hostile := []string{
		`<img src=x onerror="window.hurt=1">:8080`,
		strings.Repeat("long-", 60) + ":8080",
		"\u202e\u05e9\u05dc\u05d5\u05dd-broker:8080",
		"b'\"&?#/%2F:8080",
	}
	snap := &balance.Snapshot{Settings: settings.Defaults()}
	cy := &engine.Cycle{
		N:        1,
		At:       time.Now().UnixMilli(),
		Mode:     engine.Advise,
		Snapshot: snap,
		Plan:     plan.Plan{Strategy: "<b>S</b>", Outcome: plan.Reason{Code: "X", Text: hostile[0]}},
	}
	for i, id := range hostile {
		d := event.NewBrokerLoadData()
		d.CPU, d.MaxResourceUsage = event.ResourceUsage{Usage: 90, Limit: 100}, 0.9/float64(i+1)
		snap.Brokers = append(snap.Brokers, balance.Broker{ID: id, Load: &d})
		name := fmt.Sprintf("t/%s/0x%08x_0x%08x", id, i<<28, (i+1)<<28)
		snap.Bundles = append(
			snap.Bundles,
			balance.Bundle{
				Name:      name,
				Namespace: "t/" + id,
				Owner:     id,
				Known:     true,
				Stats:     event.NamespaceBundleStats{MsgThroughputIn: 1e8 / float64(i+1), Topics: 1},
			},
		)
		if i > 0 {
			cy.Plan.Decisions = append(
				cy.Plan.Decisions,
				plan.Decision{
					Action:      plan.Transfer,
					Bundle:      name,
					Source:      hostile[0],
					Destination: id,
					Throughput:  1e7,
					Why:         cy.Plan.Outcome,
				},
			)
		}
	}
	snap.Index()
	cy.Verdict.Run = cy.Plan.Decisions
	hub := dashboard.NewHub(dashboard.About{Cluster: hostile[1], Mode: engine.Advise})
	server := httptest.NewServer(http.StripPrefix("/below/a/path",
		dashboard.Handler(hub, dashboard.Options{Engine: still{}})))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	hub.Ended(cy)
	takenBack := engine.Record{Outcome: &engine.Outcome{Decision: plan.Decision{Bundle: snap.Bundles[0].Name},
		Result: engine.Failed, Faulty: hostile[0], Owner: hostile[1], Why: hostile[0], Millis: 1000}}
	records := hub.TrackIncidents(false)(engine.New(engine.Options{}), time.UnixMilli(cy.At), engine.Ended{},
		engine.Effects{Store: []engine.Record{takenBack}})
	s.address = server.URL + "/below/a/path"
	s.do("make it narrow", chromedp.EmulateViewport(390, 800))
	for i, page := range []string{"now", "map", "decisions?open=1", "plan", "brokers",
		"brokers/" + url.PathEscape(hostile[0]), "brokers/" + url.PathEscape(hostile[1]),
		"bundles", "bundles/" + url.PathEscape(snap.Bundles[2].Name), "search?q=" + url.QueryEscape(hostile[3]),
		"incidents", "incidents/" + records[0].Incident.ID} {
		s.open("#/" + page)
		s.do("wait", chromedp.WaitVisible(`main h1`), chromedp.Sleep(300*time.Millisecond))
		s.picture(fmt.Sprintf("narrow-%d", i))
		if get(
			s,
			"look for harm",
			chromedp.Evaluate[bool](`"hurt" in window || document.querySelector("img") !== null`),
		) {
			t.Errorf("%s: a name became markup", page)
		}
		if wide := get(s, "measure", chromedp.Evaluate[int](`document.documentElement.scrollWidth`)); wide > 390 {
			t.Errorf("%s: %d pixels wide on a phone of 390", page, wide)
		}
	}
}
