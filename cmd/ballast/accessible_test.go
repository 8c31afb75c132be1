package main

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
)

// TestAccessibility runs axe on every page, and on Now in each of its states, in light and in dark.
func TestAccessibility(t *testing.T) {
	t.Parallel()
	s := sit(t)
	script := axe(t)
	address, states := statesOfNow(t)
	s.open("")
	s.reads("bundles moved with")
	for _, scheme := range []string{"light", "dark"} {
		for _, page := range []string{"now", "map", "map/pulsar-broker-0%3A8080", "decisions?open=1", "plan?traffic=1.5",
			"brokers", "brokers/pulsar-broker-0%3A8080", "bundles", "search?q=orders"} {
			t.Run(scheme+" "+page, func(t *testing.T) {
				s := &seat{t, s.ctx, s.address}
				s.do("open "+page, inScheme(scheme))
				s.open("#/" + page)
				s.do("wait", chromedp.WaitVisible(`main h1`), chromedp.Sleep(400*time.Millisecond)) // figures come after the frame
				name := scheme + "-" + regexp.MustCompile(`\W.*`).ReplaceAllString(page, "")
				if strings.Contains(page, "/") {
					name += "-one"
				}
				s.picture(name)
				s.accessible(script)
			})
		}
		for _, x := range states {
			t.Run(scheme+" now "+x.name, func(t *testing.T) {
				s := &seat{t, s.ctx, address}
				s.do("open", inScheme(scheme))
				s.open("#/now")
				s.reads("x its fair share")
				defer x.enter(s)()
				s.reads(x.says)
				s.picture(scheme + "-now-" + strings.ReplaceAll(x.name, " ", "-"))
				s.accessible(script)
			})
		}
	}
}

// accessible tells what axe finds on the page.
func (s *seat) accessible(script string) {
	s.Helper()
	for _, x := range get(s, "axe", chromedp.Evaluate[[]string](script+`;axe.run().then(r =>
		r.violations.flatMap(v => v.nodes.map(n => v.id + ": " + n.html.slice(0, 200) + " " + n.failureSummary)))`,
		chromedp.EvalAwaitPromise)) {
		s.Error(x)
	}
}

// stateOfNow is a state that an open page gets into. What enter returns ends it.
type stateOfNow struct {
	name, says string
	enter      func(*seat) func()
}

// statesOfNow serves a cluster whose page can be brought into states that the demonstration passes too quickly.
func statesOfNow(t *testing.T) (address string, states []stateOfNow) {
	hub := dashboard.NewHub(dashboard.About{Cluster: "prod", Mode: engine.Govern, Instance: "here"})
	p := &proxy{Handler: dashboard.Handler(hub, dashboard.Options{Engine: still{}})}
	server := httptest.NewServer(p)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	snap := crowd(100, 4)
	cycle := func(change func(*engine.Cycle)) *engine.Cycle {
		cy := &engine.Cycle{N: 1, At: time.Now().UnixMilli(), Mode: engine.Govern, Snapshot: snap}
		change(cy)
		return cy
	}
	even := func() { hub.Ended(cycle(func(*engine.Cycle) {})) }
	even()
	why := plan.Code{ID: "X", Template: "{broker} is above its fair share"}.Because(plan.S("broker", snap.Brokers[9].ID))
	var moves []plan.Decision
	for i := range 3 {
		moves = append(moves, plan.Decision{Action: plan.Transfer, Bundle: snap.Bundles[36+i].Name,
			Source: snap.Brokers[9].ID, Destination: snap.Brokers[i].ID, Throughput: 1e5, Topics: 3, Why: why})
	}
	shown := func(change func(*engine.Cycle)) func(*seat) func() {
		return func(*seat) func() {
			hub.Planned(cycle(change))
			return even
		}
	}
	return server.URL, []stateOfNow{
		{"moving", "3 bundles in flight", shown(func(cy *engine.Cycle) { cy.Verdict.Run = moves })},
		{"waiting for review", "Approve the plan",
			shown(func(cy *engine.Cycle) { cy.Review = &engine.Review{ID: "1-1", Decisions: moves} })},
		{"paused", "Paused: lunch", shown(func(cy *engine.Cycle) { cy.Pause = &engine.Pause{On: true, Reason: "lunch"} })},
		{"frozen", "Cannot plan", shown(func(cy *engine.Cycle) { cy.Frozen = []plan.Reason{why} })},
		{"blind", "Balance unknown", shown(func(cy *engine.Cycle) { cy.Blind = []plan.Reason{why} })},
		{"splitting", "Split " + moves[0].Bundle, shown(func(cy *engine.Cycle) {
			cy.Verdict.Run = []plan.Decision{{Action: plan.Split, Bundle: moves[0].Bundle, Source: moves[0].Source, Why: why}}
		})},
		{"asking why", "No automatic moves start until you resume", func(s *seat) func() {
			s.button("Pause moves")
			return func() { s.button("Cancel") }
		}},
		{"disconnected", "old, reconnecting", func(*seat) func() {
			p.refuses.Store(http.StatusBadGateway)
			server.CloseClientConnections()
			return func() { p.refuses.Store(0) }
		}},
	}
}
