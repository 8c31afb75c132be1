package engine

import (
	"encoding/json"
	"testing"
	"time"
)

// Who looks beside a leader plans with what its strategy remembers; what one remembered that is gone is out of date.
func TestOrdersOfALeaderAtWork(t *testing.T) {
	now := time.Now()
	for ago, want := range map[time.Duration]string{10 * time.Second: `{"planned":1}`, time.Hour: ""} {
		s := State{Planned: now.Add(-ago).UnixMilli(), Strategy: "x", Memory: json.RawMessage(`{"planned":1}`)}
		if got := s.Orders(now.UnixMilli()); string(got.Memory) != want || (got.Strategy == "x") != (want != "") {
			t.Errorf("%v after its last plan: %q of %q", ago, got.Memory, got.Strategy)
		}
	}
}
