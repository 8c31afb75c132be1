package main

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// holds waits until a condition in JavaScript is true.
func (s *seat) holds(condition string) {
	s.Helper()
	get(s, "wait for "+condition, chromedp.Poll[bool]("!!("+condition+")", chromedp.WithPollingTimeout(patience)))
}

// order sends a request as another user would, so that the page's focus stays where it is.
func (s *seat) order(path, body string) {
	s.Helper()
	get(s, "post "+path, chromedp.Evaluate[bool](fmt.Sprintf(`!!fetch("api/v1/" + %q, {method: "POST",
		headers: {"Content-Type": "application/json"}, body: %q})`, path, body)))
}

// Pages follow the cluster while somebody uses them with the keyboard.
func TestLivePagesKeepTheUsersPlace(t *testing.T) {
	t.Parallel()
	s := sit(t)
	s.open("")
	s.reads("Balanced: ")
	s.reads("bundles moved with")
	s.holds(`(window.held = document.querySelector(".bars li a")).focus() ||
		getSelection().selectAllChildren(document.querySelector(".card small")) || true`)
	s.order("commands", `{"what": "pause", "reason": "lunch"}`)
	s.reads("Paused: lunch")
	s.holds(`document.activeElement === held && String(getSelection()) === "Imbalance now"`)

	s.open("#/decisions")
	s.click(`//summary[contains(., "bundles moved with")]`)
	s.reads("brokers compared")
	s.holds(`(window.held = document.querySelector(".detail .wide a")).focus() || true`)
	s.order("commands", `{"what": "drain", "broker": "pulsar-broker-4:8080", "reason": "a new disk"}`)
	s.reads("a new disk")
	s.holds(`document.activeElement === held && held.checkVisibility()`)

	s.open("#/now")
	s.button("End the drain of pulsar-broker-4")
	s.reads("can receive bundles again")

	s.open("#/bundles?sort=name&broker=pulsar-broker-1")
	bundle := s.text(`.rows td:first-child a`)
	s.open("#/bundles?search=" + bundle)
	s.reads("1 bundle")
	s.holds(`(window.held = document.querySelector(".rows td:first-child a"))?.focus() || held`)
	s.order("commands", fmt.Sprintf(`{"what": "move", "bundle": %q, "broker": "pulsar-broker-1:8080",
		"to": "pulsar-broker-4:8080", "reason": "a test"}`, bundle))
	s.holds(`held.closest("tr").cells[1].textContent === "pulsar-broker-4" && document.activeElement === held`)

	s.open("#/map")
	s.reads("6 brokers; hover")
	s.do("zoom in", chromedp.Focus("canvas.map"), chromedp.KeyEvent(kb.ArrowRight), chromedp.KeyEvent("+"))
	s.reads("Reset zoom")
	s.holds(`document.activeElement.matches("canvas.map")`)

	s.open("#/plan?traffic=1.3")
	s.reads("It fits: ")
	s.holds(`window.before = document.querySelector(".what strong").textContent`)
	s.order("stage/Double the traffic of shop%2Forders", `{}`)
	s.holds(`document.querySelector(".what strong").textContent !== before`)
}
