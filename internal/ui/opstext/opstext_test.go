package opstext

import (
	"testing"
)

func TestTimes(t *testing.T) {
	for factor, want := range map[float64]string{1.3: "1.3x", 42: "42x", 424338902: "more than 100x"} {
		if got := times(factor); got != want {
			t.Errorf("%v: %q, want %q", factor, got, want)
		}
	}
}
