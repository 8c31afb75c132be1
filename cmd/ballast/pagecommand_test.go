package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/util/testport"
)

// visited is the API of a ballast run that this test has started.
type visited struct {
	*testing.T
	address string
}

// visit starts ballast run on a cluster, and waits until its pages know the brokers.
func visit(t *testing.T, environment []string, args ...string) *visited {
	t.Helper()
	v := &visited{t, testport.Free(t)}
	_, url, _ := strings.Cut(environment[0], "=")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan string, 1)
	go func() {
		var errs bytes.Buffer
		code := run(ctx, append([]string{"run", "--service-url", url, "--set", "ballastHttpListenAddress=" + v.address,
			"--set", "ballastCycleInterval=1s", "--log-level", "error"}, args...), nil, io.Discard, &errs)
		ended <- fmt.Sprintf("exit code %d: %s", code, &errs)
	}()
	t.Cleanup(func() {
		cancel()
		if text := <-ended; text != "exit code 0: " {
			t.Errorf("ballast run ended with %s", text)
		}
	})
	for range 300 {
		if code, _ := v.ask("GET", "brokers", nil); code == http.StatusOK {
			return v
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatal("the pages know no broker after half a minute")
	return nil
}

func (v *visited) ask(method, path string, body map[string]string) (code int, text string) {
	v.Helper()
	encoded, err := json.Marshal(body)
	if err != nil {
		v.Fatal(err)
	}
	r, err := http.NewRequestWithContext(v.Context(), method, "http://"+v.address+"/api/v1/"+path,
		bytes.NewReader(encoded))
	if err != nil {
		v.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	all, err := io.ReadAll(answer.Body)
	if err != nil {
		v.Fatal(err)
	}
	return answer.StatusCode, string(all)
}

// Bundles are moved, unloaded and split from the pages of a process that only advises, as by the commands of these
// names: who and why are on record, and what cannot be is refused with its reason.
func TestBundlesAreMovedFromThePages(t *testing.T) {
	// Not parallel: its last four orders take turns within one deadline, and the browser tests leave too little CPU.
	_, environment := embeddedCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
	v := visit(t, environment)
	code, text := v.ask("GET", "bundles?limit=2", nil)
	var list struct {
		Bundles []struct{ Bundle, Owner string }
	}
	if err := json.Unmarshal([]byte(text), &list); err != nil || code != http.StatusOK || len(list.Bundles) != 2 {
		t.Fatalf("%d %s", code, text)
	}
	b, other, to := list.Bundles[0], list.Bundles[1], "pulsar-broker-5:8080"
	for _, step := range []struct {
		what string
		more map[string]string
		code int
		want string
	}{
		{"move", map[string]string{"broker": b.Owner, "to": "nobody:1"}, 409, "nobody:1"},
		{"move", map[string]string{"broker": b.Owner, "to": to, "bundle": "shop/orders/0x00000000_0x00000001"}, 409,
			"does not exist"},
		{"move", map[string]string{"broker": b.Owner, "to": to, "bundle": "<img src=x>"}, 409, "img src=x"},
		{"move", map[string]string{"broker": b.Owner, "to": to}, 200,
			b.Bundle + " moved from " + b.Owner + " to " + to},
		// a stale page
		{"move", map[string]string{"broker": b.Owner, "to": "pulsar-broker-4:8080"}, 409, "the bundle is on " + to + " now"},
		{"move", map[string]string{"to": to}, 409, "owns it already"},
		{"unload", map[string]string{"broker": to}, 200, b.Bundle + " left " + to},
		{"split", map[string]string{"bundle": other.Bundle, "broker": other.Owner}, 200, other.Bundle + " was split"},
		// two operators at once
		{"unload", map[string]string{"bundle": other.Bundle, "broker": other.Owner}, 409, "does not exist"},
	} {
		body := map[string]string{"what": step.what, "bundle": b.Bundle, "reason": "a test"}
		for k, x := range step.more {
			body[k] = x
		}
		if code, text := v.ask("POST", "commands", body); code != step.code || !strings.Contains(text, step.want) {
			t.Errorf("%v: %d %s; want %d %s", body, code, text, step.code, step.want)
		}
	}
	v.says("log", `(API)","reason":"a test"`) // who and why are on record
	// Several orders at once are all carried out, though nobody leads but for as long as an order takes.
	if code, text := v.ask("GET", "bundles?limit=4&broker=pulsar-broker-3:8080", nil); code != http.StatusOK ||
		json.Unmarshal([]byte(text), &list) != nil || len(list.Bundles) != 4 {
		t.Fatalf("%d %s", code, text)
	}
	var orders sync.WaitGroup
	for _, b := range list.Bundles {
		if b.Bundle == other.Bundle || strings.HasPrefix(b.Bundle, "pulsar/system/") {
			continue // it was split, or stays where it is
		}
		orders.Go(func() {
			body := map[string]string{"what": "move", "bundle": b.Bundle, "to": to, "reason": "a test"}
			code, text := v.ask("POST", "commands", body)
			if code != http.StatusOK || !strings.Contains(text, "moved from pulsar-broker-3:8080 to "+to) {
				t.Errorf("%v: %d %s", body, code, text)
			}
		})
	}
	orders.Wait()
}

// says waits until a document has a text in it.
func (v *visited) says(path, want string) {
	v.Helper()
	awaitText(v.T, path, want, func() string {
		_, text := v.ask("GET", path, nil)
		return text
	})
}

// awaitText reads something until it has a text in it, for up to a minute.
func awaitText(t *testing.T, what, want string, read func() string) {
	t.Helper()
	text := ""
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		if text = read(); strings.Contains(text, want) {
			return
		}
	}
	t.Errorf("%s says %.2000s; want %s", what, text, want)
}

// The lamp on the pages says what ballast restart-gate says, and that a broker is missing which was there. The gate
// times the brokers' answers, so they run in simulated time: on a busy host they would really be slow.
func TestRestartGateOnThePages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newDemoRig(t, 1).start()
		lamp := func() string {
			_, text := d.request("", http.MethodGet, "/api/v1/gate", "")
			return string(text)
		}
		gate := func() (out, stderr *bytes.Buffer, code int) {
			out, stderr = new(bytes.Buffer), new(bytes.Buffer)
			a := d.app(out)
			a.stderr = stderr
			return out, stderr, a.execute(t.Context(), []string{"restart-gate", "-o", "json"})
		}
		awaitText(t, "the lamp",
			"It is safe to restart a broker: all 6 are registered, and no bundle is in flight.", lamp)
		if out, stderr, code := gate(); code != exitOK {
			t.Errorf("the command says %s%s", out, stderr)
		}
		err := d.cluster.With(t.Context(), func(c *simulate.Cluster) {
			if err := c.Kill(simulate.DemoBroker(2)); err != nil {
				t.Error(err)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		awaitText(t, "the lamp", "GATE_BROKER_SILENT", lamp)
		out, stderr, code := gate()
		if code != exitPlanned || !strings.Contains(out.String(), "GATE_BROKER_SILENT") {
			t.Errorf("the command says %s", out)
		}
		if text := stderr.String(); !strings.Contains(text, "warning: a broker is stale") ||
			strings.Contains(text, "level=") {
			t.Errorf("its warnings are no sentences: %s", text)
		}
	})
}

// The leader is paused, and resumed, from the page of a process that only advises; and so is the next one, while the
// page stays open.
func TestPauseFromAnotherProcess(t *testing.T) {
	t.Parallel()
	open := browse(t)
	_, environment := embeddedCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
	open.address = "http://" + visit(t, environment).address
	open.open("")
	for _, leader := range []string{"a leader", "the next one"} {
		t.Run(leader, func(t *testing.T) { // it ends with this function
			s := &seat{t, open.ctx, open.address}
			visit(t, environment, "--mode", "govern", "--take-over")
			s.button("Pause moves")
			s.do("say why", chromedp.SendKeys(`#reason`, leader), chromedp.Click(`#ask-do`))
			s.reads("All moves are paused until you resume")
			s.reads("Paused: " + leader + ".")
			s.button("Resume moves")
			s.reads("Resumed; it was paused")
		})
	}
}
