// Command testreport keeps what the tests measured at full length: it takes the events of `go test -json` into
// bin/verification.json and writes bin/verification.md from it. Tests that are gone from the source are dropped.
//
//	testreport VERSION=FILE...  takes saved events of a run on that version of Pulsar (memory: on none)
//	testreport                  only writes the document anew
package main

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"
)

func main() {
	machine := fmt.Sprintf("%s %s/%s, %d processors", runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
	if err := update(".", "bin/verification", machine, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

// update takes runs, each as VERSION=FILE, into the document of a source tree, whose path is without .json and .md.
func update(root, document, machine string, runs []string) error {
	d, err := load(document + ".json")
	if err != nil {
		return err
	}
	commit := checkedOut(root)
	for _, arg := range runs {
		version, path, named := strings.Cut(arg, "=")
		if !named || path == "" {
			return fmt.Errorf("%s: it should be VERSION=FILE, like 4.2.4=events.json", arg)
		}
		r, err := readFile(path)
		if err != nil {
			return err
		}
		date := cmp.Or(r.began, time.Now())
		if err := d.merge(version, r, run{commit: commit, machine: machine, date: date}); err != nil {
			return fmt.Errorf("%s: %w", arg, err)
		}
	}
	d.tidy(newSource(root).has)
	return d.write(document)
}

func readFile(path string) (*results, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return read(file)
}
