package main

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// play presses a button of the balanced demo and watches it for a period. It fails unless what the dashboard says
// meanwhile matches a pattern, and returns the number of moves.
func (d *demoInstance) play(button string, period time.Duration, pattern string) (moves int) {
	d.Helper()
	_, _, before := d.truth()
	d.press(button)
	var said strings.Builder
	for _, n := range d.watch(period) {
		fmt.Fprintln(&said, wording(&n))
		if all := fmt.Sprint(n.Detail, n.Why, n.Findings); strings.Contains(all, "its host") {
			d.Fatalf("the host is blamed: %s", all)
		}
	}
	if !regexp.MustCompile("(?s)" + pattern).MatchString(said.String()) {
		d.Errorf("the dashboard did not say %s", pattern)
	}
	_, _, after := d.truth()
	return len(after) - len(before)
}

func (d *demoInstance) expectRelief() {
	d.Helper()
	if peak, wait, _ := d.truth(); peak > 0.85 || wait > time.Second {
		d.Errorf("the highest utilization is %.2f, and clients wait %v", peak, wait)
	}
}

func TestDemoFaultsOnASimulatedClock(t *testing.T) {
	t.Parallel()
	for name, check := range map[string]func(*demoInstance){
		"hot bundle": func(d *demoInstance) {
			d.play("Make a bundle hot", 45*time.Second, `Overloaded: .*Ballast is moving`)
			d.expectRelief()
		},
		"full link": func(d *demoInstance) {
			d.play("Fill the link of "+demoCongested, time.Minute, `its link is full. Ballast (is moving|has moved)`)
			d.expectRelief()
		},
		"killed broker": func(d *demoInstance) {
			d.play("Kill "+demoVictim, 20*time.Second, `pulsar-broker-2 is dead, and its bundles have new owners`)
			said := wording(&d.watch(time.Second)[0]) + d.command("brokers") + d.command("log", "--since", "15s")
			if regexp.MustCompile(`(?i)\bbalanced`).MatchString(said) {
				d.Errorf("while it is still registered:\n%s", said)
			}
		},
		"scheduled messages": func(d *demoInstance) {
			if moves := d.play("Schedule messages", time.Minute, `the broker is not the cause`); moves > 0 {
				d.Errorf("%d bundles moved", moves)
			}
			_, said := d.request("", "GET", "/api/v1/incidents", "")
			if text := string(said); !strings.Contains(text, "scheduled messages") || strings.Contains(text, "are slow") {
				d.Errorf("the incidents do not name the scheduled messages alone: %s", text)
			}
		},
		"stuck topic": func(d *demoInstance) {
			if moves := d.play("Make a topic stuck", time.Minute, `is stuck on pulsar-broker-1`); moves > 0 {
				d.Errorf("%d bundles moved", moves)
			}
			if left, log := d.stuckTopics(), d.command("log"); len(left) > 0 || !strings.Contains(log, "was unloaded on") {
				d.Errorf("%v is still stuck, or the log lacks its unload:\n%s", left, log)
			}
		},
		"unreachable broker": func(d *demoInstance) {
			d.play("Add an unreachable broker", 45*time.Second, `A trial move is testing.*clients cannot reach pulsar-broker-6`)
			const takenBack = `trial move of \S+ was taken back.*\n(.*\n)*.*could not reach \S+ \(and \d+ more for that reason\)`
			_, decisions := d.request("", "GET", "/api/v1/decisions", "")
			for text, want := range map[string]string{
				string(decisions):                           `a trial move was taken back from pulsar-broker-6`,
				d.command("log"):                            takenBack,
				d.command("log", "--details"):               `as a trial move: .*its clients did not arrive`,
				d.command("explain", demoNewcomer, "--all"): `as a trial move`,
				d.command("explain", "BROKER_UNREACHABLE"):  `^BROKER_UNREACHABLE means: clients cannot reach`,
			} {
				if !regexp.MustCompile(want).MatchString(text) {
					d.Errorf("want %s:\n%s", want, text)
				}
			}
			d.expectRelief()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { check(newDemoRig(t, 1).start()) })
		})
	}
}

func TestTheDemoFillsALinkAlikeJustAfterItsFirstMoves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newDemoRig(t, 1).launch()
		time.Sleep(8 * time.Second)
		d.command("pause", "--reason", "to keep the link full")
		d.play("Fill the link of "+demoCongested, 40*time.Second, `its link is full`)
		if peak, _, _ := d.truth(); math.Abs(peak*demoLinkShare-1) > 0.08 {
			t.Errorf("its demand is %.2f times the link", peak)
		}
	})
}
