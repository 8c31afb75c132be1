package leader_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/topics"
)

func TestADeposedLeadersAnswerIsIgnored(t *testing.T) {
	e, ctx := simtest.Small(t, nil), t.Context()
	open := func(topic string) topics.Publisher {
		pub, err := e.Log().Publisher(ctx, topic, topics.PublishOptions{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = pub.Close() })
		return pub
	}
	open(topics.Leader)
	decisions := open(topics.Decisions)
	commands, err := e.Log().Subscribe(ctx, topics.Commands, topics.SubscribeOptions{From: topics.Earliest})
	if err != nil {
		t.Fatal(err)
	}
	defer commands.Close()
	k, answer := engine.NewCommand(engine.CommandPause, "operator", time.Now(), time.Minute), make(chan engine.Record)
	go func() {
		r, err := leader.Send(ctx, e.Log(), e, k)
		if err != nil {
			t.Error(err)
		}
		answer <- r
	}()
	if _, err := commands.Receive(ctx); err != nil {
		t.Fatal(err)
	}
	for i, r := range []engine.Record{
		{Epoch: 2, Kind: engine.KindLeader, Leader: &engine.Leadership{What: engine.Leads}},
		{Epoch: 1, Kind: engine.KindCommand, Command: &k, Answer: &engine.Answer{Done: true}},
		{Epoch: 2, Kind: engine.KindCommand, Command: &k, Answer: &engine.Answer{Done: true}},
	} {
		r.Version, r.Seq, r.At = engine.RecordVersion, int64(i+1), time.Now().UnixMilli()
		payload, err := engine.EncodeRecord(r)
		if err == nil {
			_, err = decisions.Publish(ctx, r.Key(), payload)
		}
		if err != nil {
			t.Error(err)
		}
	}
	if r := <-answer; r.Epoch != 2 {
		t.Errorf("the answer is of epoch %d, want 2", r.Epoch)
	}
}

func TestACommandWaitsForALeaderWhoseLockIsMoving(t *testing.T) {
	for gap, want := range map[time.Duration]error{time.Second: leader.ErrNoAnswer, 5 * time.Second: leader.ErrNoLeader} {
		synctest.Test(t, func(t *testing.T) {
			e, sent := simtest.Small(t, nil), make(chan error, 1)
			k := engine.NewCommand(engine.CommandUndrain, "operator", time.Now(), time.Minute)
			go func() {
				_, err := leader.Send(t.Context(), e.Log(), e, k)
				sent <- err
			}()
			time.Sleep(gap)
			lock, err := e.Log().Publisher(t.Context(), topics.Leader, topics.PublishOptions{})
			if err != nil {
				t.Fatal(err)
			}
			defer lock.Close()
			if err := <-sent; !errors.Is(err, want) {
				t.Errorf("without a leader for %v, the error is %v, want %v", gap, err, want)
			}
		})
	}
}
