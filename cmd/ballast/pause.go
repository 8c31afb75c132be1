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

func (f *commandFlags) add(cmd *cobra.Command) {
	late := "; after that the command expires"
	if engine.Halts(cmd.Name()) {
		late = "; the command still applies if it arrives later"
	}
	cmd.Flags().StringVar(&f.reason, "reason", "", reasonUsage)
	cmd.Flags().DurationVar(&f.wait, "wait", 15*time.Second, "maximum time to wait for the leader's answer"+late)
}

const reasonUsage = "reason to record in the decision log"

func (f *commandFlags) check() error { return atLeastASecond("wait", f.wait) }

func newPause(a *app) *cobra.Command {
	var flags commandFlags
	var during time.Duration
	cmd := &cobra.Command{
		Use:   "pause",
		Short: "Pause automatic moves",
		Long: `Stops automatic moves until "ballast resume", or for the time given with --for. The leader keeps planning, and
the pause survives a failover. Manual operations (drain, move, unload, split) still run.`,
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
	flags.add(cmd)
	cmd.Flags().DurationVar(&during, "for", 0, "length of the pause; by default until ballast resume")
	return cmd
}

// command sends a command to the leader and prints its answer.
func (a *app) command(ctx context.Context, what string, flags commandFlags, fill func(*engine.Command)) error {
	return a.printAnswer(ctx, func(s *session) (string, error) {
		k := engine.NewCommand(what, operator(), time.Now(), flags.wait)
		k.Reason = flags.reason
		fill(&k)
		r, err := s.Tell(ctx, k)
		if err != nil {
			return "", err
		}
		return r.Answer.Text, nil
	})
}

// printAnswer connects to the cluster and prints what ask returns.
func (a *app) printAnswer(ctx context.Context, ask func(*session) (string, error)) error {
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer s.CloseWithin(time.Second)
	text, err := ask(s)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(a.stdout, text)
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
