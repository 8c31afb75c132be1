package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/google/go-cmp/cmp"
)

// Each file in testdata is a dialogue: events as `go test -json` prints them, then the document with them. "merge
// version=V commit=C date=D" takes events in, "tidy have=(pkg.Test...)" drops the tests that are not named.
func TestReport(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		d := &verification{}
		datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string {
			switch td.Cmd {
			case "merge":
				return mergeStep(t, d, td)
			case "tidy":
				var have []string
				td.ScanArgs(t, "have", &have)
				d.tidy(func(pkg, test string) bool { return slices.Contains(have, pkg+"."+test) })
				return body(d)
			case "json":
				text, err := d.json()
				if err != nil {
					t.Fatal(err)
				}
				return string(text)
			}
			t.Fatalf("unknown command %s", td.Cmd)
			return ""
		})
	})
}

// mergeStep shows the tables of the document after a merge, or the error.
func mergeStep(t *testing.T, d *verification, td *datadriven.TestData) string {
	var version, date string
	run := run{machine: "go1.26 linux/amd64, 2 processors"}
	td.ScanArgs(t, "version", &version)
	td.MaybeScanArgs(t, "commit", &run.commit)
	td.ScanArgs(t, "date", &date)
	var err error
	if run.date, err = time.Parse(precision, date); err != nil {
		t.Fatal(err)
	}
	r, err := read(strings.NewReader(td.Input))
	if err != nil {
		t.Fatal(err)
	}
	if err := d.merge(version, r, run); err != nil {
		return err.Error()
	}
	return body(d)
}

// body is the document without its head.
func body(d *verification) string {
	if _, tables, found := strings.Cut(d.markdown(), "\n## "); found {
		return "## " + tables
	}
	return "no version"
}

// Saved runs become the document; the time is that of the run, tests that the source lost are dropped.
func TestMergeFiles(t *testing.T) {
	dir := t.TempDir()
	put := func(name, text string) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	git := func(args ...string) {
		t.Helper()
		args = append([]string{"-C", dir, "-c", "user.name=t", "-c", "user.email=t@example.org"}, args...)
		if out, err := exec.Command("git", args...).CombinedOutput(); err != nil {
			t.Fatalf("git %v: %v\n%s", args, err, out)
		}
	}
	put("go.mod", "module example.org/ballast\n")
	source := put("p/p_test.go", "package p\n\nfunc TestA() {}\n\nfunc TestB() {}\n")
	one := put("one.json", `{"Time":"2026-11-30T02:40:31.5Z","Action":"pass","Package":"example.org/ballast/p","Test":"TestA","Elapsed":1}`)
	two := put("two.json", `{"Time":"2026-12-01T02:40:31.5Z","Action":"fail","Package":"example.org/ballast/p","Test":"TestB","Elapsed":2}`)
	path := filepath.Join(dir, "v")
	runs := []string{"4.2.4=" + one, "5.0.1=" + two}
	if err := update(dir, path, "m", runs); err == nil || !strings.Contains(err.Error(), "no checkout of git") {
		t.Errorf("outside of git: %v", err)
	}
	git("init", "-q")
	git("add", ".")
	git("commit", "-q", "-m", "all")
	document := func(runs ...string) string {
		t.Helper()
		if err := update(dir, path, "m", runs); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(path + ".md")
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	text := document(runs...)
	for _, want := range []string{
		"## Pulsar 4.2.4\n\n1 passed, 0 failed. Ran on m.", "| p: A | passed | 1.0 |  | 2026-11-30 02:40 | ",
		"## Pulsar 5.0.1\n\n0 passed, 1 failed. Ran on m.", "| p: B | **failed** | 2.0 |  | 2026-12-01 02:40 | ",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the document has no %q:\n%s", want, text)
		}
	}
	if err := os.WriteFile(source, []byte("package p\n\nfunc TestA() {}\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if text := document(); strings.Contains(text, "5.0.1") || !strings.Contains(text, "p: A") {
		t.Errorf("with TestB gone:\n%s", text)
	}
	for _, bad := range []string{"4.2.4", "=" + one, "4.2.4=", "4 2=" + one, "4.2.4=" + filepath.Join(dir, "none.json")} {
		if err := update(dir, path, "m", []string{bad}); err == nil ||
			!strings.Contains(err.Error(), strings.TrimPrefix(bad, "4.2.4=")) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func TestLongReasonIsCut(t *testing.T) {
	wordy := &test{output: []string{"    a_test.go:1: " + strings.Repeat("ü", 300)}}
	if got := wordy.reason(); got != strings.Repeat("ü", 200)+"..." {
		t.Errorf("reason of a test that said much: %q", got)
	}
}

// TestMergeSubtests: a run of some subtests replaces these, and leaves the others of their test.
func TestMergeSubtests(t *testing.T) {
	line := func(at, what, test string) string {
		return fmt.Sprintf(`{"Time":"2026-11-30T%s:00Z","Action":%q,"Package":"p","Test":%q,"Elapsed":1}`+"\n",
			at, what, test)
	}
	var d verification
	take := func(at string, lines ...string) {
		t.Helper()
		r, err := read(strings.NewReader(strings.Join(lines, "")))
		if err != nil {
			t.Fatal(err)
		}
		date, err := time.Parse(precision, "2026-11-30T"+at+"Z")
		if err != nil {
			t.Fatal(err)
		}
		if err := d.merge("4.2.4", r, run{commit: at, machine: "m", date: date}); err != nil {
			t.Fatal(err)
		}
	}
	take("01:00", line("01:00", "pass", "TestA/x"), line("01:00", "pass", "TestA/y"), line("01:00", "pass", "TestA"))
	take("02:00", line("02:00", "fail", "TestA/y"), line("02:00", "pass", "TestA/z"))
	got := map[string]string{}
	for _, r := range d.version("4.2.4").Tests {
		got[r.Test] += r.Result + " " + r.Commit
	}
	want := map[string]string{"TestA": "pass 01:00", "TestA/x": "pass 01:00", "TestA/y": "fail 02:00",
		"TestA/z": "pass 02:00"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("rows (-want +got):\n%s", diff)
	}
	take("03:00", line("03:00", "pass", "TestA/x"), line("03:00", "pass", "TestA"))
	if n := len(d.version("4.2.4").Tests); n != 2 {
		t.Errorf("after a run of the whole test there are %d rows, want 2", n)
	}
}
