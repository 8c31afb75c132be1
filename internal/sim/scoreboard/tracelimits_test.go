package scoreboard_test

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

func TestTraceWithTooManyCellsIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		strings.Repeat("a,1\n", 2_000_001):                    "line 2000001: a trace may have",
		strings.Repeat(",", 2_000_000):                        "line 1: a trace may have",
		strings.Repeat(strings.Repeat(",", 999_999)+"\n", 17): "line 17: a trace may have",
	} {
		if _, err := scoreboard.ReadTrace(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %v, want %q", text, err, want)
		}
	}
}
