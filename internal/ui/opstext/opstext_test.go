package opstext

import (
	"slices"
	"testing"
)

func TestNotesAreSaidOnce(t *testing.T) {
	got := alike([]string{"a:1: silent", "b:1: late", "c:1: silent"})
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
