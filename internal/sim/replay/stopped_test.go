package replay

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	doubts "github.com/ballast-lb/ballast/internal/model/evidence"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/status"
)

// The recording is of three real Modular brokers with 64 topics, of which late.csv counts those that were behind. Five
// were stuck from 70s on. After a remedy, a paused connection stopped all topics of one broker from 179s to 385s.
//
// A replay cannot repeat a sweep, and the recorded ones have no suspect from 235s to 265s. So the test requires the
// reading from which a sweep starts today, and judges the other times.
func TestStoppedTopicsAreNoGoodNews(t *testing.T) {
	const dir, manyTopics = "testdata/paused-connection", 20
	late := map[int64]float64{}
	for _, row := range readRows(t, dir+"/late.csv") {
		late[int64(numberIn(t, row, "second"))] = numberIn(t, row, "late_topics")
	}
	isPaused := func(w loadstate.TopicWait) bool { return w.Hold == loadstate.HoldPublishLimit }
	var w doubts.Watch
	var began int64
	var calm, stopped, pauses int
	steps, inputs := open(t, dir).Steps(), new(inputStream)
	defer steps.Close()
	for steps.Next() {
		if steps.Step() == nil {
			inputs = new(inputStream)
			continue
		}
		event, _, err := inputs.decode(steps.Step().Event, steps.Step().Input)
		check(t, err)
		snap := snapshotOf(event)
		if snap == nil {
			continue
		}
		if w.Observe(snap, nil); began == 0 {
			began = snap.Now
		}
		second := (snap.Now - began) / 1000
		balanced := status.LoadOf(&engine.Cycle{Snapshot: snap}).Balance == status.Balanced
		safe := len(drain.Gate(drain.Facts{Snapshot: snap, Policies: engine.PolicyView(snap), CaughtUp: true,
			Room: true})) == 0
		if second >= 179 && second < 190 && slices.ContainsFunc(snap.Brokers[1].Waits, isPaused) {
			pauses++
		}
		switch {
		case second >= 235 && second < 265:
		case second < 70 && balanced && safe:
			calm++
		case max(late[second], late[second+1]) >= manyTopics:
			if stopped++; balanced || safe {
				t.Errorf("at %ds: balanced %v, safe to restart %v", second, balanced, safe)
			}
		}
	}
	check(t, steps.Err())
	if calm < 10 || stopped < 30 || pauses == 0 {
		t.Errorf("%d calm observations are good news, %d have stopped topics, and %d show the pause", calm, stopped,
			pauses)
	}
}
