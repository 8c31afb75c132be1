package hindsight_test

import (
	"strings"
	"testing"
)

// A broker whose host has other work ends with as much CPU in use as the others, not with as much traffic. The operator
// is told of the excess, and then that it stayed.
func TestABusyHostIsGivenLess(t *testing.T) {
	const perByte, other = 2.5e-6, 120.0 // percent of a core
	w, m := evenTown(4, 120), manager()
	st := m.NewState()
	for i := range w.bytes {
		w.bytes[i] = 400_000
	}
	var cpu [4]float64
	var told []string
	for range 20 {
		cpu = [4]float64{other}
		var bytes [4]float64
		for i, at := range w.owner {
			bytes[at] += w.bytes[i]
			cpu[at] += perByte * w.bytes[i]
		}
		s := w.look()
		for i := range s.Brokers {
			d := s.Brokers[i].Load
			d.UpdatedAt, d.CPU.Usage, d.MsgThroughputIn, d.MsgRateIn = w.now, cpu[i], bytes[i], bytes[i]/1000
		}
		p, next := m.Shed(s, st, nil, nil)
		w.carryOut(p)
		told = append(told, texts(p)...)
		for _, d := range p.Decisions {
			next = m.Record(next, d, w.now)
		}
		st = next
		w.now += minute
	}
	for i, x := range cpu {
		if want := (4*120 + other) / 4; x < 0.9*want || x > 1.1*want {
			t.Errorf("broker %d uses %.0f %% of a core, want about %.0f: all have %.0f", i, x, want, cpu)
		}
	}
	want := "30% of the CPU of b000:8080 is expected to stay when bundles leave, so it gets less traffic"
	if len(told) != 2 || !strings.HasPrefix(told[1], want) {
		t.Errorf("told %q, want %q", told, want)
	}
}
