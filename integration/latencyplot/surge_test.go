package main

import (
	"fmt"
	"strings"
	"testing"
)

// series has 30s of rest, a surge of 60s whose clients wait until a time, and 30s of catch-up without its traffic.
func series(waiting int) string {
	text := "unix_ms,phase,topics_moved,publish_p99_ms,delivery_p99_ms,rate1,rate2,rate3\n"
	for at := -29; at <= 90; at++ {
		phase, moved, delivery, rate := "rest", 3, 20, 100
		if at > 0 {
			phase, moved = "surge #1", 11
		}
		if at > 0 && at <= 60 {
			rate = 300
		}
		if at > 0 && at <= waiting {
			delivery = 4000
		}
		text += fmt.Sprintf("%d,%s,%d,10,%d,%d,100,100\n", 1000*(100+at), phase, moved, delivery, rate)
	}
	return text
}

func TestSummary(t *testing.T) {
	for waiting, want := range map[int]string{
		0:  "latency stayed under 1s, 8 topics moved",
		25: "recovered after 25s, peak 4s, 8 topics moved",
		65: "not recovered in 60s, peak 4s, 8 topics moved", // only because the surge ended
	} {
		s, err := readSurge(strings.NewReader(series(waiting)), "surge #1")
		if err != nil || s.summary() != want || s.rows[0].at != -lead || !strings.Contains(plot(s, s), want) {
			t.Errorf("clients wait for %ds: %q, error %v; want %q", waiting, s.summary(), err, want)
		}
	}
}

func TestBadInput(t *testing.T) {
	for text, want := range map[string]string{
		series(0): `there is no surge "other": use one of ["surge #1"]`,
		strings.Replace(series(0), "rate3", "x", 1): `line 2: rate3 is "", want a number`,
	} {
		if _, err := readSurge(strings.NewReader(text), "other"); err == nil || err.Error() != want {
			t.Errorf("error %v, want %s", err, want)
		}
	}
}
