package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/ballast-lb/ballast/internal/model/history"
)

// demoIncidents has, for each fault of the demo, parts of its incident's title, result and facts.
var demoIncidents = []struct{ name, button, title, result, end, fact string }{
	{"application", "Schedule messages", "An application in", "Ballast moved nothing", "ended after",
		"The broker is not the cause"},
	{"taken-back", "Add an unreachable broker", "Clients could not reach pulsar-broker-6",
		"Ballast took a trial move back", "ended after", "probation"},
	{"lost", "Kill " + demoVictim, "pulsar-broker-2 was lost", "Ballast moved", "served again after", "without a drain"},
	{"hot", "Make a bundle hot", " up to ", "Ballast moved", "ended after", "% utilization"},
	{"delay", "Fill the link of " + demoCongested, "Clients of pulsar-broker-4", "Ballast moved", "ended after",
		"link was full"},
}

func TestEachDemoFaultIsOneIncidentEverywhere(t *testing.T) {
	for _, want := range demoIncidents {
		t.Run(want.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDemoRig(t, 1).start()
				d.press(want.button)
				time.Sleep(90 * time.Second)
				var list struct {
					Incidents []struct {
						ID, Title, Result, Broker string
						PeakUtilization           float64
					}
				}
				d.get("", "incidents", &list)
				log := d.command("log", "--kind", "incident")
				if len(list.Incidents) != 2 || strings.Count(log, "inc-") != 2 {
					t.Fatalf("want the initial overload and one more; the API has %+v, and the log:\n%s", list, log)
				}
				x := list.Incidents[0]
				if !strings.Contains(x.Title, want.title) || !strings.Contains(x.Result, want.result) ||
					!strings.Contains(x.Result, want.end) {
					t.Errorf("got %+v, want %+v", x, want)
				}
				if want.name == "hot" || want.name == "delay" {
					if peak := d.peakOf(x.Broker); peak != min(x.PeakUtilization, 1.27) { // the most that a cell holds
						t.Errorf("the broker's history peaks at %v, and its incident at %v", peak, x.PeakUtilization)
					}
				}
				story, summary := d.command("explain", x.ID), x.Title+" "+strings.TrimSuffix(x.Result, ".")
				if !strings.Contains(log, summary) || !strings.HasPrefix(story, summary) || !strings.Contains(story, want.fact) {
					t.Errorf("want %q and %q in:\n%s%s", summary, want.fact, log, story)
				}
				if text := d.command("explain", "inc-19990101-000000"); !strings.Contains(text, "log --kind incident") {
					t.Errorf("an unknown incident: %s", text)
				}
				if text := d.command("log", "--kind", "pause"); !strings.Contains(text, "no matching record") {
					t.Errorf("a log without such records: %s", text)
				}
			})
		})
	}
}

// peakOf returns the highest utilization in a broker's history.
func (d *demoInstance) peakOf(broker string) float64 {
	var g history.Grid
	d.get("", "loads", &g)
	row := g.Cells[slices.Index(g.Rows, broker)*len(g.From):][:len(g.From)]
	return g.Values[slices.Max(slices.DeleteFunc(row, func(cell byte) bool { return cell == 255 }))]
}

func TestThreeFaultsAndAFailoverAreThreeIncidents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDemoRig(t, 1)
		first, second, begun := r.start(), r.start(), time.Now()
		first.press("Fill the link of " + demoCongested)
		time.Sleep(15 * time.Second)
		first.stop()
		for _, button := range []string{"Repair the network", "Add an unreachable broker"} {
			time.Sleep(20 * time.Second)
			second.press(button)
		}
		time.Sleep(6 * time.Minute) // no broker is nearly full, so the new one gets its canary after the quiet period
		second.press("Kill " + demoVictim)
		time.Sleep(time.Minute)
		var list struct {
			Incidents []struct {
				Kind, Outcome string
				Failovers     int
			}
		}
		second.get("", fmt.Sprint("incidents?from=", begun.UnixMilli()), &list)
		const want = "[{lost relieved 0} {taken-back restored 0} {delay relieved 1}]"
		if got := fmt.Sprint(list.Incidents); got != want {
			t.Errorf("got %s, want %s; the log has:\n%s", got, want, r.command("log", "--kind", "incident,leader"))
		}
	})
}

// Each fault has its own demo, so that all play at once.
func TestDemoIncidentsInABrowser(t *testing.T) {
	t.Parallel()
	browser, script := browse(t), axe(t)
	var seats []*seat
	for range demoIncidents {
		seats = append(seats, &seat{t, browser.ctx, startDemo(t)})
	}
	for i, s := range seats {
		s.open("#/now")
		s.reads("bundles moved with")
		s.reads("Balanced")
		s.reads("ended after") // the first incident; a line needs two observations of the broker before it is killed
		s.button(demoIncidents[i].button)
		s.text("#answer")
	}
	for i, s := range slices.Backward(seats) { // the quickest first
		want := demoIncidents[i]
		s.open("#/incidents")
		s.text(".incidents li + li") // the first is the overload that the demo begins with
		s.fitsBothWidths("incidents-" + want.name)
		s.click(fmt.Sprintf(`//li[following-sibling::li]//a[contains(., %q)]`, want.title))
		for _, text := range []string{want.fact, want.end, want.result, "Export as HTML"} {
			s.reads(text)
		}
		drawn := get(s, "count what is drawn", chromedp.Evaluate[[]int](
			`['path.own[d*=L]', 'g.move'].map(x => document.querySelectorAll(x).length)`))
		if still := strings.Contains(s.text(".result"), "moved nothing"); drawn[0] != 2 || (drawn[1] == 0) != still {
			t.Errorf("%s: %d plots have a line, with %d marks for moves", want.name, drawn[0], drawn[1])
		}
		s.fitsBothWidths("incident-" + want.name)
		s.accessible(script)
	}
}

// fitsBothWidths requires that the page needs no sideways scrolling on a phone or a laptop.
func (s *seat) fitsBothWidths(picture string) {
	s.Helper()
	for _, width := range []int64{390, 1280} {
		s.do("resize", chromedp.EmulateViewport(width, 800))
		s.picture(fmt.Sprint(picture, "-", width))
		if got := get(s, "measure", chromedp.Evaluate[int64](`document.documentElement.scrollWidth`)); got > width {
			s.Errorf("%s is %d pixels wide in a window of %d", picture, got, width)
		}
	}
}
