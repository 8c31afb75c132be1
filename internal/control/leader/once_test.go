package leader_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/topics"
)

// carriedOut are how often the commands with an id were done.
func (t *town) carriedOut(id string) (n int) {
	for _, r := range t.since(time.UnixMilli(0), engine.KindCommand) {
		if r.Command.ID == id && r.Answer.Done {
			n++
		}
	}
	return n
}

// An answered command stays on its topic, because its removal was lost. No later leader carries it out again, however
// long ago the answer was and however short the log is kept.
func TestACommandIsCarriedOutOnce(t *testing.T) {
	for name, keep := range map[string]engine.Retention{"whole log": {}, "short log": {Records: 30}} {
		t.Run(name, func(t *testing.T) {
			w := newTown(11, 12)
			defer w.stop()
			w.options = func(s *leader.Service) { s.Retention = keep }
			p := w.start()
			w.run(5 * time.Second)
			lost := 0
			w.log.SetFaults(topics.Faults{Publish: func(topic, _ string, payload []byte) error {
				if topic != topics.Commands || len(payload) > 0 || lost == 2 {
					return nil
				}
				lost++
				return errors.New("connection lost")
			}})
			pause := w.post(t, engine.CommandPause, reason("upgrade"))
			w.run(5 * time.Second)
			resume := w.post(t, engine.CommandResume, reason(""))
			w.run(time.Hour + time.Minute)
			w.order(t, engine.CommandResume, reason("")) // another answer, an hour later
			p.kill()
			w.start()
			w.run(time.Minute)
			if lost != 2 || w.carriedOut(pause) != 1 || w.carriedOut(resume) != 1 {
				t.Errorf("%d removals were lost; the pause was carried out %d times, the resume %d times", lost,
					w.carriedOut(pause),
					w.carriedOut(resume))
			}
		})
	}
}

// A connection was lost while a command was sent, so it stands on its topic twice.
func TestACommandThatWasSentTwice(t *testing.T) {
	w := newTown(12, 12)
	defer w.stop()
	w.start()
	w.run(5 * time.Second)
	k := engine.NewCommand(engine.CommandDrain, "anna@desk", w.now, 10*time.Second)
	drainOf(a)(&k)
	for range 2 {
		w.send(t, k)
	}
	w.run(10 * time.Second)
	if n := w.carriedOut(k.ID); n != 1 {
		t.Errorf("it was carried out %d times", n)
	}
}

// A leader is frozen while it carries a pause out, and answers when another one has just come to lead. That one does
// not count the answer, so it needs the command: it is paused all the same.
func TestAPauseHoldsWhoeverAnswers(t *testing.T) {
	for points := range 4 {
		w := newTown(13, 12)
		first := w.start()
		w.run(5 * time.Second)
		second := w.start()
		w.run(5 * time.Second)
		id := w.post(t, engine.CommandPause, reason("upgrade"))
		left, thawed := points, false
		w.fault = func(p *proc) {
			switch {
			case p == first && left >= 0:
				if left--; left < 0 {
					first.frozen = true
					w.after(10*time.Second, first.drop)
				}
			case p == second && !thawed && slices.ContainsFunc(w.records(), func(e entry) bool { return e.Epoch == 2 }):
				thawed, first.frozen, second.frozen = true, false, true
				w.after(time.Second, func() { second.frozen = false })
			}
		}
		w.run(2 * time.Minute)
		plans := w.since(w.now.Add(-engine.Heartbeat-11*time.Second), engine.KindPlan)
		if !thawed || w.carriedOut(id) == 0 || len(plans) == 0 || plans[len(plans)-1].Pause == nil {
			t.Errorf("frozen after %d points: the pause was carried out %d times, and the last of %d plans is not paused",
				points,
				w.carriedOut(id), len(plans))
		}
		w.stop()
	}
}

// A connection breaks while a command is sent: the leader subscribes again, finds the command and carries it out.
func TestACommandDuringABrokenSubscription(t *testing.T) {
	w := newTown(14, 12)
	defer w.stop()
	w.start()
	w.run(5 * time.Second)
	lost := 0
	w.log.SetFaults(topics.Faults{Deliver: func(m topics.Message) topics.Delivery {
		if m.Topic != topics.Commands || m.Tombstone() || lost == 1 {
			return topics.Deliver
		}
		lost++
		return topics.Lose
	}})
	id := w.post(t, engine.CommandDrain, drainOf(a))
	w.run(15 * time.Second)
	if lost != 1 || w.carriedOut(id) != 1 || w.on(a) > 0 {
		t.Errorf("%d messages were lost, the drain was ordered %d times, %d bundles are left", lost,
			w.carriedOut(id), w.on(a))
	}
}

// The connection is away for longer than the sender waits: what it asked for is not done later.
func TestACommandDuringALongBreak(t *testing.T) {
	w := newTown(16, 12)
	defer w.stop()
	p := w.start()
	w.run(5 * time.Second)
	p.cutLog = true
	w.after(time.Minute, func() { p.cutLog = false })
	id := w.post(t, engine.CommandDrain, drainOf(a))
	w.run(5 * time.Minute)
	answered := slices.ContainsFunc(w.since(time.UnixMilli(0), engine.KindCommand),
		func(r engine.Record) bool { return r.Command.ID == id })
	if !answered || w.carriedOut(id) > 0 {
		t.Errorf("answered: %t, the drain was ordered %d times", answered, w.carriedOut(id))
	}
}

// A command was sent while nobody listened. The next process refuses it, so that its sender hears it, and removes it.
func TestACommandThatIsOlderThanTheProcess(t *testing.T) {
	w := newTown(15, 12)
	defer w.stop()
	w.start().kill()
	id := w.post(t, engine.CommandDrain, drainOf(a))
	w.start()
	w.run(2 * time.Minute)
	var answers []string
	for _, r := range w.since(time.UnixMilli(0), engine.KindCommand) {
		if r.Command.ID == id {
			answers = append(answers, r.Answer.Text)
		}
	}
	if len(answers) != 1 || !strings.Contains(answers[0], "send it again") || w.carriedOut(id) > 0 {
		t.Errorf("the answers are %q", answers)
	}
	sub, err := w.log.Subscribe(t.Context(), topics.Commands, topics.SubscribeOptions{From: topics.Earliest})
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Close()
	removed := false
	if err := topics.Drain(t.Context(), sub, func(m topics.Message) error {
		removed = m.Key == id && m.Tombstone()
		return nil
	}); err != nil || !removed {
		t.Errorf("it stays on its topic: %v", err)
	}
}
