//go:build integration

package integration

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// While the bookie or ZooKeeper is frozen, the restart gate says no promptly. Nothing moves then or while clients catch
// up, although one broker has all the load. A lone instance that is stopped just after a thaw restores the settings or
// exits with an error.
//
// Pulsar has a race: a topic that fails a write accepts writes again before it has disconnected the producer, so a
// later message can be stored first when the bookie returns. That fails unless it also happens without Ballast.
func TestOutages(t *testing.T) {
	full(t)
	c := pool.Get(t, harness.Options{Manager: harness.Modular, Faults: true, Conf: map[string]string{
		"metadataStoreSessionTimeoutMillis": "120000"}}) // brokers outlast the freeze
	ns, load := outageTraffic(t, c)
	holdsStillInOutages(t, c, ns, load)
	reordered := stopIgnoringOrder(t, load)
	if reordered == 0 {
		return
	}
	for range 5 {
		_, load = outageTraffic(t, c)
		load.SetRates(dueRates)
		thaw := c.FreezeBookie(t)
		time.Sleep(longFreeze)
		thaw()
		c.AwaitHealthy(t)
		if control := stopIgnoringOrder(t, load); control > 0 {
			harness.Figure(t, "messages reordered by Pulsar", fmt.Sprintf("%d (%d without Ballast)", reordered, control))
			return
		}
	}
	t.Errorf("%d messages were out of order, but none in five outages without Ballast", reordered)
}

// longFreeze leaves an attempt to take the lock again pending when the bookie thaws.
const longFreeze = 45 * time.Second

// dueRates are the messages per second of each topic that make its broker worth relieving.
var dueRates = slices.Repeat([]float64{40}, 6)

// outageTraffic starts clients in a new namespace on one broker, with too little traffic for balancing.
func outageTraffic(t *testing.T, c *harness.Cluster) (ns string, load *traffic.Run) {
	ns = c.CreateNamespace(t, 6)
	c.Place(t, ns, c.Brokers()[0])
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 1, Rate: 30})
	load = traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Drain: 2 * time.Minute})
	load.AwaitFlow(t)
	return ns, load
}

// stopIgnoringOrder counts the messages that were out of order. Every other fault fails the test.
func stopIgnoringOrder(t *testing.T, load *traffic.Run) (reordered int64) {
	t.Helper()
	report := load.Stop(t)
	reordered = report.Sum().OutOfOrder
	for i := range report.Topics {
		report.Topics[i].OutOfOrder = 0
	}
	if err := report.Err(); err != nil {
		t.Error(err)
	}
	return reordered
}

// commandsNameTheOutage waits out an outage, during which the commands that only read must answer.
func commandsNameTheOutage(t *testing.T, c *harness.Cluster, length time.Duration) {
	t.Helper()
	commands := map[string]*program{}
	for _, name := range []string{"brokers", "plan", "doctor"} {
		commands[name] = start(t, c, name)
	}
	time.Sleep(length)
	for name, p := range commands {
		stdout, stderr := p.text()
		if !strings.Contains(stdout, "brokers fail their health check") {
			t.Errorf("%s has not named the outage after %v: %s%s", name, length, stdout, tail(stderr))
		}
		if strings.Contains(stdout, "all brokers fail their health check; if new topics load") {
			t.Errorf("%s gives the outage as its own cause: %s", name, stdout)
		}
	}
}

func holdsStillInOutages(t *testing.T, c *harness.Cluster, ns string, load *traffic.Run) {
	found, owners, begun := conf(t, c), c.Owners(t, ns), time.Now()

	address := controlplane.FreeAddress(t)
	p := start(t, c, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress="+address)
	p.says(t, "elected leader", 2*time.Minute)
	command(t, c, 0, "restart-gate", "--brokers", "3", "--overload", "--wait", "1m")

	gateSaysNo := func(outage string) {
		t.Helper()
		asked := time.Now()
		stdout, stderr, code := run(t, c, "restart-gate", "--brokers", "3", "--overload")
		took := time.Since(asked)
		harness.Figure(t, "restart gate with "+outage+", s", seconds(took))
		if t.Log(stdout, tail(stderr)); code != 2 || took > 20*time.Second {
			t.Errorf("%s: the gate exited with %d after %v", outage, code, took)
		}
	}
	shows := func(path, text string) {
		t.Helper()
		harness.Eventually(t, time.Minute, path+" shows "+text, func(context.Context) error {
			response, err := http.Get("http://" + address + path)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), text) {
				return fmt.Errorf("it shows %.600s", body)
			}
			return nil
		})
	}

	pause := func(length string) {
		t.Helper()
		if _, stderr, code := run(t, c, "pause", "--for", length); code != 0 {
			t.Fatalf("pause exited with %d: %s", code, tail(stderr))
		}
	}

	pause("1h")
	load.SetRates(dueRates)
	await(t, c, begun, "a move is due",
		func(r engine.Record) bool { return r.Verdict != nil && len(r.Verdict.Refused) > 0 })
	pause("10s") // it ends during the outage
	thaw := c.FreezeBookie(t)
	gateSaysNo("a frozen bookie")
	shows("/api/v1/now", `"verdict":"Outage: `)
	shows("/api/v1/gate", `"open":false`)
	thaw()
	c.AwaitHealthy(t)
	harness.Eventually(t, 2*time.Minute, "the leader waits for clients to catch up", func(context.Context) error {
		for _, r := range decisions(t, c, begun) {
			if r.Plan != nil && r.Plan.Outcome.Code == engine.CatchingUp.ID {
				return nil
			}
		}
		_, stderr := p.text()
		return fmt.Errorf("it said: %s", tail(stderr))
	})
	awaitCycles(t, address, 3)

	thaw = c.FreezeZooKeeper(t)
	gateSaysNo("a frozen ZooKeeper")
	shows("/api/v1/now", `"verdict":"Outage: `)
	thaw()
	c.AwaitHealthy(t)
	awaitCycles(t, address, 3)

	thaw = c.FreezeBookie(t)
	commandsNameTheOutage(t, c, longFreeze)
	thaw()
	code := p.stop(t)
	_, stderr := p.text()
	harness.Figure(t, "exit code just after a thaw", code)
	c.AwaitHealthy(t)
	if t.Log(tail(stderr)); code != 0 {
		if stdout, stderr, code := run(t, c, "release"); code != 0 {
			t.Errorf("release exited with %d: %s%s", code, stdout, tail(stderr))
		}
	}
	if diff := cmp.Diff(found, conf(t, c)); diff != "" {
		t.Errorf("the settings after exit code %d (-found +now):\n%s", code, diff)
	}
	if _, moves := outcomes(decisions(t, c, begun)); len(moves) > 0 {
		t.Errorf("moves: %+v", moves)
	}
	if diff := cmp.Diff(owners, c.Owners(t, ns)); diff != "" {
		t.Errorf("owners (-before +after):\n%s", diff)
	}
}
