package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
)

// ask runs a command with -o json on the rig's Pulsar, and returns its exit code.
func (r *demoRig) ask(into any, args ...string) int {
	r.Helper()
	var stdout, stderr bytes.Buffer
	a := r.app(&stdout)
	a.stderr = &stderr
	code := a.execute(r.Context(), append(args, "-o", "json"))
	if err := json.Unmarshal(stdout.Bytes(), into); err != nil {
		r.Fatalf("%s: %v: %s%s", args, err, &stdout, &stderr)
	}
	return code
}

func kindsOf(now *status.Now) (kinds []string) {
	for _, c := range now.Conditions {
		kinds = append(kinds, fmt.Sprint(c.Kind, " ", c.Severity))
	}
	return slices.Sorted(slices.Values(kinds))
}

var (
	conditionSeries   = regexp.MustCompile(`ballast_condition\{.*kind="(.*)",severity="(.*)"\} 1`)
	utilizationSeries = regexp.MustCompile(`ballast_broker_utilization\{broker="(.*?)".*\} (.*)`)
)

// agree asks the command, the command through the API, the API and the metrics the same questions at one instant.
func (d *demoInstance) agree(want status.Kind, code int) {
	d.Helper()
	var served, direct, relayed status.Now
	var rows, directRows brokersDocument
	var commands sync.WaitGroup
	synctest.Wait()
	commands.Go(func() {
		if got := d.ask(&direct, "status"); got != code {
			d.Errorf("%s: exit code %d, want %d", want, got, code)
		}
	})
	commands.Go(func() { d.ask(&directRows, "brokers") })
	d.get("", "now", &served)
	d.get("", "brokers", &rows)
	_, metrics := d.request("", http.MethodGet, "/metrics", "")
	err := json.Unmarshal([]byte(colleague{d, ""}.says(d.Context(), "status -o json", code)), &relayed)
	if commands.Wait(); err != nil {
		d.Fatal(err)
	}
	d.Logf("$ ballast status\n%s", d.command("status"))
	var exported []string
	for _, m := range conditionSeries.FindAllStringSubmatch(string(metrics), -1) {
		exported = append(exported, m[1]+" "+m[2])
	}
	if served.Condition(want) == nil || !slices.Equal(exported, kindsOf(&served)) {
		d.Errorf("want %s: the API has %q, and the metrics %q", want, kindsOf(&served), exported)
	}
	answer := func(n *status.Now) string {
		return fmt.Sprint(n.Balancer, n.Leader, n.Severity, n.Balance, n.Review, n.Incidents, kindsOf(n), wording(n))
	}
	if answer(&direct) != answer(&served) || answer(&relayed) != answer(&served) {
		d.Errorf("%s:\nAPI:     %s\ndirect:  %s\nrelayed: %s", want, answer(&served), answer(&direct), answer(&relayed))
	}
	var loads struct{ Marks []dashboard.Mark }
	d.get("", "loads", &loads)
	if marks := fmt.Sprint(loads.Marks); served.Pause != nil && strings.Count(marks, "paused: ") != 1 {
		d.Errorf("%s: the history has not one mark for the pause: %s", want, marks)
	}
	series := utilizationSeries.FindAllStringSubmatch(string(metrics), -1)
	if len(series) != len(rows.Brokers) || len(directRows.Brokers) != len(rows.Brokers) {
		d.Fatalf("%s: %d series, %d and %d rows", want, len(series), len(rows.Brokers), len(directRows.Brokers))
	}
	for i, b := range rows.Brokers {
		usage, _ := strconv.ParseFloat(series[i][2], 64)
		other := directRows.Brokers[i]
		if (other.Delay == nil) != (b.Delay == nil) || other.Overloaded != b.Overloaded {
			d.Errorf("%s:\nAPI:     %s\ncommand: %s", want, mustJSON(b), mustJSON(other))
		}
		if usage != *b.Utilization || math.Abs(*other.Utilization-usage) > 0.03 || *other.Owned != *b.Owned ||
			other.Drained != b.Drained {
			d.Errorf("%s: %s has %.3f in the metrics; %.3f and %d bundles in the API; %.3f and %d in the command", want, b.ID,
				usage, *b.Utilization, *b.Owned, *other.Utilization, *other.Owned)
		}
	}
}

func TestEveryInterfaceGivesTheSameAnswers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rig := newDemoRig(t, 1)
		d := rig.start("ballastReview=true")
		time.Sleep(time.Minute)
		d.agree(status.KindReview, exitCritical)
		d.stop()
		d = rig.start()
		rig.command("approve")
		time.Sleep(5 * time.Minute)
		d.agree(status.KindBalance, exitOK)
		rig.command("drain", "pulsar-broker-5:8080", "--execute", "--reason", "test")
		time.Sleep(3 * time.Minute)
		d.agree(status.KindDraining, exitOK)
		rig.command("pause", "--reason", "lunch")
		time.Sleep(10 * time.Second)
		d.agree(status.KindPaused, exitPlanned)
	})
}

// The pause keeps each fault in place while the interfaces are asked.
func TestEveryInterfaceSeesTheSameTrouble(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		button string
		after  time.Duration
		want   status.Kind
		code   int
	}{
		{"Fill the link of " + demoCongested, 20 * time.Second, status.KindDelayed, exitCritical},
		{"Fill the link of " + demoCongested, 3 * time.Minute, status.KindDelayed, exitCritical},
		{"Make a bundle hot", time.Minute, status.KindOverloaded, exitCritical},
		{"Make a topic stuck", 2 * time.Minute, status.KindStuck, exitCritical},
	} {
		t.Run(fmt.Sprint(c.want, " ", c.after), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDemoRig(t, 1).start()
				time.Sleep(3 * time.Minute)
				d.command("pause", "--reason", "test")
				d.press(c.button)
				time.Sleep(c.after)
				d.agree(c.want, c.code)
			})
		})
	}
}

func TestCommandsSayFirstThatNobodyBalances(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rig := newDemoRig(t, 1)
		time.Sleep(time.Minute)
		for shedding, want := range map[string]string{"true": "pulsar", "false": "nobody"} {
			if err := rig.cluster.SetDynamicConfig(t.Context(), "loadBalancerSheddingEnabled", shedding); err != nil {
				t.Fatal(err)
			}
			var now status.Now
			if code := rig.ask(&now, "status"); now.Balancer != want || want == "nobody" && code != exitCritical {
				t.Errorf("shedding %s: balancer %s, exit code %d", shedding, now.Balancer, code)
			}
			for _, line := range []string{"status", "brokers", "bundles", "topics", "plan", "whatif", "restart-gate", "log"} {
				if out := rig.command(line); strings.HasPrefix(out, "Nobody balances") != (want == "nobody") {
					t.Errorf("shedding %s: %s prints %.200s", shedding, line, out)
				}
			}
			t.Logf("$ ballast status\n%s", rig.command("status"))
		}
	})
}

func TestExplainKnowsWhoMovedABundle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rig := newDemoRig(t, 1)
		d := rig.start()
		rig.command("pause", "--reason", "test")
		time.Sleep(2 * time.Minute)
		var list bundlesDocument
		d.get("", "bundles?broker=pulsar-broker-1", &list)
		foreign, manual := list.Bundles[0].Name, list.Bundles[1].Name
		if err := rig.cluster.Unload(t.Context(), foreign, "pulsar-broker-2:8080"); err != nil {
			t.Fatal(err)
		}
		rig.command("move", manual, "--to", "pulsar-broker-3:8080", "--execute")
		time.Sleep(30 * time.Second)
		for bundle, want := range map[string]string{manual: operator() + " planned to move",
			foreign: "moved from pulsar-broker-1:8080 to pulsar-broker-2:8080, and not by Ballast"} {
			var direct, served explained
			rig.ask(&direct, "explain", bundle)
			d.get("", "explain?what="+bundle, &served)
			story := strings.Join(direct.Story, "\n")
			if !strings.Contains(story, want) || !slices.Equal(direct.Story, served.Story) {
				t.Errorf("want %q in:\n%s\nand the same in the API:\n%s", want, story, strings.Join(served.Story, "\n"))
			}
		}
		if log := rig.command("log", "--kind", "seen", "-o", "json"); strings.Count(log, `"bundle"`) != 1 {
			t.Errorf("not only one move is foreign: %s", log)
		}
	})
}

func TestTheLossOfABrokerHasOneAnswer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rig := newDemoRig(t, 1)
		d := rig.start()
		time.Sleep(3 * time.Minute)
		for _, paused := range []bool{false, true} {
			if paused {
				rig.command("pause", "--reason", "test")
				time.Sleep(10 * time.Second)
			}
			var all, one, page whatif.Projection
			rig.ask(&all, "whatif")
			loss := all.Losses[len(all.Losses)-1]
			rig.ask(&one, "whatif", "--lose", loss.Broker)
			_, answer := d.request("", http.MethodPost, "/api/v1/plan", `{"lose":["`+loss.Broker+`"]}`)
			if err := json.Unmarshal(answer, &page); err != nil {
				t.Fatal(err)
			}
			// The three observe the cluster seconds apart.
			if one.Reassigned == paused || page.Reassigned == paused || math.Abs(one.Then.Highest-loss.Highest) > 0.01 ||
				math.Abs(one.Then.Highest-page.Then.Highest) > 0.01 {
				t.Errorf("paused %t: %.3f in the list of losses, %.3f (reassigned: %t) with --lose, %.3f (%t) in the API",
					paused, loss.Highest, one.Then.Highest, one.Reassigned, page.Then.Highest, page.Reassigned)
			}
		}
		rig.command("resume")
		time.Sleep(10 * time.Second)
		var predicted whatif.Projection
		rig.ask(&predicted, "whatif", "--lose", demoVictim)
		d.press("Kill " + demoVictim)
		time.Sleep(15 * time.Second)
		if peak, _, _ := rig.truth(); math.Abs(peak-predicted.Then.Highest) > 0.02 {
			t.Errorf("the crash has left a broker at %.3f, and whatif said %.3f", peak, predicted.Then.Highest)
		}
		if story := rig.command("explain", demoVictim, "--all"); strings.Contains(story, "Manual") {
			t.Errorf("nobody has moved a bundle by hand:\n%s", story)
		}
	})
}
