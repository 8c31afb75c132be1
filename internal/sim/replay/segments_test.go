package replay

import (
	"cmp"
	"math"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// The recording is from TestHotSegmentIsDivided/Modular-Ballast on Pulsar 5.0.1. Each of its four splits was planned
// for the busiest segment of its broker, and put the halves on the two other brokers.
func TestRecordingKeepsSegmentsAndTheirSplits(t *testing.T) {
	steps, inputs := open(t, "testdata/hot-segments").Steps(), new(inputStream)
	defer steps.Close()
	busiest, splits := map[string][]string{}, 0
	for steps.Next() {
		if steps.Step() == nil {
			inputs = new(inputStream)
			continue
		}
		event, unknown, err := inputs.decode(steps.Step().Event, steps.Step().Input)
		if err != nil || len(unknown) > 0 {
			t.Fatalf("dropped fields %v, error %v", unknown, err)
		}
		if looked, ok := event.(engine.Looked); ok && looked.Look != nil {
			for broker, s := range looked.Look.Segments {
				busiest[broker] = append(busiest[broker], s.Name)
			}
		}
		ended, ok := event.(engine.Ended)
		if d := ended.Outcome.Decision; ok && d.SplitsSegment() {
			splits++
			owners := map[string]bool{d.Source: true}
			for _, part := range ended.Outcome.Parts {
				owners[part.Owner] = true
			}
			if ended.Outcome.Result != engine.Done || len(owners) != 3 || !slices.Contains(busiest[d.Source], d.Topic) {
				t.Errorf("a split ended with %+v", ended.Outcome)
			}
		}
	}
	if splits != 4 {
		t.Errorf("%d splits, want 4", splits)
	}
}

// The recording is from TestScalableTopicsSurviveMaintenance/Extensible on Pulsar 5.0.1. Its brokers renew their
// statistics four seconds after each merge, which is the worst time. The limit is what the model achieves.
func TestShownTrafficOfRecordedSplitsAndMerges(t *testing.T) {
	const truth, first, last, every, mostWrong = 800e3, 125_000, 728_000, 4500, 24
	steps, inputs := open(t, "testdata/reshaped-segments").Steps(), new(inputStream)
	defer steps.Close()
	var tracker loadmodel.Tracker
	var began, read int64
	var readings, wrong int
	for steps.Next() {
		if steps.Step() == nil {
			inputs = new(inputStream)
			continue
		}
		event, _, err := inputs.decode(steps.Step().Event, steps.Step().Input)
		if err != nil {
			t.Fatal(err)
		}
		if snapshotOf(event) == nil {
			continue
		}
		snap := *snapshotOf(event).Index()
		snap.History, began = nil, cmp.Or(began, snap.Now)
		if tracker.Observe(&snap); snap.Now-began < first || snap.Now-began > last || snap.Now-read < every {
			continue
		}
		m, shown := loadmodel.Of(&snap), 0.0
		for broker := range snap.Brokers {
			shown += m.Traffic(broker).Bytes()
		}
		if read, readings = snap.Now, readings+1; math.Abs(shown/truth-1) > 0.1 {
			wrong++
		}
	}
	if readings != 117 || wrong > mostWrong {
		t.Errorf("%d of %d readings are over 10%% off, want at most %d of 117", wrong, readings, mostWrong)
	}
}
