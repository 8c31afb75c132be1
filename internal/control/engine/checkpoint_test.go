package engine_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func TestUnchangedCyclesWriteOnlyHeartbeats(t *testing.T) {
	blocked := []plan.Decision{transfer(names[0], b, c)}
	for name, plans := range map[string][][]plan.Decision{"idle": nil, "blocked": {blocked},
		"alternating": slices.Repeat([][]plan.Decision{blocked, nil}, 400)} {
		r := newRig(t, script{plans})
		r.run(10 * time.Second)
		r.log = nil
		r.run(time.Hour)
		checkpoints := 0
		for _, x := range r.log {
			if x.State != nil {
				checkpoints++
			} else if size := len(encode(t, x)); size > 400+200*len(x.Reports) || !x.Unchanged {
				t.Errorf("%s: a heartbeat has %d bytes: %+v", name, size, x)
			}
		}
		if len(r.log) != 60 || checkpoints != 6 || !r.cycle.Unchanged {
			t.Errorf("%s: %d records and %d checkpoints in an hour, want 60 and 6", name, len(r.log), checkpoints)
		}
	}
}

// Brokers show the latency after a move only with their next statistics, when nothing else is new.
func TestUnchangedCycleKeepsItsReadingOfClients(t *testing.T) {
	r := newRig(t, script{})
	r.run(20 * time.Second)
	r.log, r.change = nil, func(l *cluster.Look) {
		l.Clients = &cluster.Harm{At: r.now.UnixMilli(), Brokers: []cluster.Clients{{Broker: a, Latency: 7}}}
	}
	r.run(r.options.Interval)
	if len(r.log) != 1 || !r.log[0].Unchanged || r.log[0].Harm == nil || r.log[0].Harm.Brokers[0].Latency != 7 {
		t.Errorf("the log has %+v", r.log)
	}
}

func TestOrderlyStopHandsOverTheStrategysMemory(t *testing.T) {
	r := newRig(t, script{})
	r.run(time.Minute)
	r.step(engine.Left{What: engine.Stops})
	if got := string(r.replay.State.Memory); got != `{"Cycle":12,"Done":0}` {
		t.Errorf("memory is %s", got)
	}
}

func TestReplayCountsARepeatedRecordOnce(t *testing.T) {
	r := newRig(t, script{[][]plan.Decision{{transfer(names[0], a, b)}}})
	r.observe()
	if r.store(r.log[len(r.log)-1]); len(r.replay.State.Begun) != 1 {
		t.Errorf("in flight: %+v", r.replay.State.Begun)
	}
}

func TestReplayIgnoresALateCopyFromBeforeTheCheckpoint(t *testing.T) {
	r := newRig(t, script{})
	r.ask(true, engine.CommandPause, nil)
	pause := r.log[1]
	r.ask(true, engine.CommandResume, nil)
	r.run(5 * time.Second)
	r.replay.Apply(pause.Key(), nil)
	if r.store(pause); pause.Kind != engine.KindPause || r.replay.State.Pause != nil {
		t.Errorf("a late %s record left the pause %+v", pause.Kind, r.replay.State.Pause)
	}
}
