package scoreboard

import (
	"math"
	"testing"
	"time"
)

// Without a balancer, all overload of these scenarios is avoidable, and must be measured against the real limits.
func TestAvoidableOverloadOnRealisticBrokers(t *testing.T) {
	for name, want := range map[string]float64{"cpu-surges": 4, "overstated-nic": 4, "concave-busy-host": 8} {
		s := mustRun(t, NoBalancer(), named(name, 8*time.Minute))
		if math.Abs(s.Overload-want) > 0.1 || s.Unavoidable != 0 {
			t.Errorf("%s: %.1f minutes of overload, %.1f of them unavoidable; want %v and 0", name, s.Overload,
				s.Unavoidable, want)
		}
	}
}

func TestEqualBrokersOnConcaveCPUAreBalanced(t *testing.T) {
	x := withRealCPU(named("all-double", 2*time.Minute))
	for i := range x.Config.Brokers {
		x.Config.Brokers[i].Background.CPU = 40
	}
	if s := mustRun(t, NoBalancer(), x); math.Abs(s.End-1) > 1e-4 {
		t.Errorf("the imbalance is %.4f, want 1", s.End)
	}
}
