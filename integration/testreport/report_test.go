package main

import (
	"fmt"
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
	r, err := read(strings.NewReader(td.Input), func(*results, *test) {})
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
		r, err := read(strings.NewReader(strings.Join(lines, "")), func(*results, *test) {})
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
