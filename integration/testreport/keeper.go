package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// keeper prints results as they arrive and writes them to a document. Several groups can use it at once.
type keeper struct {
	path            string // without .json and .md
	commit, machine string
	out             io.Writer

	mu       sync.Mutex
	document *verification
	outcomes map[string]int
	missed   int
	finished []*test // since the last take
}

// newKeeper opens the document of a source tree, and drops the tests that the source no longer has.
func newKeeper(root, path, machine string, out io.Writer) (*keeper, error) {
	d, err := load(path + ".json")
	if err != nil {
		return nil, err
	}
	d.tidy(newSource(root).has)
	k := &keeper{path: path, commit: checkedOut(root), machine: machine, out: out, document: d,
		outcomes: map[string]int{}}
	if k.commit == "" {
		return nil, errors.New("results name the commit that was tested: run this in a git checkout")
	}
	return k, os.MkdirAll(filepath.Dir(path), 0o755)
}

// keep reads the events of `go test -json` until they end. partial says that the run selects subtests, so the
// results of the other subtests stay. It is an error if no test ran.
func (k *keeper) keep(version string, events io.Reader, partial bool) error {
	var errs []error
	ran := false
	_, err := read(events, func(r *results, t *test) {
		k.mu.Lock()
		defer k.mu.Unlock()
		ran = ran || t.name != ""
		k.finished = append(k.finished, t)
		k.print(version, r, t)
		errs = append(errs, k.document.merge(version, r, run{k.commit, k.machine, r.began, partial}),
			k.document.write(k.path))
	})
	if !ran {
		errs = append(errs, errors.New("no test ran"))
	}
	return errors.Join(append(errs, err)...)
}

// take returns the test of a name if it has finished since the last call, or nil.
func (k *keeper) take(name string) (found *test) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, t := range k.finished {
		if t.name == name {
			found = t
		}
	}
	k.finished = nil
	return found
}

func (k *keeper) print(version string, r *results, t *test) {
	if t.name == "" && (t.outcome != "fail" || r.blamed(t.pkg)) {
		return
	}
	k.outcomes[t.outcome]++
	name := t.name
	if name == "" {
		name = t.pkg
	}
	fmt.Fprintf(k.out, "%s %s (%s, %v)\n", strings.ToUpper(t.outcome), name, version,
		time.Duration(t.elapsed)*time.Second)
	for _, f := range t.figures {
		fmt.Fprintf(k.out, "    %s: %s\n", f.name, f.value)
		if strings.HasSuffix(f.value, missedSuffix) {
			k.missed++
		}
	}
	if t.outcome == "fail" {
		fmt.Fprint(k.out, strings.Join(t.output, ""))
	}
}

// missedSuffix ends the figures of harness.Target that miss their target.
const missedSuffix = "; MISSED)"

// counts sums up this run.
func (k *keeper) counts() string {
	s := fmt.Sprintf("%d passed, %d failed, %d skipped", k.outcomes["pass"], k.outcomes["fail"], k.outcomes["skip"])
	if k.missed > 0 {
		return fmt.Sprintf("Targets missed: %d\n%s", k.missed, s)
	}
	return s
}
