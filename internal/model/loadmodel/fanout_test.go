package loadmodel

import "testing"

func TestFanOutIsWhatClientsCanAccountFor(t *testing.T) {
	for name, x := range map[string]struct {
		ratio, want float64
		clients     int64
	}{
		"50 subscriptions":       {50, 50, 51},
		"50 that catch up":       {70, 50, 51},
		"one that catches up":    {140, 1, 2},
		"replicators":            {4, 4, 1},
		"clients are not listed": {30, 30, 0},
	} {
		r := Reading{Traffic: Traffic{BytesIn: 1, BytesOut: x.ratio}, Topics: 1, Clients: x.clients}
		if got := fanOut(r); got != x.want {
			t.Errorf("%s: %v, want %v", name, got, x.want)
		}
	}
}
