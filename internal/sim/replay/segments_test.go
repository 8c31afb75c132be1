package replay

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

// The recording is from TestHotSegmentIsDivided/Extensible-Ballast on Pulsar 5.0.1. Each of its four splits was planned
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
