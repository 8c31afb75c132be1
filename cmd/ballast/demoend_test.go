package main

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/status"
)

func TestDemoEndsAfterBothCyclesAndTime(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name            string
		balance         status.Balance
		cycles, seconds int64
		want            bool
	}{
		{"two calm cycles", status.Balanced, 2, 10, true},
		{"hastened cycles", status.Balanced, 4, 4, false},
		{"one late cycle", status.Balanced, 1, 30, false},
		{"a minute of few cycles on a busy host", status.Unknown, 5, 70, false},
		{"a minute without a verdict", status.Unknown, 12, 60, true},
	} {
		now := status.Now{Balance: c.balance, Cycle: 3 + c.cycles, At: 1000 * (20 + c.seconds), Interval: 5000}
		if got := settled(&status.Now{Cycle: 3, At: 20_000}, &now); got != c.want {
			t.Errorf("%s: settled is %v", c.name, got)
		}
	}
}
