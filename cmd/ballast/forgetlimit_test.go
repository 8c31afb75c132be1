package main

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/status"
)

func TestAnOperatorForgetsALimit(t *testing.T) {
	t.Parallel()
	t.Run("unverified", func(t *testing.T) { forgetLimit(t, 15*time.Second, "Its clients waited at") })
	t.Run("verified", func(t *testing.T) { forgetLimit(t, 90*time.Second, "It carried that much when") })
}

func forgetLimit(t *testing.T, after time.Duration, origin string) {
	synctest.Test(t, func(t *testing.T) {
		const broker = "pulsar-broker-4:8080"
		d := newDemoRig(t, 1).start()
		prints := func(want string, args ...string) {
			t.Helper()
			if out := d.command(args...); !strings.Contains(out, want) {
				t.Fatalf("%v does not print %q:\n%s", args, want, out)
			}
		}
		d.press("Fill the link of " + broker)
		time.Sleep(after)
		prints("Limit of "+broker+": "+origin, "brokers")
		prints("paused", "pause")
		prints("--forget-limit is empty", "resume", "--forget-limit=")
		prints("Forgot the observed limit of "+broker, "resume", "--forget-limit", "pulsar-broker-4")

		time.Sleep(20 * time.Second)
		var now status.Now
		if d.get("", "now", &now); now.Pause == nil {
			t.Error("forgetting a limit has ended the pause")
		}
		if out := d.command("brokers", "-o", "json"); strings.Contains(out, "observedLimit") {
			t.Errorf("a limit is left: %s", out)
		}
		code, answer := d.request("", http.MethodPost, "/api/v1/commands", `{"what":"forget-limit","broker":"`+broker+`"}`)
		if code != http.StatusConflict || !strings.Contains(string(answer), "has no observed limit") {
			t.Errorf("forgetting it again: status %d: %s", code, answer)
		}
	})
}

// The limit is that of a broker that has left, so only its similar peers show it.
func TestALimitIsForgottenInABrowser(t *testing.T) {
	t.Parallel()
	s := browse(t)
	cluster := simulate.DemoCluster(1)
	c, environment := embeddedCluster(t, cluster, simulate.EmbeddedOptions{SelfDriven: true})
	const gone = "<b>gone:8080"
	now, nic := time.Now().UnixMilli(), cluster.Brokers[0].NICKbit
	model := &loadstate.History{At: now, Brokers: map[string]loadstate.BrokerHistory{gone: {}},
		Limits: map[string]loadstate.ObservedLimit{gone: {Kind: loadstate.LimitMeasured, Resource: loadmodel.BandwidthOut,
			Value: 0.8 * nic, Reported: nic, At: now, Until: now + time.Hour.Milliseconds(), Verified: true}}}
	publishRecord(t, c, engine.Record{Version: engine.RecordVersion, At: now, Instance: "i", Epoch: 1, Seq: 1,
		Kind: engine.KindLeader, Leader: &engine.Leadership{}, State: &engine.State{Planned: now, Model: model}})

	s.address = "http://" + visit(t, environment, "--mode", "govern", "--take-over").address
	s.open("#/brokers/" + simulate.DemoBroker(5))
	s.reads("It reports the same capacity as " + gone)
	s.picture("limit")
	s.button("Forget the limit")
	s.do("confirm", chromedp.Click(`#ask-do`))
	s.reads("Forgot the observed limit of " + gone)
	if out, stderr, code := ballast(t, environment, "brokers"); code != exitOK || strings.Contains(out, "presumed") {
		t.Errorf("brokers exits with %d: %s%s", code, out, stderr)
	}
}
