package units

import (
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	const h = time.Hour
	for text, want := range map[string]time.Duration{"0": 0, "90s": 90 * time.Second, "7d": 168 * h, "1.5d": 36 * h,
		"1d12h": 36 * h, "-1d1h": -25 * h, "0d": 0} {
		if got, err := ParseDuration(text); err != nil || got != want {
			t.Errorf("%s is %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "7", "d", ".d", "1d2", "1d1d", "1h1d", "1d-1h", "7 d", "1w", "106752d"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q is accepted as %v", text, got)
		}
	}
}

func TestBytes(t *testing.T) {
	for n, want := range map[float64]string{0: "0 B", 999.9: "1 kB", 5.1e6: "5.1 MB", 157501974e6: "158 TB"} {
		if got := Bytes(n); got != want {
			t.Errorf("%v is %s, want %s", n, got, want)
		}
	}
}
