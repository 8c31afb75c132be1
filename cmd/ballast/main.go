// Command ballast is an event-sourced load manager for Apache Pulsar: it follows a cluster through its system topics,
// explains what should move and why, and moves it when told to.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	_ "golang.org/x/crypto/x509roots/fallback" // an image from scratch has no authorities to trust

	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

// The exit codes.
const (
	exitOK       = 0
	exitError    = 1
	exitPlanned  = 2 // plan: there is something to do; status: there is a warning
	exitCritical = 3 // status
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// a second signal ends the process at once
	context.AfterFunc(ctx, func() { signal.Reset(os.Interrupt, syscall.SIGTERM) })
	ctx, abandon := context.WithCancel(ctx)
	ctx = context.WithValue(ctx, abandonKey{}, abandon)
	code := make(chan int, 1)
	go func() { code <- run(ctx, os.Args[1:], os.Environ(), os.Stdout, os.Stderr) }()
	c := ended(ctx, code, stopLimit(os.Args[1:]), os.Stderr)
	abandon()
	stop()
	os.Exit(c)
}

// stopLimit is how long a command may take to end when it is told to stop: one that only looks has nothing to put in
// order, and the client library gives up a connection that is not answered only after half a minute. 0 = as long as it
// needs.
func stopLimit(args []string) time.Duration {
	cmd, _, err := newRoot(&app{}).Find(args)
	switch {
	case err != nil:
		return 0
	case slices.Contains([]string{"run", "demo", "record"}, cmd.Name()), slices.Contains(actsAtOnce, cmd.Name()):
		return 0
	case slices.ContainsFunc(args, func(s string) bool { return strings.HasPrefix(s, "--execute") }):
		return 0
	}
	return 3 * time.Second
}

// ended waits for the program's exit code, after ctx has ended no longer than the limit.
func ended(ctx context.Context, code <-chan int, limit time.Duration, stderr io.Writer) int {
	if limit == 0 {
		return <-code
	}
	select {
	case c := <-code:
		return c
	case <-ctx.Done():
	}
	select {
	case c := <-code:
		return c
	case <-time.After(limit):
		fmt.Fprintln(stderr, "error: stopped while waiting for the cluster to respond")
		return exitError
	}
}

// exitCode ends the program with a code and without a message.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// exitIf returns an exit code if a condition holds, and otherwise nil.
func exitIf(holds bool, code exitCode) error {
	if holds {
		return code
	}
	return nil
}

// run is the whole program with everything that it depends on passed in.
func run(ctx context.Context, args, environ []string, stdout, stderr io.Writer) int {
	a := &app{environ: environ, stdout: stdout, stderr: stderr, installed: installedConfig}
	return a.execute(ctx, args)
}

// answerStandalone are the commands for which a standalone broker is an answer, and no error.
var answerStandalone = []string{"status", "brokers", "plan", "doctor", "whatif", "watchdog", "show"}

func (a *app) execute(ctx context.Context, args []string) int {
	stdout, stderr := a.stdout, a.stderr
	root := newRoot(a)
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if ctx.Err() != nil {
		err = afterSignal(cmd, err)
	}
	if errors.Is(err, connect.ErrStandalone) && a.output == "table" && slices.Contains(answerStandalone, cmd.Name()) {
		_, err = fmt.Fprintln(a.stdout, err)
	}
	if a.paper != nil {
		err = errors.Join(err, a.paper.End())
	}
	var code exitCode
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &code):
		return int(code)
	}
	fmt.Fprintln(stderr, "error:", withoutUser(err))
	a.encodeContactError(cmd, err)
	return exitError
}

// withoutUser returns the text of an error without the credentials of the addresses in it.
func withoutUser(err error) string { return userInURL.ReplaceAllString(err.Error(), "://***@") }

// userInURL matches the credentials of an address, which an error can quote when it was given in the wrong place.
var userInURL = regexp.MustCompile(`://[^\s/:@]*:[^\s@]*@`)
