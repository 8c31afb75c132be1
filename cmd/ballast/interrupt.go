package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ops/rollout"
)

// actsAtOnce lists the commands that change something without --execute.
var actsAtOnce = []string{"release", "pause", "resume", "approve", "discard", "undrain", "expect-brokers"}

// flagIsSet reports whether a command has a flag with a value other than its default.
func flagIsSet(cmd *cobra.Command, name string) bool {
	f := cmd.Flags().Lookup(name)
	return f != nil && f.Value.String() != f.DefValue
}

// runsUntilStopped reports whether a signal is the normal way to end a command.
func runsUntilStopped(cmd *cobra.Command) bool {
	switch cmd.Name() {
	case "run", "demo", "tail", "monitor":
		return true
	case "record":
		return !flagIsSet(cmd, "from")
	case "log":
		return flagIsSet(cmd, "follow")
	}
	return false
}

// leftUndecided says what a command that acts in one step may have left if it is cut short, or is "" for any other.
func leftUndecided(cmd *cobra.Command) string {
	switch {
	case cmd.Name() == "release":
		return "built-in shedding may still be disabled"
	case slices.Contains(actsAtOnce, cmd.Name()), flagIsSet(cmd, "detach"):
		return "the command may have reached the leader; see ballast log --kind command"
	}
	return ""
}

// afterSignal returns the result of a command that ended with err after a signal: nil for a clean stop, and otherwise
// an error that says what was left and how to resume.
func afterSignal(cmd *cobra.Command, err error) error {
	var stopped *rollout.Stopped
	var known *operate.Interrupted
	var code exitCode
	left := "the result is incomplete; the cluster was not changed"
	switch {
	case err == nil, runsUntilStopped(cmd) && errors.Is(err, context.Canceled):
		return nil
	case runsUntilStopped(cmd), errors.As(err, &stopped), errors.As(err, &code):
		return err
	case errors.As(err, &known):
		left = known.Left
	case leftUndecided(cmd) != "":
		left = leftUndecided(cmd)
	case flagIsSet(cmd, "execute"):
		left = "the operation did not finish; run it without --execute to see what remains"
	default:
		return fmt.Errorf("interrupted: %s", left)
	}
	if !errors.Is(err, context.Canceled) {
		left += fmt.Sprintf(" (%v)", err)
	}
	if known != nil && known.Continues {
		return fmt.Errorf("interrupted: %s", left)
	}
	line := []string{cmd.CommandPath()}
	for _, arg := range cmd.Flags().Args() {
		line = append(line, rollout.Quote(arg))
	}
	return fmt.Errorf("interrupted: %s\nTo resume: %s%s", left, strings.Join(line, " "), givenFlags(cmd.Flags(), nil))
}
