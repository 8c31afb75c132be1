package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// asProgram is set in the environment of a test's own binary that is to be the program: see program.
const asProgram = "TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
	}
	// The first lookup makes the resolver's shared state. Inside a synctest bubble, that would crash all later ones.
	_, _ = net.LookupHost("localhost")
	goleak.VerifyTestMain(m)
}

// ballast runs the program with an environment and arguments.
func ballast(t *testing.T, environ []string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	var out, errs bytes.Buffer
	code = runTested(t, args, environ, &out, &errs)
	return out.String(), errs.String(), code
}

func TestDemoMakesTheClusterEven(t *testing.T) {
	t.Parallel()
	stdout, stderr, code := ballast(t, nil, "demo", "--listen", "127.0.0.1:0")
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, stderr)
	}
	last := regexp.MustCompile(`went from ([0-9.]+)x to ([0-9.]+)x its fair share.\n$`).FindStringSubmatch(stdout)
	if last == nil {
		t.Fatalf("the last line is not the summary:\n%s", stdout[max(0, len(stdout)-400):])
	}
	if last[1] < "2" || last[2] > "1.25" {
		t.Errorf("from %s to %s: want from above 2 to at most 1.25", last[1], last[2])
	}
}

// In a terminal nothing moves until somebody has seen the page.
func TestDemoLetsPeopleLookFirst(t *testing.T) {
	t.Parallel()
	in, out := io.Pipe()
	a := &app{stdout: out, stderr: io.Discard}
	newRoot(a)
	ended := make(chan error, 1)
	go func() {
		err := a.demo(t.Context(), demoOptions{listen: "127.0.0.1:0", look: time.Hour, glance: time.Millisecond})
		out.CloseWithError(cmp.Or(err, io.EOF))
		ended <- err
	}()
	lines, said := bufio.NewScanner(in), ""
	for lines.Scan() {
		said += lines.Text() + "\n"
		if _, address, found := strings.Cut(lines.Text(), "browser:"); found {
			visitor, err := net.Dial("tcp", strings.TrimPrefix(strings.TrimSpace(address), "http://"))
			if err != nil {
				t.Fatal(err)
			}
			defer visitor.Close()
		}
	}
	if err := <-ended; err != nil || !strings.Contains(said,
		"Balancing starts 1ms after you open the dashboard, or in 1h0m0s") {
		t.Errorf("%v:\n%s", err, said)
	}
}

func TestDemoCanBeStopped(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if code := run(ctx, []string{"demo", "--listen", "127.0.0.1:0"}, nil, &bytes.Buffer{}, &bytes.Buffer{}); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

func TestConfigSaysWhereValuesComeFrom(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ballast.conf")
	if err := os.WriteFile(file, []byte("loadBalancerBrokerLoadTargetStd=0.1\nballastMode=observe\ntoken=secret-one\n"),
		0o600); err != nil {
		t.Fatal(err)
	}
	stdout, stderr, code := ballast(t, []string{"BALLAST_MODE=advise", "BALLAST_CONFIG=" + file}, "config",
		"--offline", "-o", "json",
		"--set", "ballastCycleInterval=5s", "--service-url", "pulsar://elsewhere:6650")
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, stderr)
	}
	if strings.Contains(stdout, "secret-one") {
		t.Error("a secret is shown")
	}
	var doc configOutput
	if err := json.Unmarshal([]byte(stdout), &doc); err != nil {
		t.Fatal(err)
	}
	got := map[string]configValue{}
	for _, v := range doc.Settings {
		got[v.Key] = v
	}
	for key, want := range map[string]configValue{
		"loadBalancerBrokerLoadTargetStd": {Value: "0.1", Origin: "file"},
		"ballastMode":                     {Value: "advise", Origin: "environment"},
		"ballastCycleInterval":            {Value: "5s", Origin: "flag"},
		"serviceUrl":                      {Value: "pulsar://elsewhere:6650", Origin: "flag"},
		"loadBalancerTransferEnabled":     {Value: "true", Origin: "default"},
		"token":                           {Value: "***", Origin: "file"},
	} {
		if v := got[key]; v.Value != want.Value || v.Origin != want.Origin {
			t.Errorf("%s is %q from %s (%s), want %q from %s", key, v.Value, v.Origin, v.Where, want.Value, want.Origin)
		}
	}
	table, _, code := ballast(t, nil, "config", "--offline", "--all=false", "--set", "ballastMode=observe")
	if code != 0 || strings.Count(table, "\n") < 2 || strings.Contains(table, "loadBalancerTransferEnabled") {
		t.Errorf("exit code %d, with --all=false:\n%s", code, table)
	}
	yaml, _, code := ballast(t, nil, "config", "--offline", "-o", "yaml")
	if code != 0 || !strings.Contains(yaml, "key: ballastMode") {
		t.Errorf("exit code %d, as YAML:\n%s", code, yaml[:min(400, len(yaml))])
	}
}

func TestConformanceCommand(t *testing.T) {
	dir := "../../internal/sim/conformance/testdata/"
	stdout, stderr, code := ballast(t, nil, "conformance", dir+"resource_usage.jsonl.gz", dir+"state_transitions.jsonl.gz")
	if code != 0 || !regexp.MustCompile(`resource_usage\s+200/200\n`).MatchString(stdout) {
		t.Errorf("exit code %d: %s%s", code, stdout, stderr)
	}
	for name, line := range map[string]string{
		"a difference": `{"kind":"resource_usage","seed":1,"case":0,"scenario":"x","config":{},"input":{"a":[1,2],"b":[1,2]},"output":{"percentUsageA":51}}`,
		"unknown kind": `{"kind":"tea_leaves","seed":1,"case":0,"scenario":"x","config":{},"input":{},"output":{}}`,
		"garbage":      `{"kind":`,
	} {
		file := filepath.Join(t.TempDir(), "v.jsonl")
		if err := os.WriteFile(file, []byte(line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if stdout, stderr, code := ballast(t, nil, "conformance", file); code != 1 || stdout+stderr == "" {
			t.Errorf("%s: exit code %d: %s%s", name, code, stdout, stderr)
		}
	}
	if _, stderr, code := ballast(t, nil, "conformance", dir+"absent.jsonl"); code != 1 ||
		!strings.Contains(stderr, "absent.jsonl") {
		t.Errorf("a file that is not there: exit code %d: %s", code, stderr)
	}
	if _, stderr, code := ballast(t, nil, "conformance", "--pulsar", "3.3.3", dir+"resource_usage.jsonl.gz"); code != 1 ||
		!strings.Contains(stderr, "3.3.3") {
		t.Errorf("a version without vectors: exit code %d: %s", code, stderr)
	}
}

func TestACancellationThatNobodyAskedForIsAFailure(t *testing.T) {
	waits := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	err := together(t.Context(), waits, func(context.Context) error { return fmt.Errorf("lock: %w", context.Canceled) })
	if err == nil || errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "lock") {
		t.Errorf("got %v, want a failure that names its cause", err)
	}
	stopped, stop := context.WithCancel(t.Context())
	if stop(); !errors.Is(together(stopped, waits, waits), context.Canceled) {
		t.Error("a requested stop is a failure")
	}
}

func TestVersionAndCompletion(t *testing.T) {
	if stdout, _, code := ballast(t, nil, "version"); code != 0 ||
		!regexp.MustCompile(`^ballast [1-9]\d*\.\d+\.\d+\S* go`).MatchString(stdout) {
		t.Errorf("version: exit code %d: %s", code, stdout)
	}
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		if stdout, _, code := ballast(t, nil, "completion", shell); code != 0 || !strings.Contains(stdout, "ballast") {
			t.Errorf("completion %s: exit code %d", shell, code)
		}
	}
}

func TestUsageErrors(t *testing.T) {
	for _, tc := range []struct {
		args []string
		want string
	}{
		{[]string{"plna"}, `"plna"`},
		{[]string{"stauts"}, "ballast status"},
		{[]string{"stop"}, "ballast pause"},
		{[]string{"get", "brokers"}, "ballast brokers"},
		{[]string{"top"}, "ballast monitor"},
		{[]string{"drain", "a", "--dry-run"}, "nothing is changed without --execute"},
		{[]string{"whatif", "--remove", "1"}, "--lose BROKER"},
		{[]string{"plan", "--verbose"}, "ballast plan --help"},
		{[]string{"move", "t/n/0x0_0x1", "b"}, "BUNDLE|TOPIC --to BROKER"},
		{[]string{"plan", "-o", "xml"}, `--output is "xml": it must be table, wide, json or yaml`},
		{[]string{"monitor", "--interval", "1ms"}, "--interval is 1ms: it must be 1s or more"},
		{[]string{"log", "--last", "x"}, `--last is "x": it must be a whole number`},
		{[]string{"drain", "b", "--follow", "5"}, `--follow is "5": it must be a duration with a unit, such as 30s or 5m`},
		{[]string{"config", "--offline", "-c", "a.conf", "-c", "b.conf"}, `it is "a.conf" already; merge the files`},
		{[]string{"tail", "lode"}, `topic is "lode"`},
		{[]string{"tail", "--from", "begin"}, `--from is "begin"`},
		{[]string{"config", "--offline", "--set", "ballastMode"}, "it must be key=value"},
	} {
		_, stderr, code := ballast(t, nil, tc.args...)
		if code != 1 || !strings.Contains(stderr, tc.want) {
			t.Errorf("%q: exit code %d, %q; want 1 and %q", tc.args, code, stderr, tc.want)
		}
	}
}

func TestOneAddressIsEnough(t *testing.T) {
	for web, want := range map[string]string{
		"http://pulsar:8080": "pulsar://pulsar:6650", "https://a:8443,https://[::1]:8443/": "pulsar+ssl://a:6651,[::1]:6651",
	} {
		if stdout, stderr, _ := ballast(t, nil, "config", "--offline", "-s",
			web); !strings.Contains(strings.Join(strings.Fields(stdout), " "), "serviceUrl default "+want) {
			t.Errorf("%s: want %s: %s%s", web, want, stdout, stderr)
		}
	}
}
