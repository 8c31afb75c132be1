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

	"github.com/ballast-lb/ballast/internal/control/engine"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/topics/event"
)

// still is an engine that projects nothing.
type still struct{ dashboard.Engine }

func (still) Project(*balance.Snapshot, whatif.Scenario, map[string]string) (p whatif.Projection, err error) {
	return p, nil
}

func (still) Gate(context.Context, func() *engine.Cycle, int) (*drain.Opening, error) {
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
		}
	}
	return snap.Index()
}

// The pages of a large cluster work. How quick they are is in the log of this test: what is wanted of a machine that
// does nothing else is a page within 1.5 s, and a frame within 16 ms.
func TestLargeClusterInABrowser(t *testing.T) {
	s := browse(t)
	snap := crowd(1000, 100)
	hub := dashboard.NewHub(dashboard.About{Mode: engine.Advise})
	server := httptest.NewServer(dashboard.Handler(hub, dashboard.Options{Engine: still{}}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	s.address = server.URL
	begin := time.Now()
	for n := range int64(5) {
		hub.Ended(
			&engine.Cycle{
				N:        n + 1,
				At:       time.Now().Add(time.Duration(n-5) * time.Minute).UnixMilli(),
				Mode:     engine.Advise,
				Snapshot: snap,
			},
		)
	}
	t.Logf("a cycle takes %v", time.Since(begin)/5)
	for _, page := range []struct{ hash, want string }{{"#/now", "times the mean"}, {"#/brokers", "1,000 brokers"},
		{"#/bundles", "100,000 bundles"}, {"#/map", "1,000 brokers"}} {
		begin = time.Now()
		s.open(page.hash)
		s.reads(page.want)
		t.Logf("%s is readable after %v", page.hash, time.Since(begin))
		s.picture("large-" + page.hash[2:])
	}
	// Each step moves the pointer over the map, or scrolls through the bundles, and waits for the next frame.
	frame := `(async () => { let most = []; for (let i = 0; i < 60; i++) { const begin = performance.now(); %s; document.body.offsetHeight; most.push(performance.now() - begin);
		await new Promise(requestAnimationFrame) } return most.sort((a, b) => a - b)[30] })()`
	hover := get(
		s,
		"hover",
		chromedp.Evaluate[float64](
			fmt.Sprintf(
				frame,
				`document.querySelector("canvas.map").dispatchEvent(new PointerEvent("pointermove", {clientX: 300 + i * 9, clientY: 300 + i * 5}))`,
			),
			chromedp.EvalAwaitPromise,
		),
	)
	t.Logf("a frame takes %.1f ms while hovering (half of them take less)", hover)
	for _, page := range []struct {
		hash, want, last string
		rows             int
	}{{"#/brokers", "1,000 brokers", "pulsar-broker-999", 1000}, {"#/bundles", "100,000 bundles", "tenant/ns-", 100_000}} {
		s.open(page.hash)
		s.reads(page.want)
		for _, step := range []int{100, 700} { // a notch of the wheel, and a page
			scroll := get(s, "scroll", chromedp.Evaluate[float64](fmt.Sprintf(frame, fmt.Sprintf(
				`document.querySelector(".rows").scrollTop += %d; document.querySelector(".rows").dispatchEvent(new Event("scroll"))`,
				step)), chromedp.EvalAwaitPromise))
			t.Logf("%s: a frame takes %.1f ms while scrolling by %d pixels (half of them take less)", page.hash, scroll, step)
		}
		s.keys(page.rows, page.last)
	}
}

// keys goes through a long table by keyboard. Few of its rows exist, and a screen reader is told how many there are.
func (s *seat) keys(rows int, last string) {
	s.Helper()
	s.do("go to the first row", chromedp.Focus(`.rows`), chromedp.KeyEvent(kb.Home))
	row := func(at int, name string) {
		s.Helper()
		get(s, fmt.Sprintf("wait for row %d with %q", at, name), chromedp.Poll[bool](fmt.Sprintf(
			`document.querySelector('.rows [aria-rowindex="%d"] a')?.textContent.includes(%q)`, at+1, name),
			chromedp.WithPollingInterval(50*time.Millisecond), chromedp.WithPollingTimeout(patience)))
	}
	row(1, "")
	// A link at the end of what is there scrolls the table, which makes other rows: it keeps the focus.
	held := get(s, "focus a link", chromedp.Evaluate[bool](`(async () => {
		const last = () => [...document.querySelectorAll('.rows tbody [aria-rowindex]')].at(-1)
		const row = last(), link = row.querySelector('a')
		link.focus()
		for (let i = 0; i < 3; i++) await new Promise(requestAnimationFrame)
		return last() !== row && document.activeElement.textContent === link.textContent
	})()`, chromedp.EvalAwaitPromise))
	if !held {
		s.Error("the focus is lost when rows are made anew")
	}
	s.do("go to the last row", chromedp.Focus(`.rows`), chromedp.KeyEvent(kb.End))
	row(rows, last)
	if there := get(s, "count rows", chromedp.Evaluate[[]int](
		`[document.querySelectorAll(".rows tr").length, +document.querySelector(".rows table").ariaRowCount]`)); there[0] > 100 ||
		there[1] != rows+1 {
		s.Errorf("%d rows exist, and %d are told of %d and a head", there[0], there[1], rows)
	}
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
	s.address = server.URL + "/below/a/path"
	s.do("make it narrow", chromedp.EmulateViewport(390, 800))
	for i, page := range []string{"now", "map", "decisions?open=1", "plan", "brokers",
		"brokers/" + url.PathEscape(hostile[0]), "brokers/" + url.PathEscape(hostile[1]),
		"bundles", "bundles/" + url.PathEscape(snap.Bundles[2].Name), "search?q=" + url.QueryEscape(hostile[3])} {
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
