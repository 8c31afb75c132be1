package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ops/rollout"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// crowdedCluster has two brokers at 50%, so that a drain overloads the other one.
func crowdedCluster(t *testing.T) (environ []string) {
	config := simulate.DemoCluster(1)
	config.Brokers, config.Namespaces = config.Brokers[:2], []simulate.Namespace{{Name: "public/default"}}
	config.System, config.Cost.CPUPerMB = 0, 50*float64(config.Brokers[0].Cores)/100 // 100 MB/s use half a broker
	for i := range 2 {
		config.Namespaces[0].Bundles = append(config.Namespaces[0].Bundles,
			simulate.Bundle{NumTopics: 1, Traffic: simulate.Messages(50_000, 1000), Owner: simulate.DemoBroker(i)})
	}
	_, environ = embeddedCluster(t, config, simulate.EmbeddedOptions{SelfDriven: true})
	return environ
}

func TestAcceptFlag(t *testing.T) {
	t.Parallel()
	fails(t, nil, []string{"drain", "b:1", "--accept", "fencing,everything"}, `"everything" is not a harm`)
	if stdout, _, _ := ballast(t, nil, "__complete", "unload", "--accept", "fencing,lo"); !strings.Contains(stdout,
		"fencing,lockout\n") || strings.Contains(stdout, "fencing,fencing") {
		t.Errorf("completions:\n%s", stdout)
	}
	flags := newRolloutRestart(&app{}).Flags()
	noError(t, flags.Parse([]string{"--accept", "lockout", "--accept=fencing", "--execute"}))
	got := resumeAdvice(&rollout.Stopped{Left: []string{"b:1"}}, flags, flags)
	if !strings.HasSuffix(got, " --accept "+rollout.Quote("fencing,lockout")+" --execute") {
		t.Errorf("the command to resume: %s", got)
	}
	o := rolloutOptions{}
	o.gate.Full = true
	if got := plan.JoinHarms(o.drain("b:1").Accept); got != "overload" {
		t.Errorf("--overload accepts %q", got)
	}
}

func TestADrainNeedsConsentToOverload(t *testing.T) {
	t.Parallel()
	environ := crowdedCluster(t)
	v := visit(t, environ, "--mode", "govern", "--take-over")
	v.says("gate", "GATE_NO_ROOM")
	for _, flags := range []string{"", "--execute", "--execute --detach"} {
		args := append([]string{"drain", simulate.DemoBroker(1), "-o", "json"}, strings.Fields(flags)...)
		stdout, stderr, code := ballast(t, environ, args...)
		var out operate.Result
		if err := json.Unmarshal([]byte(stdout), &out); err != nil || code != exitError || out.Executed ||
			len(out.Harms) != 1 || out.Harms[0].Broker != simulate.DemoBroker(0) ||
			!strings.Contains(stderr, "add --accept overload") {
			t.Errorf("%q: exit code %d: %s%s", flags, code, stdout, stderr)
		}
	}
	code, text := v.ask("POST", "commands", map[string]string{"what": "drain", "broker": simulate.DemoBroker(1),
		"reason": "a test"})
	if code != http.StatusConflict || !strings.Contains(text, `"accept":["overload"]`) {
		t.Errorf("the API: %d %s", code, text)
	}
	stdout, stderr, code := ballast(t, nil, "drain", simulate.DemoBroker(1), "--execute", "--reason", "a test",
		"-o", "json", "--set", "ballastApiUrl=http://"+v.address)
	if code != exitError || !strings.Contains(stderr, "add --accept overload") || !strings.Contains(stdout, `"harms"`) {
		t.Errorf("through the API: exit code %d: %s%s", code, stdout, stderr)
	}
	if _, text := v.ask("GET", "brokers", nil); strings.Contains(text, `"drains"`) {
		t.Errorf("a drain has started: %s", text)
	}
}

// Enter confirms a dialog, but never accepts a harm.
func TestDashboardAsksForConsent(t *testing.T) {
	t.Parallel()
	s := browse(t)
	v := visit(t, crowdedCluster(t), "--mode", "govern", "--take-over")
	v.says("gate", "GATE_NO_ROOM")
	s.address = "http://" + v.address
	isOpen := func(dialog string, want bool) {
		t.Helper()
		get(s, fmt.Sprintf("wait until %s is open=%t", dialog, want), chromedp.Poll[bool](
			fmt.Sprintf(`document.querySelector(%q).open === %t`, dialog, want), chromedp.WithPollingTimeout(patience)))
	}
	s.open("#/brokers")
	s.click(`//main//a[contains(@href, "brokers/pulsar-broker-1")]`)
	s.button("Drain")
	s.reads("would go to 1 other broker.")
	get(s, "go back", chromedp.Evaluate[bool](`history.back(); true`))
	isOpen("#ask", false)

	s.click(`//main//a[contains(@href, "brokers/pulsar-broker-1")]`)
	s.button("Drain")
	isOpen("#ask", true)
	s.do("give no reason", chromedp.SendKeys(`#reason`, "  "+kb.Enter))
	s.text(`#ask[open] form:invalid`)
	s.reads("This drain would overload 1 broker.")
	s.holds(`window.predicted = /would be (\d+%)/.exec(document.querySelector("#ask").innerText)[1]`)
	s.do("say why", chromedp.SendKeys(`#reason`, "a new disk"+kb.Enter))
	s.reads("Accept overload")
	s.reads("would be at")
	s.holds(`document.querySelector("#consent").innerText.includes("would be at " + predicted)`)
	s.do("press Enter again", chromedp.KeyEvent(kb.Enter))
	s.button("Drain anyway")
	isOpen("#consent", true)
	if _, text := v.ask("GET", "brokers", nil); strings.Contains(text, `"drains"`) {
		t.Fatalf("the drain has started without consent: %s", text)
	}
	s.click(`//input[@value="overload"]`)
	s.button("Drain anyway")
	s.reads("accepted harms: overload")
}
