package alerts

import (
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/status"
)

func TestANeededRestartIsPostedAtOnce(t *testing.T) {
	stuck := []status.Finding{{About: "b1:8080", Text: "restart b1"}}
	m, at := Memory{}, time.Unix(1_000_000, 0)
	for i, step := range []struct {
		unreleased []status.Finding
		want       string
	}{
		{stuck, "Pulsar cluster c: restart b1."},
		{stuck, ""},
		{nil, ""},
		{nil, "Pulsar cluster c: Resolved: b1:8080 no longer needs a restart."},
	} {
		at = at.Add(time.Minute)
		texts, _ := messages(m, status.Now{Cluster: "c", At: at.UnixMilli(), Unreleased: step.unreleased}, at)
		if got := strings.Join(texts, " "); got != step.want {
			t.Errorf("minute %d: %q, want %q", i, got, step.want)
		}
	}
}
