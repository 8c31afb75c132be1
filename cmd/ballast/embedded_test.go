package main

import (
	"bufio"
	"errors"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
	"github.com/ballast-lb/ballast/topics"
)

// program makes the program run as a process of its own, with an environment beside that of the test. It is the test's
// own binary, which main_test.go makes the program: nothing need be built, and the
// race detector is in it if it is in the test.
func program(t *testing.T, environ []string, args ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, args...)
	cmd.Env = append(append(cmd.Environ(), asProgram+"=1"), environ...)
	return cmd
}

// The program, run as a user does, meets a simulated cluster: admin REST over HTTP, no Pulsar.
func TestProgramOnAnEmbeddedCluster(t *testing.T) {
	t.Parallel()
	const roomy = " --set loadBalancerBrokerOverloadedThresholdPercentage=95" // the busiest broker is at about 85%
	for _, step := range []struct {
		args string
		code int
		want string // in what it prints
	}{
		{"version", 0, `^ballast `},
		{"config -o yaml", 0, `key: loadManagerClassName`},
		{"manager show", 0, `run the Modular load manager`},
		{"brokers", 0, `pulsar-broker-5 +11%`},
		{"bundles", 0, `shop/orders/0x`},
		{"doctor" + roomy, 0, `6 brokers are registered and responding`},
		{"plan" + roomy, 2, `Imbalanced: .*\n\d+ bundles would move`},
		{"whatif --lose pulsar-broker-5:8080", 0, `pulsar-broker-5.* lost`},
	} {
		t.Run(step.args, func(t *testing.T) {
			// The cluster stands still between requests, so a shared one would have stale reports for the later steps.
			out, err := program(t, embedded(t), strings.Fields(step.args)...).CombinedOutput()
			code := 0
			if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
				code = exit.ExitCode()
			} else if err != nil {
				t.Fatal(err)
			}
			if code != step.code || !regexp.MustCompile(step.want).Match(out) {
				t.Errorf("exit code %d, want %d and %s:\n%s", code, step.code, step.want, out)
			}
		})
	}
}

// embedded serves the demonstration's cluster as one with the Modular load manager. It gives the
// environment that leads the program there.
func embedded(t *testing.T) []string {
	t.Helper()
	config := simulate.DemoCluster(1)
	config.Kind = simulate.Modular
	_, environment := embeddedCluster(t, config, simulate.EmbeddedOptions{SelfDriven: true})
	return environment
}

func embeddedCluster(t *testing.T, config simulate.Config, o simulate.EmbeddedOptions) (*simulate.Embedded, []string) {
	t.Helper()
	e := warmCluster(t, config, o)
	server := httptest.NewServer(wire.Handler(e))
	t.Cleanup(func() {
		server.CloseClientConnections()
		if err := e.Close(); err != nil {
			t.Error(err)
		}
		server.Close()
	})
	return e, []string{"BALLAST_SERVICE_URL=simulated://" + server.Listener.Addr().String()}
}

// warmCluster is a cluster that has run for the last ten minutes. The caller closes it.
func warmCluster(t *testing.T, config simulate.Config, o simulate.EmbeddedOptions) *simulate.Embedded {
	t.Helper()
	config.Start = time.Now().Add(-10 * time.Minute).UnixMilli()
	cl, err := simulate.New(config)
	if err != nil {
		t.Fatal(err)
	}
	e, err := simulate.NewEmbedded(t.Context(), cl, o)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Advance(t.Context(), 10*time.Minute); err != nil {
		t.Fatal(errors.Join(err, e.Close()))
	}
	return e
}

// publishRecord appends a record to the decision log, as a leader would.
func publishRecord(t *testing.T, c *simulate.Embedded, r engine.Record) {
	t.Helper()
	pub, err := c.Log().Publisher(t.Context(), topics.Decisions, topics.PublishOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer pub.Close()
	if _, err := pub.Publish(t.Context(), r.Key(), mustJSON(r)); err != nil {
		t.Fatal(err)
	}
}

// Whoever types the line that the demonstration prints works on its cluster from a second terminal.
func TestDemoFromASecondTerminal(t *testing.T) {
	t.Parallel()
	demo := program(t, nil, "demo", "--stay", "--listen", "127.0.0.1:0")
	demo.Cancel = func() error { return demo.Process.Signal(os.Interrupt) }
	demo.Stderr = os.Stderr
	out, err := demo.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := demo.Start(); err != nil {
		t.Fatal(err)
	}
	lines, environment := bufio.NewScanner(out), ""
	for lines.Scan() && !strings.HasPrefix(lines.Text(), "The busiest broker") {
		if _, line, found := strings.Cut(lines.Text(), "export "); found {
			environment = line
		}
	}
	if !regexp.MustCompile(`to 1\.[01]\d*x`).MatchString(lines.Text()) {
		t.Errorf("the cluster did not become even: %q", lines.Text())
	}
	for _, step := range []struct{ args, want string }{
		{"plan", `^Balanced: .*\nNo moves are planned`},
		{"brokers", `pulsar-broker-5 .* \d`},
		{"log", `moved from pulsar-broker-0:8080 to`},
		{"explain pulsar-broker-0:8080", `^In total it shed \d\d bundles`},
		{"explain pulsar-broker-0 --all", `Cycle 1: Ballast planned to move .*x its fair share when this was planned`},
		{"explain shop/orders/new", `^The (story|decision log)`},
		{"drain pulsar-broker-1:8080", `bundles would leave pulsar-broker-1`},
		{"pause", `All moves are paused until you resume`},
		{"split HOT --execute", `^Balancing is paused; manual operations still run`},
		{"drain pulsar-broker-1 --execute",
			`ballast undrain pulsar-broker-1.*. Balancing is paused; manual operations still run`},
		{"undrain pulsar-broker-1", `can receive bundles again`},
		{"resume", `no reason given`},
	} {
		if out, _ := program(t, []string{environment}, strings.Fields(step.args)...).CombinedOutput(); !regexp.MustCompile(
			"(?m)" + step.want,
		).Match(
			out,
		) { // plan and drain tell by the exit code, too
			t.Errorf("%s: want %s:\n%s", step.args, step.want, out)
		}
	}
	if err := demo.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	for lines.Scan() { // until it ends
	}
	if err := demo.Wait(); err != nil {
		t.Errorf("after Ctrl-C: %v", err)
	}
}
