package harness

import (
	"bufio"
	"fmt"
	"strings"
	"testing"
	"time"

	tcexec "github.com/testcontainers/testcontainers-go/exec"
)

// ThreadCPU returns the CPU time that the living threads in the broker's container have used, by thread pool. A pool
// is named by the first 15 characters of its threads' names, without a number at their end.
func (b *Broker) ThreadCPU(t testing.TB) map[string]time.Duration {
	t.Helper()
	const script = `for t in /proc/[0-9]*/task/*; do
		{ read ns _ <$t/schedstat && read name <$t/comm && echo "$ns $name"; } 2>/dev/null
	done; true`
	code, out, err := b.container.Exec(t.Context(), []string{"sh", "-c", script}, tcexec.Multiplexed())
	if err != nil || code != 0 {
		t.Fatalf("reading the threads of %s: exit code %d, %v", b.Name, code, err)
	}
	pools := map[string]time.Duration{}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var used time.Duration
		ns, name, _ := strings.Cut(lines.Text(), " ")
		if _, err := fmt.Sscan(ns, &used); err != nil {
			t.Fatalf("reading the threads of %s: %q: %v", b.Name, lines.Text(), err)
		}
		pools[strings.TrimRight(name, "-#0123456789")] += used
	}
	return pools
}
