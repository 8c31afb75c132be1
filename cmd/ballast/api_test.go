package main

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
)

const operatorToken, guestToken = "operator-0123456789", "guest-0123456789"

func secretFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// colleague runs commands with only an instance's address and a token. It has no way to reach the simulated Pulsar.
type colleague struct {
	*demoInstance
	token string
}

// says runs a command line, and checks its exit code and that it prints some texts, but no token.
func (c colleague) says(ctx context.Context, line string, code int, texts ...string) string {
	c.Helper()
	var stdout, stderr bytes.Buffer
	a := &app{stdout: &stdout, stderr: &stderr, apiTransport: c.client.Transport,
		environ: []string{"BALLAST_API_URL=http://localhost", "BALLAST_API_TOKEN=" + c.token}}
	got := a.execute(ctx, strings.Fields(line))
	out := stdout.String() + stderr.String()
	c.Logf("$ ballast %s\n%.1000s", line, out)
	if got != code || strings.Contains(out, "0123456789") {
		c.Errorf("%s: exit code %d, want %d and no token", line, got, code)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			c.Errorf("%s does not print %q", line, text)
		}
	}
	return stdout.String()
}

func (c colleague) decode(line string, into any) {
	c.Helper()
	if err := json.Unmarshal([]byte(c.says(c.Context(), line+" -o json", exitOK)), into); err != nil {
		c.Fatalf("%s: %v", line, err)
	}
}

func TestCommandsThroughTheAPI(t *testing.T) {
	t.Parallel()
	set := []string{"ballastHttpOperators=alice",
		"ballastHttpTokenFile=" + secretFile(t, "alice:"+operatorToken+"\nguest:"+guestToken)}
	synctest.Test(t, func(t *testing.T) {
		ctx, rig := t.Context(), newDemoRig(t, 1)
		first := rig.start(set...)
		alice, guest := colleague{rig.start(set...), operatorToken}, colleague{first, guestToken} // alice asks the standby
		time.Sleep(2 * time.Minute)

		var brokers brokersDocument
		var bundles, direct bundlesDocument
		guest.decode("brokers", &brokers)
		guest.decode("bundles --sort name", &bundles)
		if err := json.Unmarshal([]byte(rig.command("bundles", "--sort", "name", "-o", "json")), &direct); err != nil ||
			len(direct.Bundles) != len(bundles.Bundles) || brokers.Leader == "" {
			t.Fatalf("%d bundles, and %d directly (%v); the leader is %q", len(bundles.Bundles), len(direct.Bundles), err,
				brokers.Leader)
		}
		var list struct{ Topics []struct{ Topic string } }
		guest.decode("topics --limit 1", &list)
		bundle, topic, other := bundles.Bundles[0], list.Topics[0].Topic, brokers.Brokers[0].ID
		if other == bundle.Owner {
			other = brokers.Brokers[1].ID
		}
		short, _, _ := strings.Cut(other, ":")
		for line, want := range map[string]string{
			"brokers": "UTIL", "brokers -o wide": other, "bundles --broker " + short: "OWNER", "topics": "TOPIC",
			"topics --broker " + short: "TOPIC", "topics " + topic: "PRODUCER", "plan": "No moves are planned",
			"plan --details": "UTILIZATION", "plan -o yaml": "balance:", "log": "outcome", "log --details": "outcome",
			"log -o json -n 1": `"kind"`, "log --kind incident": "incident", "log --since 2100-01-01": "no matching record",
			"explain " + short: short, "explain " + topic: "/0x", "explain BROKER_DELAYED": "BROKER_DELAYED",
			"restart-gate --wait 10m": "It is safe",
		} {
			guest.says(ctx, line, exitOK, want)
		}
		guest.says(ctx, "restart-gate --brokers 99", exitPlanned, "99 are expected")
		guest.says(ctx, "bundles --broker nobody:1", exitError, "nobody:1")
		guest.says(ctx, "explain no/such/topic", exitError, "not a topic of a known bundle")

		move := "move " + bundle.Name + " --to " + short + " --execute --reason test"
		drain := "drain " + short + " --execute --reason test"
		for _, line := range []string{"pause", "resume", "approve 1-1", "undrain " + short, move, drain} {
			guest.says(ctx, line, exitError, `User "guest" is read-only`)
		}
		for _, token := range []string{"", "wrong-0123456789"} {
			for _, line := range []string{"brokers", "log", "pause", "restart-gate --wait 1h"} {
				colleague{first, token}.says(ctx, line, exitError, "denies access", "ballastApiTokenFile")
			}
			colleague{first, token}.says(ctx, "plan -o json", exitError, `"setting": "ballastApiTokenFile"`)
		}
		for _, line := range []string{"doctor", "whatif", "release", "run", "drain " + short, "plan --wait 1s",
			drain + " --decommission", "unload public/default --execute --reason test", "bundles --sort long"} {
			alice.says(ctx, line, exitError, "cannot serve")
		}
		alice.says(ctx, "drain "+short+" --execute", exitError, "--reason is missing")
		alice.says(ctx, "approve 1-1", exitError, "1-1")

		following, stop := context.WithCancel(ctx)
		followed := make(chan string)
		go func() { followed <- guest.says(following, "log -f --kind command", exitOK) }()
		alice.says(ctx, "pause --for 2h --reason lunch", exitOK)
		alice.says(ctx, move, exitOK, "moved from ", " to "+short)
		var drained operate.Result
		alice.decode(drain+" --accept fencing --allow-topic-loss", &drained)
		guest.says(ctx, "log --kind command -n 1 -o json", exitOK, `"accept":["fencing","topic-loss"]`)
		time.Sleep(time.Minute)
		guest.says(ctx, "brokers", exitOK, "drain active")
		out := rig.command("bundles", "--broker", other)
		if len(drained.Outcomes) == 0 || strings.Count(out, "/0x") != strings.Count(out, "pulsar/system/0x") {
			t.Errorf("the drain moved %d bundles, and left %s", len(drained.Outcomes), out)
		}
		alice.says(ctx, drain, exitOK, "is empty")
		alice.says(ctx, "undrain "+short, exitOK)
		var now struct{ Pause struct{ Until int64 } }
		if first.get(guestToken, "now", &now); time.Until(time.UnixMilli(now.Pause.Until)).Round(time.Hour) != 2*time.Hour {
			t.Errorf("the pause lasts until %v", time.UnixMilli(now.Pause.Until))
		}
		alice.says(ctx, "resume", exitOK)
		time.Sleep(5 * time.Second)
		stop()
		if out := <-followed; strings.Count(out, "command pause by alice") != 1 || !strings.Contains(out, "resume") {
			t.Errorf("log -f printed %s", out)
		}
	})
}

func TestAPIPlanShowsWhatAwaitsApproval(t *testing.T) {
	t.Parallel()
	set := []string{"ballastReview=true", "ballastHttpTokenFile=" + secretFile(t, "alice:"+operatorToken)}
	synctest.Test(t, func(t *testing.T) {
		ctx, rig := t.Context(), newDemoRig(t, 1)
		first := rig.start(set...)
		alice, standby := colleague{first, operatorToken}, colleague{rig.start(set...), operatorToken}
		time.Sleep(2 * time.Minute) // until the standby has heard every broker
		var now status.Now
		first.get(operatorToken, "now", &now)
		awaits := "Plan " + now.Review + " is awaiting"
		for _, c := range []colleague{alice, standby} {
			c.says(ctx, "plan", exitPlanned, awaits, "bundles would move")
			c.says(ctx, "plan --details", exitPlanned, awaits, "ACTION", "/0x")
		}
		alice.says(ctx, "approve "+now.Review, exitOK, "Approved")
	})
}

func TestAPIAddressAndToken(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/moved") {
			w.Header().Set("Location", "/")
			w.WriteHeader(http.StatusTemporaryRedirect)
			return
		}
		http.Error(w, "got ["+r.Header.Get("Authorization")+"]", http.StatusBadGateway)
	}))
	defer server.Close()
	api, file := " --api-url "+server.URL, " --api-token-file "
	for _, c := range []struct{ environ, line, want string }{
		{"", "pause" + api + file + secretFile(t, guestToken+"\n"), "got [Bearer ***]"},
		{"BALLAST_TOKEN=pulsar BALLAST_WEB_SERVICE_URL=" + unreachable, "pause" + api, "got []"},
		{"", "pause" + api + "/moved", "HTTP 307"},
		{"", "pause" + api + file + secretFile(t, "a:"+guestToken+"\nb:"+operatorToken), "one token on one line"},
		{"", "pause" + api + file + secretFile(t, ""), "one token on one line"},
		{"", "pause" + api + file + filepath.Join(t.TempDir(), "none"), "ballastApiTokenFile"},
		{"BALLAST_API_TOKEN=x", "pause" + api + file + secretFile(t, guestToken), "both set"},
		{"", "pause --api-url localhost:8484", "must be https://"},
		{"", "pause --api-url http://me:pw@localhost", "without credentials"},
		{"", "pause --api-url " + unreachable, "(ballastApiUrl) does not answer"},
		{"", "pause -s " + unreachable + api, "remove one"},
		{"BALLAST_API_URL=" + server.URL + " BALLAST_WEB_SERVICE_URL=" + unreachable, "pause", "remove one"},
		{"BALLAST_API_URL=" + server.URL, "pause -s " + unreachable, "(webServiceUrl) does not answer"},
	} {
		fails(t, strings.Fields(c.environ), strings.Fields(c.line), c.want)
	}
}

func TestAPIBrokersWithoutLoadDataAreNotCalledDown(t *testing.T) {
	t.Parallel()
	const verdict = "b1:8080 is not reporting."
	answers := map[string]any{"/api/v1/now": status.Now{Verdict: verdict},
		"/api/v1/brokers": brokersDocument{Brokers: []loadreport.Broker{{ID: "b1:8080", Error: "no load data"}}}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := json.NewEncoder(w).Encode(answers[r.URL.Path]); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	var out bytes.Buffer
	code := (&app{stdout: &out, stderr: &out}).execute(t.Context(), []string{"brokers", "--api-url", server.URL})
	if text := out.String(); code != exitOK || !strings.Contains(text, "is not reporting") ||
		strings.Contains(text, "not responding") {
		t.Errorf("exit code %d:\n%s", code, text)
	}
}

func TestAPIBrokersOfAnOlderInstanceKeepTheirVerdict(t *testing.T) {
	t.Parallel()
	answers := map[string]string{
		"/api/v1/now":     `{"balance": "overloaded", "maxMean": 1.5, "overloaded": [{"broker": "b1:8080"}]}`,
		"/api/v1/brokers": `{"brokers": [{"broker": "b1:8080", "leads": true}]}`}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte(answers[r.URL.Path]))
	}))
	defer server.Close()
	var out, errs bytes.Buffer
	code := (&app{stdout: &out, stderr: &errs}).execute(t.Context(),
		[]string{"brokers", "-o", "json", "--api-url", server.URL})
	var d brokersDocument
	if err := json.Unmarshal(out.Bytes(), &d); err != nil || code != exitOK || d.Balance != "overloaded" ||
		d.Imbalance != 1.5 || len(d.Overloaded) != 1 || d.Leader != "b1:8080" {
		t.Errorf("exit code %d, %v:\n%s%s", code, err, &out, &errs)
	}
}

func TestAPIFlagsExist(t *testing.T) {
	root := newRoot(&app{})
	for name, flags := range apiFlags {
		cmd, _, _ := root.Find([]string{name})
		for flag := range strings.FieldsSeq(flags) {
			if cmd.Flags().Lookup(flag) == nil {
				t.Errorf("ballast %s has no --%s", name, flag)
			}
		}
	}
}
