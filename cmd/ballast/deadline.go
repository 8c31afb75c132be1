package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// boundedCommands read a cluster or act on it, and then exit.
var boundedCommands = []string{"doctor", "plan", "brokers", "bundles", "whatif", "restart-gate", "log", "explain",
	"config", "report", "drain", "move", "unload", "split", "place", "rollout restart", "migrate plan", "manager show",
	"manager check", "manager switch", "status", "watchdog"}

const (
	defaultTimeout = 5 * time.Minute
	// doctorTimeout is shorter, because doctor goes on after a failure, and prints what it has found by then.
	doctorTimeout = 80 * time.Second
	// timeoutGrace is how long a command gets to print its result after its deadline.
	timeoutGrace = 2 * time.Second
)

// errTimeout is the cause of a context that --timeout has ended.
var errTimeout = errors.New("the cluster did not answer in time")

// abandonKey marks a context whose value is a function that makes the process exit without waiting for its command.
type abandonKey struct{}

// addTimeouts gives each of boundedCommands below a command its --timeout. Those of actsAtOnce get the default one.
func addTimeouts(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		addTimeouts(cmd)
		limit := defaultTimeout
		switch _, name, _ := strings.Cut(cmd.CommandPath(), " "); {
		case slices.Contains(boundedCommands, name):
			usage := "maximum time for reading the cluster"
			if name == "doctor" {
				limit = doctorTimeout
			}
			if cmd.Flags().Lookup("execute") != nil {
				usage = "maximum time for a dry run, or without progress with --execute"
			}
			cmd.Flags().DurationVar(&limit, "timeout", limit, usage+"; 0 = no limit")
		case !slices.Contains(actsAtOnce, name):
			continue
		}
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			return withDeadline(cmd, limit, func() error { return run(cmd, args) })
		}
	}
}

// withDeadline runs a command until a limit, to which the times that it was told to wait are added. An operation can
// take hours, so with --execute the time starts again whenever it makes progress.
func withDeadline(cmd *cobra.Command, limit time.Duration, run func() error) error {
	if runsUntilStopped(cmd) && limit != 0 && cmd.Flags().Changed("timeout") {
		return fmt.Errorf("--timeout is %v, but it does not apply with --follow: remove it", limit)
	}
	if runsUntilStopped(cmd) || limit == 0 {
		return run()
	}
	waits, executes := []string{"wait", "watch", "calm"}, flagIsSet(cmd, "execute")
	if executes {
		waits = append(waits, "follow", "hold", "limit")
	}
	for _, name := range waits {
		more, _ := cmd.Flags().GetDuration(name) // 0 if the command has no such flag
		limit += more
	}
	bound, after, advice := context.WithTimeoutCause, limit.String(), "run ballast doctor"
	if executes {
		bound, after = cluster.WhileProgressing, after+" without progress"
	}
	ctx, cancel := bound(cmd.Context(), limit, errTimeout)
	defer cancel()
	if abandon, ok := ctx.Value(abandonKey{}).(context.CancelFunc); ok && !executes {
		defer time.AfterFunc(limit+timeoutGrace, abandon).Stop() // the client library can ignore a context
	}
	if cmd.Flags().Lookup("timeout") != nil {
		advice += ", or raise --timeout"
	}
	if left := leftUndecided(cmd); left != "" {
		advice = left + "; " + advice
	}
	cmd.SetContext(ctx)
	err := run()
	if _, printed := errors.AsType[exitCode](err); err != nil && !printed && timedOut(ctx) {
		return fmt.Errorf("%w: stopped after %s; %s: %w", errTimeout, after, advice, err)
	}
	return err
}

func timedOut(ctx context.Context) bool { return errors.Is(context.Cause(ctx), errTimeout) }
