// Command testreport runs the long tests of `make verify` and `make measure`. It prints each result as its test
// finishes, and keeps it in bin/verification.md or bin/measurements.md, so an interrupted run loses nothing.
//
//	testreport verify|measure     runs a suite
//	testreport [VERSION=FILE...]  adds saved events of `go test -json` to bin/verification.md, and rewrites it
//
// VERSION lists Pulsar versions to run on instead of the default ("memory" selects the tests that need none). RUN
// selects any long tests, as `go test -run` does. The recordings and plots of surges go to bin/surges, or to
// BALLAST_SURGE_DIR. GROUP selects one group of the suite by its name.
//
// The group Campaign of `make measure` keeps its runs in bin/campaign.json, and plays only those that the product's
// present commit lacks. Its table is printed last, and kept in bin/campaign.md.
package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := runSuite(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

func runSuite(ctx context.Context, args []string) error {
	kept, err := filepath.Abs(cmp.Or(os.Getenv("BALLAST_SURGE_DIR"), "bin/surges"))
	if err != nil {
		return err
	}
	suite, path, env := verify, "bin/verification", []string{"BALLAST_FULL=1", "BALLAST_SURGE_DIR=" + kept}
	switch strings.Join(args, " ") {
	case "verify":
		env = append(env, "BALLAST_SURGES="+cmp.Or(os.Getenv("BALLAST_SURGES"), "1"))
	case "measure":
		suite, path, env = measure, "bin/measurements", append(env, "BALLAST_MEASURE=1")
	default:
		return keepSaved(".", path, args)
	}
	suite, err = named(suite, os.Getenv("GROUP"), os.Getenv("RUN"))
	if err != nil {
		return err
	}
	groups, err := selected(suite, strings.Fields(os.Getenv("VERSION")), os.Getenv("RUN"), newSource(".").matches)
	if err != nil {
		return err
	}
	k, err := newKeeper(".", path, machine(), os.Stdout)
	if err != nil {
		return err
	}
	ledgers, err := openCampaigns(groups)
	if err != nil {
		return err
	}
	begun, took, errs := time.Now(), make([]time.Duration, len(groups)), make([]error, len(groups))
	if os.Getenv("BALLAST_BINARY") == "" {
		dir, err := os.MkdirTemp("", "ballast-program-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		program, err := buildProgram(ctx, dir)
		if err != nil {
			return err
		}
		env = append(env, "BALLAST_BINARY="+program)
	}
	for i, g := range groups {
		started := time.Now()
		if g.campaign {
			errs[i] = runCampaign(ctx, ledgers[i], g, env, k)
		} else {
			errs[i] = runGroup(ctx, g, env, k)
		}
		took[i] = time.Since(started)
	}
	fmt.Println()
	for i, g := range groups {
		fmt.Printf("%8v  %s (%s)\n", took[i].Round(time.Second), g.name, cmp.Or(g.version, defaultVersion))
	}
	fmt.Printf("%8v  in all; the results are in %s.md\n%s\n", time.Since(begun).Round(time.Second), path, k.counts())
	for _, ledger := range ledgers {
		fmt.Print("\n", ledger.Table())
	}
	return errors.Join(errs...)
}

// named returns the group of a suite that has a name, or all groups for "". A pattern would replace its tests.
func named(suite []group, name, pattern string) ([]group, error) {
	if name == "" {
		return suite, nil
	}
	if pattern != "" {
		return nil, fmt.Errorf("GROUP %q and RUN %q both select tests: set only one", name, pattern)
	}
	var names []string
	for _, g := range suite {
		if strings.EqualFold(g.name, name) {
			return []group{g}, nil
		}
		names = append(names, g.name)
	}
	return nil, fmt.Errorf("GROUP %q is not in this suite: use one of %q", name, names)
}

func machine() string {
	return fmt.Sprintf("%s %s/%s, %d processors", runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
}

// keepSaved adds files of events, each given as VERSION=FILE, to the document of a source tree.
func keepSaved(root, path string, runs []string) error {
	k, err := newKeeper(root, path, machine(), io.Discard)
	if err != nil {
		return err
	}
	for _, arg := range runs {
		version, file, _ := strings.Cut(arg, "=")
		if file == "" {
			return fmt.Errorf("unknown argument %q: use verify, measure or VERSION=FILE, like 4.2.4=events.json", arg)
		}
		events, err := os.ReadFile(file)
		if err == nil {
			err = k.keep(version, bytes.NewReader(events), false)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", arg, err)
		}
	}
	return k.document.write(path)
}
