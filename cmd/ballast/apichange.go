package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/topics/event"
)

// addAPIChanges sends the commands that change something to the API, if that is chosen. They all have --reason.
func addAPIChanges(root *cobra.Command, a *app) {
	for _, cmd := range root.Commands() {
		if direct := cmd.RunE; strings.Contains(apiFlags[cmd.Name()], "reason") {
			cmd.RunE = func(cmd *cobra.Command, args []string) error {
				if a.api == nil {
					return direct(cmd, args)
				}
				return a.apiChange(cmd, strings.Join(args, " "))
			}
		}
	}
}

// flagText returns the value of a flag, or "" if the command has none of that name.
func flagText(cmd *cobra.Command, name string) string {
	if f := cmd.Flags().Lookup(name); f != nil {
		return f.Value.String()
	}
	return ""
}

// apiCommand translates a command line, which has at most one argument.
func apiCommand(cmd *cobra.Command, arg string) (dashboard.Command, error) {
	during, _ := cmd.Flags().GetDuration("for") // 0 if the command has no such flag
	c := dashboard.Command{What: cmd.Name(), Reason: flagText(cmd, "reason"), To: flagText(cmd, "to"),
		For: during.Milliseconds()}
	if f := cmd.Flags().Lookup("accept"); f != nil {
		c.Accept = *f.Value.(*harmsFlag) // --allow-topic-loss adds to it
	}
	switch c.What {
	case engine.CommandResume:
		if c.Broker = flagText(cmd, "forget-limit"); c.Broker != "" {
			c.What = engine.CommandForgetLimit
		}
	case engine.CommandApprove, engine.CommandDiscard:
		c.Plan = arg
	case engine.CommandDrain, engine.CommandUndrain:
		c.Broker = operate.BrokerID(arg)
	default:
		c.Bundle = arg
	}
	_, notBundle := event.ParseBundle(arg)
	switch {
	case cmd.Flags().Lookup("execute") == nil:
	case !flagIsSet(cmd, "execute"):
		return c, fmt.Errorf("%w. With --execute, the API checks and runs it", needsPulsar("a dry run of "+cmd.CommandPath()))
	case strings.TrimSpace(c.Reason) == "":
		return c, errors.New("--reason is missing: Ballast's API requires one for the decision log")
	case c.What == dashboard.CommandUnload && notBundle != nil:
		return c, needsPulsar("the unload of anything but one bundle")
	}
	return c, nil
}

func (a *app) apiChange(cmd *cobra.Command, arg string) error {
	ctx := cmd.Context()
	c, err := apiCommand(cmd, arg)
	if err != nil {
		return err
	}
	if c.What == engine.CommandDrain && !flagIsSet(cmd, "detach") {
		follow, _ := cmd.Flags().GetDuration("follow") // drain has it
		d := operate.Drain{Broker: c.Broker, Follow: follow}
		return a.apiDrain(ctx, c, d)
	}
	var answer dashboard.Done
	if err := a.api.Post(ctx, &answer, "commands", c); err != nil {
		return a.withHarms(err)
	}
	if err = a.printResult(answer, answer.Text+"\n"); err == nil && answer.InFlight {
		return errors.New("the outcome is not known yet: see ballast log --kind outcome")
	}
	return err
}

// withHarms returns an error, after it has printed the harms in it if the output is for programs.
func (a *app) withHarms(err error) error {
	if stop, ok := errors.AsType[*operate.HarmError](err); ok && a.output != "table" {
		return errors.Join(err, a.encode(&operate.Result{Harms: stop.Harms}))
	}
	return err
}

// apiDrain has the leader drain a broker, and follows that in the decision log as a direct drain does.
func (a *app) apiDrain(ctx context.Context, c dashboard.Command, d operate.Drain) error {
	now, err := a.api.now(ctx)
	if err != nil {
		return err
	}
	a.idsByAPI(ctx)
	log := a.api.Log(now.Sent - time.Minute.Milliseconds())
	if _, err := log.Read(ctx); err != nil { // what is there now is not about this drain
		return err
	}
	var answer dashboard.Done
	if err := a.api.Post(ctx, &answer, "commands", c); err != nil {
		return a.withHarms(err)
	}
	a.api.logger.Info(answer.Text)
	return a.printDrain(d, func(d operate.Drain) (*operate.Result, error) {
		return d.Observe(ctx, log.Next, a.api.logger)
	})
}
