package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestEveryClusterTestIsInASuite(t *testing.T) {
	source := newSource("../..")
	tests, listed := source.read(source.module+"/integration"), map[string]bool{"TestMain": true}
	for _, g := range append(verify, measure...) {
		for _, test := range strings.Fields(g.tests) {
			name, _, _ := strings.Cut("Test"+test, "/")
			if listed[name] = true; !tests[name] {
				t.Errorf("group %q lists %s, which does not exist", g.name, name)
			}
		}
	}
	for name := range tests {
		if strings.HasPrefix(name, "Test") && !listed[name] {
			t.Errorf("%s is in no group: add it to groups.go", name)
		}
	}
}

func TestSelection(t *testing.T) {
	suite := []group{{name: "a", tests: "A\n\tB/^(x|y)$"}, {name: "old", version: "3.0.7", tests: "C"},
		{name: "m", version: inMemory, pattern: "M"}}
	matches := func(pkg string, name *regexp.Regexp) bool {
		return pkg == "integration" && name.MatchString("TestB") || pkg == "topics/pulsar" && name.MatchString("TestLog")
	}
	for _, c := range []struct{ versions, run, want string }{
		{"", "", "a  ^TestA$|^TestB$/^(x|y)$; old 3.0.7 ^TestC$; m memory M; "},
		{"5.0.1 memory", "", "a 5.0.1 ^TestA$|^TestB$/^(x|y)$; m memory M; "},
		{"", "TestB/(x|Log)", "Clusters  TestB/(x|Log); "},
		{"4.0.7", "TestB/x|Log", "Clusters 4.0.7 TestB/x|Log; Admin client and log 4.0.7 TestB/x|Log; "},
		{"", "Nothing", `RUN "Nothing" matches no long test: integration/testreport/groups.go lists them`},
		{"memory", "TestB", `no selected test runs on VERSION "memory": leave it out`},
		{"4/2", "", `VERSION "4/2" is not valid: use a version like 4.2.4, or memory`},
		{"", "(", "RUN \"(\" is not a pattern as for `go test -run`: error parsing regexp: missing closing ): `(`"},
	} {
		groups, err := selected(suite, strings.Fields(c.versions), c.run, matches)
		got := ""
		if err != nil {
			got = err.Error()
		}
		for _, g := range groups {
			got += fmt.Sprintf("%s %s %s; ", g.name, g.version, g.run())
		}
		if got != c.want {
			t.Errorf("VERSION=%q RUN=%q:\n got %s\nwant %s", c.versions, c.run, got, c.want)
		}
	}
}

// readerFunc runs when the events before it have been handled.
type readerFunc func()

func (f readerFunc) Read([]byte) (int, error) { f(); return 0, io.EOF }

func TestResultsAreKeptAsTheyFinish(t *testing.T) {
	var out strings.Builder
	k := &keeper{path: filepath.Join(t.TempDir(), "m"), commit: "abc", out: &out, document: &verification{},
		outcomes: map[string]int{}}
	event := func(action, test, more string) io.Reader {
		return strings.NewReader(fmt.Sprintf(`{"Action":%q,"Package":"p","Test":%q%s}`+"\n", action, test, more))
	}
	document := func() string {
		text, _ := os.ReadFile(k.path + ".md")
		return string(text)
	}
	err := k.keep("4.2.4", io.MultiReader(event("run", "TestA", ""),
		event("attr", "TestA/x", `,"Key":"pause,_s","Value":"9 (target: at most 5; MISSED)"`),
		event("pass", "TestA/x", `,"Elapsed":61`),
		readerFunc(func() {
			if text := document(); !strings.Contains(text, "| p: A/x | passed |") || strings.Contains(text, "| p: A |") {
				t.Errorf("while TestA is running:\n%s", text)
			}
		}),
		event("pass", "TestA", "")), true)
	if err != nil {
		t.Fatal(err)
	}
	err = k.keep("4.2.4", io.MultiReader(event("output", "TestA/y", `,"Output":"lost 3\n"`), event("fail", "TestA/y", ""),
		event("fail", "TestA", "")), true)
	if text := document(); err != nil || !strings.Contains(text, "A/x | passed") || !strings.Contains(text, "A/y | **f") {
		t.Errorf("after a run of another subtest: %v\n%s", err, text)
	}
	want := `PASS TestA/x (4.2.4, 1m1s)
    pause, s: 9 (target: at most 5; MISSED)
PASS TestA (4.2.4, 0s)
FAIL TestA/y (4.2.4, 0s)
lost 3
FAIL TestA (4.2.4, 0s)
Targets missed: 1
2 passed, 2 failed, 0 skipped`
	if diff := cmp.Diff(want, out.String()+k.counts()); diff != "" {
		t.Errorf("output (-want +got):\n%s", diff)
	}
	if err := k.keep("4.2.4", event("pass", "", ""), false); err == nil {
		t.Error("a run without a test is accepted")
	}
}

func TestSavedEventsAreAdded(t *testing.T) {
	dir := t.TempDir()
	path, file := filepath.Join(dir, "verification"), filepath.Join(dir, "events.json")
	events := `{"Action":"run","Package":"p","Test":"TestA"}` + "\n" + `{"Action":"pass","Package":"p","Test":"TestA"}`
	if err := os.WriteFile(file, []byte(events+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if checkedOut("../..") == "" {
		t.Skip("results name a commit, and this is not a git checkout")
	}
	err := keepSaved("../..", path, []string{"4.2.4=" + file})
	if text, _ := os.ReadFile(path + ".md"); err != nil || !strings.Contains(string(text), "| p: A | passed |") {
		t.Errorf("%v\n%s", err, text)
	}
	if err := keepSaved("../..", path, []string{"verfy"}); err == nil || !strings.Contains(err.Error(), "use verify") {
		t.Errorf("a misspelled suite: %v", err)
	}
}
