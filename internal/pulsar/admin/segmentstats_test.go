package admin

import (
	"encoding/json"
	"maps"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
)

// Pulsar 5.0.1 showed a backlogSize of -58100 for the subscriptions that had read all of a sealed segment.
func TestEntriesTellWhetherASegmentIsRead(t *testing.T) {
	var s topicStatistics
	if err := json.Unmarshal([]byte(`{"storageSize": 900000, "terminated": true, "subscriptions": {
		"done":        {"msgBacklog": 0, "backlogSize": -58100},
		"also done":   {"msgBacklog": 0, "backlogSize": 58100},
		"almost done": {"msgBacklog": 3, "backlogSize": -46000},
		"behind":      {"msgBacklog": 90, "backlogSize": 300000}}}`), &s); err != nil {
		t.Fatal(err)
	}
	got := s.segmentProgress([]string{"done", "also done", "almost done", "behind", "absent"}).Passed
	want := map[string]stuck.Position{"done": {Entry: 900000}, "also done": {Entry: 900000}, "almost done": {},
		"behind": {Entry: 600000}}
	if !maps.Equal(got, want) {
		t.Errorf("passed %v, want %v", got, want)
	}
}
