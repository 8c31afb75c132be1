package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics"
)

// ErrNoLeader is returned by Send when no process leads.
var ErrNoLeader = errors.New("this cluster has no Ballast leader: start one with ballast run --mode govern, or, if " +
	"one is running, check its log")

// ErrNoAnswer is returned by Send when the leader has not answered in time: whether it has carried the command out is
// not known then.
var ErrNoAnswer = errors.New("the leader did not answer")

// Send sends a command and waits for the leader's answer, for as long as the command says.
func Send(ctx context.Context, log topics.Log, c cluster.Cluster, k engine.Command) (engine.Record, error) {
	return SendAcknowledged(ctx, log, c, k, func(engine.Record) {})
}

// SendAcknowledged is Send, and calls acknowledged if the leader reports that its answer is delayed.
func SendAcknowledged(ctx context.Context, log topics.Log, c cluster.Cluster, k engine.Command,
	acknowledged func(engine.Record)) (engine.Record, error) {
	k.Ack = true
	if err := findLeader(ctx, c); err != nil {
		return engine.Record{}, err
	}
	wait := time.Duration(k.Wait) * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	sub, err := log.Subscribe(ctx, topics.Decisions, topics.SubscribeOptions{From: topics.Latest})
	if err != nil {
		return engine.Record{}, fmt.Errorf("read %s: %w", topics.Decisions, err)
	}
	defer sub.Close()
	if err := Post(ctx, log, k); err != nil {
		return engine.Record{}, err
	}
	var epoch int64 // the highest so far
	for {
		m, err := sub.Receive(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			becomes := "may or may not have taken effect"
			if engine.Halts(k.What) {
				becomes = "takes effect as soon as it arrives"
			}
			return engine.Record{}, fmt.Errorf("%w within %v: %s %s; see ballast log --kind command", ErrNoAnswer, wait,
				k.What, becomes)
		}
		if err != nil {
			return engine.Record{}, fmt.Errorf("read %s: %w", topics.Decisions, err)
		}
		r, err := engine.DecodeRecord(m.Payload)
		if err != nil || r.Kind == engine.KindIncident || r.Epoch < epoch {
			continue // a deposed leader's answer counts for nothing, and its successor gives another
		}
		if epoch = r.Epoch; r.Kind == engine.KindCommand && r.Command.ID == k.ID {
			if !r.Answer.Begun {
				return r, nil
			}
			acknowledged(r)
		}
	}
}

// findLeader returns ErrNoLeader if nobody takes the lock for a few seconds. It is free for a moment whenever its topic
// moves, as at the end of a drain.
func findLeader(ctx context.Context, c cluster.Cluster) error {
	const gap, pause = 3 * time.Second, 100 * time.Millisecond
	for end := time.Now().Add(gap); ; {
		switch n, err := c.Publishers(ctx, topics.Leader); {
		case err != nil:
			return fmt.Errorf("find the leader: %w", err)
		case n > 0:
			return nil
		case time.Now().After(end):
			return ErrNoLeader
		}
		if err := (cluster.SystemClock{}).Sleep(ctx, pause); err != nil {
			return fmt.Errorf("find the leader: %w", err)
		}
	}
}

// Next is the next record of the decision log, for whoever waits for what the leader does. It gives up when nobody has
// led for half a minute: a failover takes less. Each record counts as cluster.Progressed.
func Next(ctx context.Context, c cluster.Cluster, sub topics.Subscription) (engine.Record, error) {
	const silence, looks = 10 * time.Second, 3
	for alone := 0; alone < looks; {
		waiting, cancel := context.WithTimeout(ctx, silence)
		m, err := sub.Receive(waiting)
		silent := waiting.Err() != nil && ctx.Err() == nil
		cancel()
		switch {
		case err == nil:
			if r, err := engine.DecodeRecord(m.Payload); err == nil { // else a tombstone, or of a newer version
				cluster.Progressed(ctx)
				return r, nil
			}
			continue
		case !silent:
			return engine.Record{}, fmt.Errorf("read %s: %w", topics.Decisions, err)
		}
		if n, err := c.Publishers(ctx, topics.Leader); err != nil || n > 0 {
			alone = 0
			continue
		}
		alone++
	}
	return engine.Record{}, errors.New("no process is leading: the next leader continues drains, and moves up to 2m " +
		"old; start one, or run the command again")
}

// Post writes a command for who leads, or will, and does not wait for the answer.
func Post(ctx context.Context, log topics.Log, k engine.Command) error {
	payload, err := engine.EncodeCommand(k)
	if err != nil {
		return err
	}
	pub, err := log.Publisher(ctx, topics.Commands, topics.PublishOptions{})
	if err != nil {
		return fmt.Errorf("write %s: %w", topics.Commands, err)
	}
	defer pub.Close()
	if _, err := pub.Publish(ctx, k.ID, payload); err != nil {
		return fmt.Errorf("write %s: %w", topics.Commands, err)
	}
	return nil
}
