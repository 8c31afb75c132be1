package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/integration/campaign"
)

func TestOnlyTheProductChangesTheMeasuredCommit(t *testing.T) {
	root := t.TempDir()
	git := func(args ...string) {
		t.Helper()
		args = append([]string{"-C", root, "-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)
		if out, err := exec.Command("git", args...).CombinedOutput(); err != nil {
			t.Fatalf("git %v: %v\n%s", args, err, out)
		}
	}
	git("init")
	last := ""
	for _, c := range []struct {
		file    string
		product bool
	}{{"cmd/main.go", true}, {"README.md", false}, {"cmd/main_test.go", false}, {"integration/harness/a.go", false},
		{"internal/a/testdata/b.go", false}, {"internal/a/a.go", true}, {"go.mod", true}} {
		path := filepath.Join(root, c.file)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := productCommit(root); (err != nil) != c.product {
			t.Errorf("an uncommitted %s gives the error %v", c.file, err)
		}
		git("add", c.file)
		git("commit", "-m", c.file)
		commit, err := productCommit(root)
		if err != nil || (commit != last) != c.product {
			t.Errorf("%s changes the commit from %q to %q; error %v", c.file, last, commit, err)
		}
		last = commit
	}
}

func TestARunsEventsBecomeItsResult(t *testing.T) {
	const name = "TestCampaign/link-1-Pulsar"
	k := &keeper{path: filepath.Join(t.TempDir(), "m"), commit: "abc", out: io.Discard, document: &verification{},
		outcomes: map[string]int{}}
	events := strings.ReplaceAll(`{"Action":"attr",TEST,"Key":"clients_waited,_s","Value":"31.5"}
{"Action":"attr",TEST,"Key":"clients_recovered","Value":"true"}
{"Action":"attr",TEST,"Key":"idle_CPU_of_the_host,_%","Value":"40.0"}
{"Action":"pass",TEST}`, "TEST", `"Package":"p","Test":"`+name+`"`)
	if err := k.keep("4.2.4", strings.NewReader(events), true); err != nil {
		t.Fatal(err)
	}
	want := campaign.Result{Measured: true, Recovered: true, Waited: 31.5, Idle: 40}
	if got := resultOf(k.take(name)); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if k.take(name) != nil {
		t.Error("a repeat that does not build would get the same result")
	}
}
