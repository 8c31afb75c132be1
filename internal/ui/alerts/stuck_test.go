package alerts

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/status"
)

func TestStuckTopicIsAnnouncedAtOnceAndResolvedLate(t *testing.T) {
	m, at := Memory{}, time.Unix(1e9, 0)
	after := func(d time.Duration, stuck ...status.StuckTopic) []string {
		at = at.Add(d)
		texts, _ := messages(m, status.Now{Cluster: "c", At: at.UnixMilli(), Stuck: stuck}, at)
		return texts
	}
	topic := status.StuckTopic{Topic: "t", Broker: "b", Text: "Stuck."}
	failed := status.StuckTopic{Topic: "t", Broker: "b", Text: "Restart b.", NeedsRestart: true}
	got := slices.Concat(after(0, topic), after(time.Minute), after(time.Minute, topic), after(time.Minute, failed),
		after(time.Minute), after(3*time.Minute))
	want := []string{"Pulsar cluster c: Stuck.", "Pulsar cluster c: Restart b.",
		"Pulsar cluster c: Resolved: t is no longer stuck."}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	var many []status.StuckTopic
	for i := range 50 {
		many = append(many, status.StuckTopic{Topic: fmt.Sprint(i), Text: "Stuck."})
	}
	if got := after(time.Minute, many...); len(got) != 6 {
		t.Errorf("50 topics give %d messages, want five and a summary", len(got))
	}
}
