// Command latencyplot draws the clients' latency in one surge of TestLimitedLinks, under Ballast and under Pulsar:
//
//	go run ./integration/latencyplot BALLAST_RUN PULSAR_RUN 'surge-140 #1' >docs/surge.svg
//
// Each run is a directory with a truth.csv. A fourth argument names the surge of Pulsar's run, if it is another.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "latencyplot:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 3 && len(args) != 4 {
		return errors.New("usage: latencyplot BALLAST_RUN PULSAR_RUN SURGE [PULSAR_SURGE]")
	}
	ballast, err := load(args[0], args[2])
	if err != nil {
		return err
	}
	pulsar, err := load(args[1], args[len(args)-1])
	if err != nil {
		return err
	}
	_, err = fmt.Print(plot(ballast, pulsar))
	return err
}

func load(dir, name string) (surge, error) {
	file, err := os.Open(filepath.Join(dir, "truth.csv"))
	if err != nil {
		return surge{}, err
	}
	defer file.Close()
	s, err := readSurge(file, name)
	if err != nil {
		return surge{}, fmt.Errorf("%s: %w", file.Name(), err)
	}
	return s, nil
}
