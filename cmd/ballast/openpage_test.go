package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
)

// proxy stands between the pages and their process. It may answer in its place.
type proxy struct {
	http.Handler
	refuses atomic.Int32 // status; 0 = the process answers
	newer   atomic.Bool  // the process is of another version than the open page
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch code := int(p.refuses.Load()); {
	case code != 0:
		http.Error(w, "the proxy says no", code)
	case p.newer.Load() && strings.HasSuffix(r.URL.Path, "/events"):
		p.newer.Store(false) // the page that loads itself is the newer one
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, "event: now\ndata: {\"build\": \"newer\", \"brokers\": []}\n\n") // who reads may have gone
	default:
		p.Handler.ServeHTTP(w, r)
	}
}

// keepCycling ends a cycle now, and then every 10s, because a page reports a minute without one.
func keepCycling(t *testing.T, hub *dashboard.Hub) {
	end := func(n int64) {
		hub.Ended(&engine.Cycle{N: n, At: time.Now().UnixMilli(), Mode: engine.Advise, Snapshot: crowd(3, 4)})
	}
	end(1)
	var cycles sync.WaitGroup
	t.Cleanup(cycles.Wait)
	cycles.Go(func() {
		for n := int64(2); (cluster.SystemClock{}).Sleep(t.Context(), 10*time.Second) == nil; n++ {
			end(n)
		}
	})
}

// An open page says when it is not live and why, and becomes live again by itself, whatever happens behind it. The
// clock of its machine may be off.
func TestAnOpenPage(t *testing.T) {
	t.Parallel()
	s := browse(t)
	hub := dashboard.NewHub(dashboard.About{Mode: engine.Advise})
	p := &proxy{Handler: dashboard.Handler(hub, dashboard.Options{Engine: still{}})}
	server := httptest.NewServer(p)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	s.address = server.URL
	keepCycling(t, hub)
	s.do("set the clock wrong", func(ctx context.Context, t *chromedp.Target) (v chromedp.Void, err error) {
		_, err = cdp.Call(ctx, t, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{
			Source: `{ const now = Date.now; Date.now = () => now() + 7200000 }`})
		return v, err
	})
	is := func(at, want string) {
		t.Helper()
		get(s, at+" says "+want, chromedp.Poll[bool](`document.querySelector("`+at+`")?.textContent.startsWith("`+want+`")`,
			chromedp.WithPollingInterval(50*time.Millisecond), chromedp.WithPollingTimeout(patience)))
	}
	s.open("#/now")
	s.reads("x its fair share")
	if live := s.text("#live"); live != "live" {
		t.Errorf("with a clock that is off it is %q", live)
	}
	is(".gate.open", "✓")

	p.refuses.Store(http.StatusBadGateway)
	server.CloseClientConnections()
	s.reads("old, reconnecting")
	is(".gate.shut", "?Cannot tell whether a restart is safe")
	p.refuses.Store(0)
	is("#live", "live")
	is(".gate.open", "✓")

	for range 8 { // more than a browser has connections to a server
		s.do("leave", chromedp.Navigate("about:blank"))
		s.open("#/brokers")
		s.reads("3 brokers")
	}

	get(s, "mark the page", chromedp.Evaluate[bool](`window.old = true`))
	p.newer.Store(true)
	server.CloseClientConnections()
	loaded := false
	for end := time.Now().Add(patience); !loaded && time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		var err error // while the page goes
		loaded, err = chromedp.Run(s.ctx, chromedp.Evaluate[bool](
			`!window.old && document.querySelector("#live")?.textContent === "live"`))
		loaded = loaded && err == nil
	}
	if !loaded {
		t.Error("the page of an older version does not load itself anew")
	}

	p.refuses.Store(http.StatusForbidden) // somebody took the right away
	server.CloseClientConnections()
	s.reads("not live: reload the page")
	s.reads("the proxy says no")
}

// Whoever points at the map reads who it was, when, and how loaded; a click holds that, and a drag zooms in.
func TestTheMapUnderThePointer(t *testing.T) {
	t.Parallel()
	s := browse(t)
	hub := dashboard.NewHub(dashboard.About{Mode: engine.Advise})
	server := httptest.NewServer(dashboard.Handler(hub, dashboard.Options{Engine: still{}, Connect: " -s http://b:8080"}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	s.address = server.URL
	snap := crowd(3, 4)
	snap.Policies = policy.New(nil, nil, []policy.Domain{{Name: "east", Brokers: []string{snap.Brokers[1].ID}},
		{Name: "west", Brokers: []string{snap.Brokers[0].ID, snap.Brokers[2].ID}}}, nil)
	for n := range 5 {
		at := time.Now().Add(time.Duration(n-5) * time.Minute)
		hub.Ended(&engine.Cycle{N: int64(n + 1), At: at.UnixMilli(), Mode: engine.Advise, Snapshot: snap})
	}
	s.open("#/map")
	s.reads("3 brokers; hover over one")
	box := get(s, "find the map", chromedp.Evaluate[[]float64](
		`(b => [b.left, b.top, b.width, b.height])(document.querySelector("canvas.map").getBoundingClientRect())`))
	x, row := func(part float64) float64 { return box[0] + part*box[2] }, func(n float64) float64 {
		return box[1] + (n+0.5)*box[3]/3
	}
	s.do("point at the second row", chromedp.MouseEvent("mouseMoved", x(0.5), row(1)))
	s.reads("pulsar-broker-1.pulsar-broker.pulsar.svc.cluster.local:8080 at ")
	s.reads(": 40%")
	s.reads("Busiest bundles")
	s.reads("tenant/ns-1/0x")
	s.do("hold it and go away", chromedp.MouseClickXY(x(0.5), row(1)), chromedp.MouseEvent("mouseMoved", x(0.6), row(2)))
	if held := s.text("#spot strong"); !strings.HasPrefix(held, "pulsar-broker-1.") {
		t.Errorf("a click holds %s", held)
	}
	s.do("let go", chromedp.MouseClickXY(x(0.5), row(2)))
	s.reads("pulsar-broker-2.pulsar-broker.pulsar.svc.cluster.local:8080 at ")
	s.do("drag", chromedp.MouseEvent("mousePressed", x(0.2), row(1), chromedp.ButtonLeft),
		chromedp.MouseEvent("mouseMoved", x(0.6), row(1), chromedp.ButtonLeft),
		chromedp.MouseEvent("mouseReleased", x(0.7), row(1), chromedp.ButtonLeft))
	s.reads("Reset zoom")

	s.open("#/map")
	s.reads("3 brokers; hover over one")
	s.do("open the second row by keyboard", chromedp.Focus("canvas.map"), chromedp.KeyEvent(kb.ArrowDown),
		chromedp.KeyEvent(kb.Enter))
	s.reads("Bundles of pulsar-broker-1 over time")
	s.reads("4 bundles: those it owns now")
	s.do("go to the newest minute", chromedp.Focus("canvas.map"), chromedp.KeyEvent(kb.ArrowDown))
	s.reads("/0x")
	s.reads(" kB/s")
	s.click(`//summary[.="As a table"]`)
	s.reads("Peak")
	s.picture("bundles-over-time")
	s.do("open a bundle", chromedp.Focus("canvas.map"), chromedp.KeyEvent(kb.Enter))
	s.reads("History")

	s.open("#/map?sort=domain")
	s.reads("in west")
	if first := s.text(".names div"); first != "pulsar-broker-1 in east" {
		t.Errorf("by failure domain the first row is %q", first)
	}
	s.open("#/brokers/" + snap.Brokers[1].ID)
	s.reads("Its failure domain is east.")
	s.open("#/brokers")
	s.click(`//summary[contains(., "Rolling restart")]`)
	s.reads("ballast rollout restart -s http://b:8080 --restart-with")
	s.do("copy it", chromedp.Click(`details button[aria-label^="Copy ballast rollout restart -s"]`))
	s.reads("Copied.")
	s.picture("restart")
}

// unprompted keeps a browser from asking for a password, which nobody would answer.
type unprompted struct{ http.ResponseWriter }

func (w unprompted) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w unprompted) WriteHeader(status int) {
	w.Header().Del("WWW-Authenticate")
	w.ResponseWriter.WriteHeader(status)
}

// serveHub shows a hub's pages in a browser, as a user with a token unless that is empty.
func serveHub(t *testing.T, hub *dashboard.Hub, access dashboard.Access, token string) *seat {
	s, pages := browse(t), dashboard.Handler(hub, dashboard.Options{Engine: still{}, Access: access})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token != "" {
			r.SetBasicAuth("", token)
		}
		pages.ServeHTTP(unprompted{w}, r)
	}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	s.address = server.URL
	return s
}

func TestARevokedTokensPageIsNoLongerLive(t *testing.T) {
	t.Parallel()
	file, kept := filepath.Join(t.TempDir(), "tokens"), "alice:alices-long-secret\n"
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(kept + "carol:carols-long-secret\n")
	hub := dashboard.NewHub(dashboard.About{Mode: engine.Advise})
	hub.Ended(&engine.Cycle{N: 1, At: time.Now().UnixMilli(), Mode: engine.Advise, Snapshot: crowd(3, 4)})
	s := serveHub(t, hub, dashboard.Access{TokenFile: file}, "carols-long-secret")
	s.open("#/now")
	s.reads("x its fair share")
	write(kept)
	s.reads("not live: reload the page")
	s.holds(`(window.fetch = () => { window.asked = true })`) // each refusal would prompt for a password
	s.strokes("5")
	s.holds(`document.querySelector("main").innerText.includes("Authentication required") && !window.asked`)
}

// A broker's page and the Move dialog offer what the brokers' states allow, to a user without a mouse.
func TestButtonsFollowTheBrokers(t *testing.T) {
	t.Parallel()
	hub, n := dashboard.NewHub(dashboard.About{Mode: engine.Advise}), int64(0)
	observe := func(snap *balance.Snapshot) {
		n, snap.Now = n+1, time.Now().UnixMilli()
		hub.Ended(&engine.Cycle{N: n, At: snap.Now, Mode: engine.Advise, Snapshot: snap})
	}
	s, all := serveHub(t, hub, dashboard.Access{}, ""), crowd(3, 4)
	const hasDrain = `[...document.querySelectorAll("main button")].some(b => b.textContent === "Drain")`
	observe(all)
	s.open("#/brokers/" + all.Brokers[2].ID)
	s.holds(hasDrain)
	observe(crowd(2, 4))
	s.reads("has been missing since")
	s.holds("!" + hasDrain)

	back := crowd(3, 4)
	back.Brokers[2].Health.Probation = balance.Probation{Bundle: all.Bundles[8].Name, Failing: true,
		Until: time.Now().Add(time.Hour).UnixMilli()}
	back.Brokers[2].Load.CPU.Usage = 131
	observe(back)
	s.holds(hasDrain)
	s.reads(`its restart or "Try again now"`)
	s.holds(`[...document.querySelectorAll("main button")].some(b => b.textContent === "Try again now")`)
	s.reads("Peak: 127% or more")

	observe(crowd(3, 4))
	s.open("#/bundles/" + url.PathEscape(all.Bundles[0].Name))
	s.press("Move")
	s.holds(`document.querySelector("#ask[open] #to:invalid")?.textContent.includes("no recent probe")`)
	s.strokes(kb.Escape)
	probed := crowd(3, 4)
	probed.Brokers[2].Delay.Probe = 3 // it has the most traffic
	observe(probed)
	s.press("Move")
	s.holds(fmt.Sprintf(`document.querySelector("#ask[open] #to")?.value === %q`, all.Brokers[2].ID))
}

func TestPagesRewordEveryCommandThatHasAButton(t *testing.T) {
	t.Parallel()
	s := serveHub(t, dashboard.NewHub(dashboard.About{Mode: engine.Advise}), dashboard.Access{}, "")
	s.open("")
	for text, want := range map[string]string{
		"its remedy has to wait for ballast approve or discard": "its remedy has to wait for a review of the plan",
		"to relieve it, run ballast approve 1-2.":               "to relieve it, approve the plan.",
		"moves are paused (lunch): run ballast resume first":    "moves are paused (lunch)",
		"since 10:00 by alice; ballast undrain ends it. Reason": "since 10:00 by alice. Reason",
		"fix those clients, then run ballast resume; or wait":   "fix those clients; or wait",
		"ballast rollout restart -s http://b:8080":              "ballast rollout restart -s http://b:8080",
	} {
		got := get(s, "show "+text, chromedp.Evaluate[string](
			fmt.Sprintf(`import("./lib.js").then(lib => lib.el("p", {}, %q).textContent)`, text), chromedp.EvalAwaitPromise))
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
