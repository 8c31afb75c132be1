package main

import (
	"slices"
	"testing"

	"github.com/chromedp/chromedp"
)

// A slow command must not block or hide another one, and a double click sends a command once.
func TestOverlappingDashboardCommands(t *testing.T) {
	t.Parallel()
	s := browse(t)
	s.address, _ = statesOfNow(t)
	s.open("")
	s.reads("x its fair share")
	eval := func(script string) { get(s, script, chromedp.Evaluate[bool](script+"; true")) }
	eval(`const real = fetch
		window.held = []
		window.fetch = (url, request) => request.method !== 'POST' ? real(url, request) :
			new Promise(respond => held.push({what: JSON.parse(request.body).what, respond}))
		import('./send.js').then(({send}) => {
			window.send = send
			for (const what of ['move', 'move', 'pause']) send('commands', {what})
		})`)
	s.reads("waiting for")
	sent := func(want ...string) {
		t.Helper()
		if got := get(s, "list requests", chromedp.Evaluate[[]string](`held.map(r => r.what)`)); !slices.Equal(got, want) {
			t.Fatalf("sent %v, want %v", got, want)
		}
	}
	sent("move", "pause")

	eval(`held[1].respond(new Response('{"detail": "Refused."}', {status: 409}))`)
	s.reads("Refused.\nSent; waiting for a response.")
	eval(`held[0].respond(new Response('{"text": "Moved."}'))`)
	s.reads("Refused.\nMoved.")
	s.text("#answer.warn")

	eval(`send('commands', {what: 'move'})`)
	sent("move", "pause", "move")
	if got := s.text("#answer:not(.warn)"); got != "Sent; waiting for a response." {
		t.Errorf("the status line shows %q for a new command", got)
	}
}
