package main

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/status"
)

func TestAnOperatorForgetsALimit(t *testing.T) {
	t.Parallel()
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
		time.Sleep(90 * time.Second)
		prints("Limit of "+broker+": Its clients waited at", "brokers")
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
