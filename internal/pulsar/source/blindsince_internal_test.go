package source

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

func TestATopicThatIsLostDuringAnObservationHasNoNegativeAge(t *testing.T) {
	now := time.Now()
	for lost, want := range map[time.Duration]string{-3 * time.Second: "3", 2 * time.Second: "0"} {
		why := disconnected("t", topics.Status{BlindSince: now.Add(lost), LastError: "closed"}, now)
		if want = "t has been unreadable for " + want + " s: closed"; why.Text != want {
			t.Errorf("got %q, want %q", why.Text, want)
		}
	}
}
