package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
	"github.com/ballast-lb/ballast/topics"
)

// What an operator ordered, and a broker that is dead, are in the answers of the commands that look.
func TestAnswersNameWhatIsWrong(t *testing.T) {
	t.Parallel()
	c, environment := embeddedCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
	says := func(args string, code int, texts ...string) string {
		t.Helper()
		out, stderr, got := ballast(t, environment, strings.Fields(args)...)
		all := strings.Join(strings.Fields(out+stderr), " ")
		for _, text := range texts {
			if got != code || !strings.Contains(all, text) {
				t.Errorf("%s: exit code %d, want %d and %q:\n%s%s", args, got, code, text, out, stderr)
			}
		}
		return stderr
	}
	if stderr := says("plan", exitPlanned, "bundles would move"); stderr != "" {
		t.Errorf("a healthy cluster is warned of: %s", stderr)
	}
	says("undrain pulsar-broker-77", exitError, "pulsar-broker-77", "not registered", "pulsar-broker-5")
	says("undrain pulsar-broker-1", exitOK, "is not drained")
	says("explain pulsar-broker-77", exitError, "pulsar-broker-77", "not registered", "pulsar-broker-5")
	says("unload shop/orders/new", exitPlanned, "shop/orders/0x", "(the cluster chooses)")
	says("move persistent://shop/orders/new --to pulsar-broker-77", exitError, "pulsar-broker-77", "not registered")
	says("move shop/orders/new", exitError, "--to is missing")

	says("rollout restart", exitPlanned, "6 brokers would be restarted", "--execute would fail", "--restart-with")
	says("rollout restart --execute", exitError, "no restart method is configured")
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	says("run --set ballastHttpListenAddress="+taken.Addr().String(), exitError, "address already in use",
		"choose another port with --set ballastHttpListenAddress=")

	pub, err := c.Log().Publisher(t.Context(), topics.Decisions, topics.PublishOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer pub.Close()
	drained := simulate.DemoBroker(3)
	for i, r := range []engine.Record{
		{Kind: engine.KindPause, Pause: &engine.Pause{On: true, Reason: "lunch", By: "ada", At: time.Now().UnixMilli()}},
		{Kind: engine.KindCommand, Answer: &engine.Answer{Done: true},
			Command: &engine.Command{What: engine.CommandDrain, By: "ada", Reason: "a new disk",
				Args: mustJSON(engine.DrainArgs{Broker: drained})}},
	} {
		r.Version, r.At, r.Instance, r.Epoch, r.Seq = engine.RecordVersion, time.Now().UnixMilli(), "i", 1, int64(i+1)
		payload, err := json.Marshal(r)
		if err == nil {
			_, err = pub.Publish(t.Context(), r.Key(), payload)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	const paused, stands = "oves are paused since", "pulsar-broker-3:8080 has an active drain since"
	says("plan", exitPlanned, paused, "ada, until ballast resume: lunch", stands, "a new disk", "pulsar-broker-3 ->")
	says("brokers", exitOK, "drain active")
	says("doctor --watch 100ms", exitPlanned, "PAUSE_STANDS", "DRAIN_STANDS "+drained)

	err = c.With(t.Context(), func(c *simulate.Cluster) {
		if err := c.Kill(simulate.DemoBroker(2)); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	says("plan", exitError, "pulsar-broker-2 is registered but not responding. It owns")
	says("brokers", exitOK, "pulsar-broker-2:8080 is registered but not responding")
}

// What Ballast keeps on topics is out of reach while the brokers are dead that serve them. Who only looks is answered
// by the others, or told which brokers are dead.
func TestAnswersWhileBrokersDie(t *testing.T) {
	t.Parallel()
	for kind, want := range map[simulate.Kind]string{
		simulate.Modular:    "pulsar-broker-2:8080 is registered but not responding",
		simulate.Extensible: "pulsar-broker-2:8080, pulsar-broker-3:8080: registered, but no answer",
	} {
		config := simulate.DemoCluster(1)
		config.Kind, config.Timing = kind, simulate.DefaultTiming
		config.Timing.Session = time.Hour // the registry has not noticed yet
		c, _ := embeddedCluster(t, config, simulate.EmbeddedOptions{SelfDriven: true})
		err := c.With(t.Context(), func(c *simulate.Cluster) {
			if err := errors.Join(c.Kill(simulate.DemoBroker(2)), c.Kill(simulate.DemoBroker(3))); err != nil {
				t.Error(err)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		environment := withoutTopics(t, c, http.StatusBadGateway, "connection refused")
		for _, args := range []string{"plan", "whatif"} {
			out, stderr, _ := ballast(t, environment, args)
			all := strings.Join(strings.Fields(out+stderr), " ")
			if !strings.Contains(all, want) || strings.Contains(all, "serviceUrl") {
				t.Errorf("%s on a cluster of kind %v: want %q:\n%s%s", args, kind, want, out, stderr)
			}
		}
		out, stderr, code := ballast(t, environment, "brokers")
		if answered := code == exitOK && strings.Contains(out, "pulsar-broker-5"); answered != (kind == simulate.Modular) ||
			strings.Contains(stderr, "serviceUrl") {
			t.Errorf("brokers on a cluster of kind %v: exit code %d\n%s%s", kind, code, out, stderr)
		}
	}
}

// The parts of a hot bundle leave its broker, whichever load manager runs.
func TestSplitRelievesTheBroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, kind := range []simulate.Kind{simulate.Extensible, simulate.Modular} {
			config := simulate.DemoCluster(1)
			config.Kind = kind
			_, environment := memoryCluster(t, config, simulate.EmbeddedOptions{SelfDriven: true})
			out, stderr, code := ballast(t, environment, "split", "HOT", "--unload", "--execute", "-o", "json")
			var got operate.Result
			if err := json.Unmarshal([]byte(out), &got); err != nil || code != exitOK || len(got.Outcomes) == 0 {
				t.Fatalf("%v: exit code %d, %v:\n%s%s", kind, code, err, out, stderr)
			}
			at := map[string]string{}
			for _, x := range got.Outcomes {
				for _, p := range x.Parts {
					at[p.Bundle] = p.Owner
				}
				if x.Decision.Action != plan.Split {
					at[x.Decision.Bundle] = x.Owner
				}
			}
			from := got.Outcomes[0].Decision.Source
			for part, owner := range at {
				if owner == from {
					t.Errorf("%v: %s is at %s still:\n%s", kind, part, from, out)
				}
			}
			if len(at) != 2 {
				t.Errorf("%v: it has the parts %v", kind, at)
			}
		}
	})
}

// withoutTopics is the environment of a program for which a cluster answers on admin REST alone: every request for a
// topic fails with a status and a reason.
func withoutTopics(t *testing.T, c *simulate.Embedded, status int, reason string) []string {
	cluster := wire.Handler(c)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/log/") {
			http.Error(w, fmt.Sprintf(`{"reason": %q}`, reason), status)
			return
		}
		cluster.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return []string{"BALLAST_SERVICE_URL=simulated://" + server.Listener.Addr().String()}
}
