package main

import (
	"context"
	"fmt"
	"os"
	"os/user"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

// commandFlags are those of every command to the leader.
type commandFlags struct {
	reason string
	wait   time.Duration
}

func (f *commandFlags) add(cmd *cobra.Command, reason string) {
	late := "; the command is not carried out later"
	if engine.Halts(cmd.Name()) {
		late = "; the command is carried out also when it arrives later"
	}
	cmd.Flags().StringVar(&f.reason, "reason", "", reason)
	cmd.Flags().DurationVar(&f.wait, "wait", 15*time.Second, "how long to wait for the leader's answer"+late)
}

func (f *commandFlags) check() error {
	if f.wait < time.Second {
		return fmt.Errorf("--wait is %v: it must be at least 1s", f.wait)
	}
	return nil
}

func newPause(a *app) *cobra.Command {
	var flags commandFlags
	var during time.Duration
	cmd := &cobra.Command{
		Use:   "pause",
		Short: "Stop all moves for a while",
		Long: `Tells the process that governs to carry nothing out, from the next action on, until "ballast resume" or for a
time (--for). Its cycles go on planning and say that they are paused. A leader that comes later keeps the pause. What
you order yourself (drain, move, unload, split) is carried out all the same.`,
		Args: cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("for") && during < time.Second {
				return fmt.Errorf("--for is %v: it must be at least 1s; without it the pause lasts until it is resumed", during)
			}
			return flags.check()
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.command(cmd.Context(), engine.CommandPause, flags,
				func(c *engine.Command) { c.For = during.Milliseconds() })
		},
	}
	flags.add(cmd, "why, for the log")
	cmd.Flags().DurationVar(&during, "for", 0, "for how long; without it until it is resumed")
	return cmd
}

// command sends a command to the leader and says what came of it.
func (a *app) command(ctx context.Context, what string, flags commandFlags, fill func(*engine.Command)) error {
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	k := engine.NewCommand(what, operator(), time.Now(), flags.wait)
	k.Reason = flags.reason
	fill(&k)
	r, err := s.Tell(ctx, k)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(a.stdout, r.Answer.Text)
	return err
}

// operator names who gives a command.
func operator() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	name := "unknown"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	return name + "@" + host
}
