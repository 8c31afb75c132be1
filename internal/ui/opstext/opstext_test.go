package opstext

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
)

func TestNotesAreSaidOnce(t *testing.T) {
	got := alike([]inspect.Doubt{{Broker: "a:1", What: "silent"}, {Broker: "b:1", What: "late"},
		{Broker: "c:1", What: "silent"}})
	if want := []string{"2 brokers: silent", "b:1: late"}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestTimes(t *testing.T) {
	for factor, want := range map[float64]string{1.3: "1.3x", 42: "42x", 424338902: "more than 100x"} {
		if got := times(factor); got != want {
			t.Errorf("%v: %q, want %q", factor, got, want)
		}
	}
}
