package main

import (
	"fmt"
	"maps"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
)

// largePages maps each page of the large cluster to text that appears once it has loaded.
var largePages = map[string]string{"now": "x its fair share", "map": "1,000 brokers", "brokers": "1,000 brokers",
	"bundles": "100,000 bundles"}

// browseLargeCluster serves the dashboard of 1,000 brokers and 100,000 bundles to a browser.
func browseLargeCluster(t testing.TB) *seat {
	s, snap := browse(t), crowd(1000, 100)
	hub := dashboard.NewHub(dashboard.About{Mode: engine.Advise})
	server := httptest.NewServer(dashboard.Handler(hub, dashboard.Options{Engine: still{}}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	s.address = server.URL
	for n := range int64(5) {
		at := time.Now().Add(time.Duration(n-5) * time.Minute)
		hub.Ended(&engine.Cycle{N: n + 1, At: at.UnixMilli(), Mode: engine.Advise, Snapshot: snap})
	}
	return s
}

func TestLargeClusterInABrowser(t *testing.T) {
	s := browseLargeCluster(t)
	for _, page := range []string{"map", "brokers", "now", "bundles"} {
		s.open("#/" + page)
		s.reads(largePages[page])
		switch page {
		case "brokers":
			s.keys(1000, "pulsar-broker-999")
		case "bundles":
			s.keys(100_000, "tenant/ns-")
		default:
			label, legend := s.text(".names .name"), s.text(".legend")
			if !strings.HasPrefix(label, "pulsar-broker-") || !strings.Contains(legend, "100%") {
				t.Errorf("%s: the heat map has row label %q and legend %q", page, label, legend)
			}
		}
		s.picture("large-" + page)
	}
}

// BenchmarkDashboardLoad measures the time from navigation to a readable page. The target is 1.5s.
func BenchmarkDashboardLoad(b *testing.B) {
	for _, page := range slices.Sorted(maps.Keys(largePages)) {
		b.Run(page, func(b *testing.B) {
			s := browseLargeCluster(b)
			s.open("icon.svg") // starts the browser
			for i := 0; b.Loop(); i++ {
				s.open(fmt.Sprintf("?%d#/%s", i, page)) // a new query forces a full load
				s.reads(largePages[page])
			}
		})
	}
}

// BenchmarkDashboardFrame measures the median script and layout time of an interaction. The target is 16ms.
func BenchmarkDashboardFrame(b *testing.B) {
	const frames = `(async () => {
		const times = [], target = document.querySelector("canvas.map, .rows")
		target.scrollTop = 0
		for (let i = 0; i < 40; i++) {
			const start = performance.now()
			target.scrollTop += 700
			target.dispatchEvent(new PointerEvent(%q, {clientX: 300 + i * 9, clientY: 300 + i * 5}))
			document.body.offsetHeight
			times.push(performance.now() - start)
			await new Promise(requestAnimationFrame)
		}
		return times.sort((a, b) => a - b)[20]
	})()`
	for _, c := range []struct{ page, event string }{
		{"map", "pointermove"}, {"brokers", "scroll"}, {"bundles", "scroll"},
	} {
		b.Run(c.page, func(b *testing.B) {
			s, sum := browseLargeCluster(b), 0.0
			s.open("#/" + c.page)
			s.reads(largePages[c.page])
			for b.Loop() {
				sum += get(s, c.event, chromedp.Evaluate[float64](fmt.Sprintf(frames, c.event), chromedp.EvalAwaitPromise))
			}
			b.ReportMetric(sum/float64(b.N), "ms/frame")
			b.ReportMetric(0, "ns/op")
		})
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
		s.Error("the focus is lost when rows are redrawn")
	}
	s.do("go to the last row", chromedp.Focus(`.rows`), chromedp.KeyEvent(kb.End))
	row(rows, last)
	if there := get(s, "count rows", chromedp.Evaluate[[]int](
		`[document.querySelectorAll(".rows tr").length, +document.querySelector(".rows table").ariaRowCount]`)); there[0] > 100 ||
		there[1] != rows+1 {
		s.Errorf("%d rows exist, and %d are told of %d and a head", there[0], there[1], rows)
	}
}
