package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// buildProgram builds the program under test into a directory, once for all groups, and returns its path.
func buildProgram(ctx context.Context, dir string) (string, error) {
	path := filepath.Join(dir, "ballast")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", path, "./cmd/ballast").CombinedOutput(); err != nil {
		return "", fmt.Errorf("building the program: %w\n%s", err, out)
	}
	return path, nil
}

// runGroup runs a group's tests with additional environment variables, and hands their events to the keeper.
func runGroup(ctx context.Context, g group, env []string, k *keeper) error {
	version, packages := cmp.Or(g.version, defaultVersion), g.packages
	if packages == nil {
		packages = onClusters
	}
	args := []string{"test", "-json", "-tags", "integration", "-vet=off", "-count=1", "-p", "1", "-timeout", "24h",
		"-run", g.run()}
	if slices.Equal(packages, onClusters) {
		args = append(args, "-o", "bin/integration.test") // so that the next group need not link it again
	}
	for _, pkg := range packages {
		args = append(args, "./"+pkg)
	}
	if slices.Equal(packages, onACluster) {
		args = append([]string{"run", "./integration/cluster", "--", "go"}, args...)
	}
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env = slices.Concat(os.Environ(), env, []string{"BALLAST_PULSAR_VERSION=" + version})
	cmd.Stderr, cmd.WaitDelay = os.Stderr, time.Minute
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // `go test` does not pass a signal on to the tests
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	events, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		err = k.keep(version, events, strings.Contains(g.run(), "/"))
		_, drained := io.Copy(io.Discard, events)
		err = errors.Join(err, drained, cmd.Wait())
	}
	if err != nil {
		return fmt.Errorf("%s (%s): %w", g.name, version, err)
	}
	return nil
}
