package harness

import (
	"fmt"
	"os"
	"testing"
)

// HostCPU is the time that all cores of the host have spent so far, in clock ticks.
type HostCPU struct{ idle, total int64 }

// ReadHostCPU reads the kernel's counters.
func ReadHostCPU(t testing.TB) HostCPU {
	t.Helper()
	var user, nice, system, idle, ioWait, irq, softIRQ, steal int64
	text, err := os.ReadFile("/proc/stat")
	if err == nil {
		_, err = fmt.Sscanf(string(text), "cpu %d %d %d %d %d %d %d %d",
			&user, &nice, &system, &idle, &ioWait, &irq, &softIRQ, &steal)
	}
	if err != nil {
		t.Fatalf("reading the host's CPU time: %v", err)
	}
	return HostCPU{idle: idle + ioWait, total: user + nice + system + idle + ioWait + irq + softIRQ + steal}
}

// IdleSince returns the fraction of the host's CPU that was idle after an earlier reading.
func (h HostCPU) IdleSince(earlier HostCPU) float64 {
	return float64(h.idle-earlier.idle) / float64(max(1, h.total-earlier.total))
}
