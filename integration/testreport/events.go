package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// event is a line of `go test -json` (go doc test2json).
type event struct {
	Time       time.Time
	Action     string
	Package    string
	Test       string
	Elapsed    float64
	Output     string
	Key, Value string // of the action attr
}

// test is what is known of one test, or of a package where the name is empty.
type test struct {
	pkg, name string
	outcome   string // pass, fail, skip; "" while it runs
	elapsed   float64
	output    []string
	figures   []figure
}

type figure struct{ name, value string }

// results are the tests of one run in the order in which they began.
type results struct {
	began time.Time // of the first event; zero if the events have no times
	tests []*test
	index map[[2]string]*test
}

func (r *results) get(pkg, name string) *test {
	key := [2]string{pkg, name}
	t := r.index[key]
	if t == nil {
		t = &test{pkg: pkg, name: name}
		r.index[key] = t
		r.tests = append(r.tests, t)
	}
	return t
}

// read takes events in, and calls finished whenever a test or package has ended. Other lines are ignored, and the
// compiler's go to standard error. A test whose end is never told has failed.
func read(in io.Reader, finished func(*results, *test)) (*results, error) {
	r := &results{index: map[[2]string]*test{}}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil || e.Package == "" {
			if e.Action == "build-output" {
				fmt.Fprint(os.Stderr, e.Output)
			}
			continue
		}
		if r.began.IsZero() {
			r.began = e.Time
		}
		t := r.get(e.Package, e.Test)
		switch e.Action {
		case "output":
			t.output = append(t.output, e.Output)
		case "attr":
			t.figures = append(t.figures, figure{strings.ReplaceAll(e.Key, "_", " "), e.Value})
		case "pass", "fail", "skip":
			t.outcome, t.elapsed = e.Action, e.Elapsed
			finished(r, t)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("reading the events: %w", err)
	}
	for _, t := range r.tests {
		if t.outcome == "" {
			t.outcome = "fail"
			finished(r, t)
		}
	}
	return r, nil
}

// reason is what a skipped test said, without the position in the source.
func (t *test) reason() string {
	var words []string
	for _, line := range t.output {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "=== ") || strings.HasPrefix(line, "--- ") {
			continue
		}
		if position, rest, ok := strings.Cut(line, ": "); ok && strings.Contains(position, ".go:") {
			line = rest
		}
		words = append(words, line)
	}
	if len(words) == 0 {
		return "no reason given"
	}
	const most = 200 // a property test may log its whole input before it skips
	reason := []rune(strings.Join(words, " "))
	if len(reason) > most {
		return string(reason[:most]) + "..."
	}
	return string(reason)
}

// blamed says whether a failed package has a failed test that explains it.
func (r *results) blamed(pkg string) bool {
	return slices.ContainsFunc(r.tests, func(t *test) bool { return t.pkg == pkg && t.name != "" && t.outcome == "fail" })
}
