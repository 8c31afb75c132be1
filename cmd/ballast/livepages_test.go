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

// press goes to a control with the Tab key, and presses Enter.
func (s *seat) press(text string) {
	s.Helper()
	s.reads(text)
	for range 200 {
		s.do("press Tab", chromedp.KeyEvent(kb.Tab))
		if get(s, "read the focus", chromedp.Evaluate[bool](fmt.Sprintf(`document.activeElement.matches("a, button, summary")
			&& document.activeElement.textContent.includes(%q)`, text))) {
			s.do("press Enter", chromedp.KeyEvent(kb.Enter))
			return
		}
	}
	s.Fatalf("the Tab key does not reach %q", text)
}

// strokes types into whatever has the focus.
func (s *seat) strokes(text string) {
	s.Helper()
	s.do("type "+text, chromedp.KeyEvent(text))
}

// An operator without a mouse follows changes through the pages, which agree on them.
func TestTheLogTellsWhatWasDoneByKeyboard(t *testing.T) {
	t.Parallel()
	s := sit(t, "--set", "ballastReview=true")
	s.open("")
	s.press("Approve the plan")
	s.reads("bundles moved with")
	s.strokes("3")
	s.holds(`/bundles moved with[^]*was approved/.test(document.body.innerText)`) // the newest is first
	s.holds(`URL.createObjectURL = file => (file.text().then(t => { window.saved = t }), "#/decisions")`)
	s.press("Save as HTML")
	s.holds(`window.saved?.includes("brokers compared")`) // no entry is open
	s.press("bundles moved with")
	s.reads("brokers compared")
	s.do("use a phone", chromedp.EmulateViewport(390, 800))
	s.holds(`[...document.querySelectorAll(".detail .wide tbody tr:first-child td")]
		.map(td => getComputedStyle(td, "::before").content).join().match(/From.*To.*Topics/)`)
	s.do("use a laptop", chromedp.EmulateViewport(1280, 1000))
	s.holds(`[...document.body.innerText.matchAll(/(pulsar-broker-\d)\S* had (\S+) its/g)].every(([, broker, had]) =>
		[...document.querySelectorAll(".compared tr")].some(row =>
			row.cells[0].innerText === broker && parseFloat(row.cells[1].innerText) === parseFloat(had)))`)
	s.holds(`!/Hindsight|epoch|canary/.test(document.body.innerText)`)

	s.strokes("/" + kb.Backspace + "pulsar-broker-4" + kb.Enter) // chromedp types even a prevented key
	s.press("Drain")
	s.reads("would go to")
	s.strokes("a new disk" + kb.Enter)
	s.reads("drain has finished")
	s.holds(`!/Cycle \d/.test(document.body.innerText)`)
	s.press("Related decisions")
	s.reads("(a new disk)")
	s.reads("has finished")
	s.open("#/decisions?code=New+Disk")
	s.reads("(a new disk)")
	s.holds(`!document.body.innerText.includes("became leader")`)

	s.open("#/topics?broker=pulsar-broker-1&namespace=shop/orders")
	s.press("shop/orders/")
	s.reads("Producers")
	bundle := s.text(`.topics a[href^="#/bundles/"]`)
	s.order("commands", fmt.Sprintf(`{"what": "move", "bundle": %q, "to": "pulsar-broker-3:8080", "reason": "a test"}`,
		bundle))
	s.holds(fmt.Sprintf(`[...document.querySelectorAll(".topics tr")].some(row =>
		row.innerText.includes(%q) && row.cells[0].innerText === "pulsar-broker-3")`, bundle))
	s.holds(`!/those of 0 of/.test(document.body.innerText)`)
	s.strokes("3")
	s.reads("to move " + bundle + " from pulsar-broker-1")

	s.strokes("1p")
	s.reads("Pause balancing?")
	s.strokes("lunch" + kb.Enter)
	s.press("Make a topic stuck")
	s.press("is stuck on pulsar-broker-1")
	s.reads("Statistics of ")
	s.holds(`document.querySelector('article a[href^="#/topics/"]')`)
	s.strokes("1")
	s.press("Make a bundle hot")
	s.reads("cannot start: balancing is paused")
	s.holds(`!document.querySelector("main").innerText.includes("run ballast resume")`)
	s.holds(`/is stuck on[^]*Overloaded: [^]*Inspect: |^The clients of [^]*Inspect: /.test(
		document.querySelector("main").innerText)`) // a culprit follows the condition that it explains
}

// Whichever page tells of a pause or a drain offers the button that ends it, and its figures agree.
func TestPagesOfferButtonsInsteadOfCommands(t *testing.T) {
	t.Parallel()
	s := sit(t)
	const namesNoCommand = `!/ballast (resume|undrain)/.test(document.body.innerText)`
	s.open("")
	s.reads("Balanced: ")
	s.order("commands", `{"what": "pause", "reason": "lunch"}`)
	s.reads("Paused: lunch")
	s.button("Make a bundle hot")
	s.reads("Nothing moves while balancing is paused")
	s.holds(`fetch("api/v1/now").then(r => r.json()).then(n => { window.hot = n.overloaded?.[0].broker }) && window.hot`)
	hot := get(s, "find the hot broker", chromedp.Evaluate[string](`window.hot`))

	s.open("#/bundles?sort=throughput")
	s.holds(`document.querySelector(".rows td:nth-child(2) a")?.textContent + ":8080" === hot`)

	s.open("#/incidents")
	s.click(`//main//a[starts-with(@href, "#/incidents/")]`)
	s.reads("Nothing moves while balancing is paused")
	s.holds(namesNoCommand)

	s.open("#/plan")
	s.reads("Nothing moves while balancing is paused")
	s.reads("Resume balancing")
	s.holds(namesNoCommand)

	s.open("#/brokers/" + hot)
	s.reads("Nothing moves while balancing is paused")
	s.holds(namesNoCommand)
	s.press("Resume balancing")
	s.reads("Resumed; it was paused")

	s.open("#/bundles?search=pulsar/system")
	s.reads("pulsar/system/0x")
	s.open("#/brokers/" + s.text(`.rows td:nth-child(2) a`) + ":8080")
	s.holds(`(m => m && +m[1] + +m[2] === +m[3])(
		/(\d+) bundles? and (\d+) system bundle[^]*Busiest bundles all (\d+)/.exec(document.body.innerText))`)
	s.press("Drain")
	s.reads("would go to")
	s.strokes("a new disk" + kb.Enter)
	s.reads("receives no bundles until the drain is ended")
	s.reads("End the drain")
	s.holds(namesNoCommand)
	s.press("Related decisions")
	s.reads("(a new disk)")
	s.holds(namesNoCommand)
}

// It needs a cluster of its own, because no canary is sent during a drain.
func TestAnUnreachableBrokersPageOffersARetry(t *testing.T) {
	t.Parallel()
	s := sit(t)
	s.open("")
	s.reads("Balanced: ")
	s.button("Add an unreachable broker")
	s.reads("Check its listeners")
	s.open("#/brokers/pulsar-broker-6:8080")
	s.reads("Clients cannot reach pulsar-broker-6")
	s.reads("Try again now")
	s.holds(`!document.querySelector("main p").innerText.includes("ballast resume")`)
	s.holds(`/Peak: /.test(document.body.innerText) && !/ at 1 Jan 00:00:00/.test(document.body.innerText)`)
}

// Search finds a client that no incident names, and does not claim that a mistyped topic exists.
func TestSearchFindsClients(t *testing.T) {
	t.Parallel()
	s := sit(t)
	s.open("#/topics?namespace=iot/sensors")
	s.click(`//a[contains(., "iot/sensors/topic-")]`)
	address, topic := s.text(`.topics .address`), s.text(`h1`)
	s.open("#/search?q=" + address)
	s.reads("topic with a matching client")
	s.holds(fmt.Sprintf(`[...document.querySelectorAll("main li a")].some(a => %q.endsWith(a.innerText))`, topic))

	for _, client := range []string{"Sensors-Writer-0", "sensors-reader"} {
		s.open("#/search?q=" + client)
		s.reads("Search results: " + client)
		s.click(`//main//a[starts-with(., "All ")]`)
		s.reads("iot/sensors/topic-")
		s.holds(`document.querySelector("input[name=client]").value && !document.body.innerText.includes("shop/")`)
	}

	s.open("#/search?q=nobody-writer")
	s.reads("No broker, bundle, topic, client or incident matches.")
	s.open("#/search?q=shop/orders/topik-1")
	s.reads("No loaded topic matches.")
	s.reads("a topic of this name belongs here")
}
