package operate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics"
)

// led does something that needs a leader. Where no process leads, this one does for as long as that takes: it carries
// out what operators order, and nothing else. alone says so. It sees the cluster through views; nil = it follows it
// itself.
func (s *Session) led(ctx context.Context, views source.View, do func(ctx context.Context, alone bool) error) error {
	select {
	case s.alone <- struct{}{}: // who leads for another order of this process stops when that is done
	case <-ctx.Done():
		return ctx.Err()
	}
	there, err := s.leads(ctx)
	if err != nil || there {
		<-s.alone
		if err != nil {
			return err
		}
		return do(ctx, false)
	}
	defer func() { <-s.alone }()
	if views == nil {
		l := s.kept
		if l == nil {
			if l, err = s.Live(ctx); err != nil {
				return err
			}
		}
		if views = l.Views; s.keeps {
			s.kept = l
		} else {
			defer l.End()
		}
	}
	service := s.Service(views, s.Obeying(engine.Govern))
	leading, stop := context.WithCancel(context.WithoutCancel(ctx)) // what is under way is followed until it has ended
	ended := make(chan error, 1)
	go func() { ended <- service.Run(leading) }()
	defer func() {
		s.Retention().AwaitReaders(ctx)
		stop()
		if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
			s.Logger.Warn("the manual operation has finished", "error", err)
		}
	}()
	for clock := (cluster.SystemClock{}); !there; {
		select {
		case err := <-ended:
			ended <- nil
			return fmt.Errorf("this cluster has no Ballast leader, and this process cannot become the leader: %w", err)
		default:
		}
		if err := clock.Sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
		if there, err = s.leads(ctx); err != nil {
			return err
		}
	}
	return do(ctx, true)
}

// RescueTopics takes the decision log, the lock and the commands from brokers that fail their health check, and reports
// whether any has moved. A running instance does so itself; without one, nothing else would.
func (s *Session) RescueTopics(ctx context.Context) (moved bool) {
	l, err := s.LiveFor(ctx, func(string) bool { return false })
	if err != nil {
		s.Logger.Warn("cannot check the owners of Ballast's topics", "error", err)
		return false
	}
	defer l.End()
	for _, out := range s.Rescue(l.Views)(ctx, nil) {
		s.Logger.Warn(leader.DescribeRescue(out), "bundle", out.Decision.Bundle,
			"from", out.Decision.Source, "result", out.Result, "owner", out.Owner, "why", out.Why)
		moved = moved || out.Moved()
	}
	return moved
}

// leads says whether a process leads.
func (s *Session) leads(ctx context.Context) (bool, error) {
	n, err := s.Admin.Publishers(ctx, topics.Leader)
	if err != nil {
		return false, fmt.Errorf("find the leader: %w", err)
	}
	return n > 0, nil
}

// Tell gives the leader a command. An error says why it refused.
func (s *Session) Tell(ctx context.Context, k engine.Command) (engine.Record, error) {
	send := s.send
	if engine.Halts(k.What) {
		send = s.halt
	}
	r, err := send(ctx, s.Admin, k)
	if err == nil && !r.Answer.Done {
		err = fmt.Errorf("%s refused: %s", r.Instance, r.Answer.Text)
	}
	return r, err
}

func (s *Session) send(ctx context.Context, c cluster.Cluster, k engine.Command) (engine.Record, error) {
	return leader.SendAcknowledged(ctx, s.Topics, c, k, func(r engine.Record) {
		s.Logger.Info(k.What+" "+r.Answer.Text, "leader", r.Instance)
	})
}

// command is a command to the leader with its arguments.
func command(what, by, reason string, wait time.Duration, args any) engine.Command {
	k := engine.NewCommand(what, by, time.Now(), wait)
	k.Reason = reason
	k.Args, _ = json.Marshal(args) // the engine's structs of arguments: all encode
	return k
}

// answerTime is how long the leader is waited for that carries out a move.
const answerTime = 15 * time.Second

// carryOut has the leader carry out a plan, and waits until that has ended. refused is what it did not let through; the
// result says whether it may have the order, also where there is an error.
func (l *Live) carryOut(ctx context.Context, o Order, out *Result) (refused []guard.Refusal, err error) {
	continues := false
	err = l.led(ctx, l.Views, func(ctx context.Context, alone bool) error {
		sub, err := l.Topics.Subscribe(ctx, topics.Decisions, topics.SubscribeOptions{From: topics.Latest})
		if err != nil {
			return fmt.Errorf("read %s: %w", topics.Decisions, err)
		}
		defer sub.Close()
		k := command(commandFor(out.Plan), o.By, o.Reason, answerTime, engine.MoveArgs{Decisions: out.Plan})
		answer, err := l.Tell(ctx, k)
		continues, out.Executed = !alone, err == nil || errors.Is(err, leader.ErrNoAnswer) || ctx.Err() != nil
		if err != nil {
			return err
		}
		left := 0
		for heard := false; !heard || left > 0; {
			r, err := leader.Next(ctx, l.Admin, sub)
			switch {
			case err != nil:
				return err
			case r.Cycle != answer.Cycle: // it is about something else
			case r.Kind == engine.KindPlan && r.Verdict != nil:
				heard, left, refused, out.Paused = true, len(r.Verdict.Run), r.Verdict.Refused, r.Pause != nil
			case r.Kind == engine.KindOutcome && r.Outcome.Result != engine.Unknown:
				left--
				out.Outcomes = append(out.Outcomes, exact(*r.Outcome))
			}
		}
		return nil
	})
	if !out.Executed {
		return refused, err
	}
	rest := "one that was in flight may have finished too; see ballast log"
	if continues {
		rest = "the leader continues with the rest; follow it with ballast log -f"
	}
	return refused, interrupted(ctx, err, continues, "%d of %s finished; %s", len(out.Outcomes),
		units.Count(len(out.Plan), "operation"), rest)
}

// exact is an outcome as an operator sees it who named a destination: the move is done once that has the bundle, and
// not when the bundle was released.
func exact(o engine.Outcome) engine.Outcome {
	if d := o.Decision; o.Result == engine.Done && d.Destination != "" && o.Owner != d.Destination {
		o.Result, o.Why = engine.TimedOut,
			o.Why+": the next lookup assigns it, possibly to a broker other than "+d.Destination
	}
	return o
}
