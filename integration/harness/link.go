package harness

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Queue is how a limited link treats the packets that exceed its rate, as arguments of tc-tbf(8).
type Queue string

// The queues. At 12.5 Mbit/s, they hold about 90ms and 10ms of traffic.
const (
	DeepQueue  Queue = "burst 64k latency 50ms" // delays packets before it drops any
	ShortQueue Queue = "burst 16k limit 16k"    // drops packets, and adds almost no delay
)

// SwitchQueue holds just under 20ms of traffic at 50 Mbit/s, and drops the rest.
const SwitchQueue Queue = "burst 32k latency 14ms"

// Link is the network interface of a broker's container. It is valid until the broker is restarted or cut off. Its
// methods need root, and the programs nsenter, tc and iptables.
type Link struct {
	pid  int    // of a process in the container
	peer string // the host's end of the veth pair
}

var peerIndex = regexp.MustCompile(`eth0@if(\d+)`)

// Link finds the broker's network interface.
func (b *Broker) Link(t testing.TB) Link {
	t.Helper()
	state, err := b.container.State(t.Context())
	if err != nil {
		t.Fatalf("finding the link of %s: %v", b.Name, err)
	}
	l := Link{pid: state.Pid}
	shown, err := onHost(t.Context(), l.inside("ip -o link show eth0")...)
	match := peerIndex.FindStringSubmatch(shown)
	if match == nil {
		t.Fatalf("the link of %s is not a veth pair: %q, %v", b.Name, shown, err)
	}
	index, _ := strconv.Atoi(match[1]) // digits
	peer, err := net.InterfaceByIndex(index)
	if err != nil {
		t.Fatalf("finding the host's end of the link of %s: %v", b.Name, err)
	}
	l.peer = peer.Name
	return l
}

// Limit sets the link's rate in each direction. It can be called again to change the rate or the queue. The limit
// outlasts the test, so the cluster must come from Pool.Fresh.
func (l Link) Limit(t testing.TB, bitsPerSecond float64, queue Queue) {
	t.Helper()
	for _, command := range l.onBothEnds(fmt.Sprintf("tc qdisc replace dev DEV root tbf rate %.0fbit %s",
		bitsPerSecond, queue)) {
		if _, err := onHost(t.Context(), command...); err != nil {
			t.Fatalf("limiting a link: %v", err)
		}
	}
}

var dropped = regexp.MustCompile(`dropped (\d+)`)

// Drops counts the packets that the limit has dropped so far, in both directions.
func (l Link) Drops(t testing.TB) (packets int) {
	t.Helper()
	for _, command := range l.onBothEnds("tc -s qdisc show dev DEV") {
		shown, err := onHost(t.Context(), command...)
		match := dropped.FindStringSubmatch(shown)
		if match == nil {
			t.Fatalf("reading the drops of a link: %q, %v", shown, err)
		}
		n, _ := strconv.Atoi(match[1]) // digits
		packets += n
	}
	return packets
}

// Bytes returns what the broker has received and sent so far.
func (l Link) Bytes(t testing.TB) (received, sent int64) {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", l.pid))
	if err == nil {
		_, counters, _ := strings.Cut(string(text), "eth0:")
		skip := new(int64)
		_, err = fmt.Sscan(counters, &received, skip, skip, skip, skip, skip, skip, skip, &sent)
	}
	if err != nil {
		t.Fatalf("reading the counters of a link: %v", err)
	}
	return received, sent
}

// inside returns a command line that runs in the container's network namespace.
func (l Link) inside(command string) []string {
	return slices.Concat([]string{"nsenter", "--net", "--target", strconv.Itoa(l.pid)}, strings.Fields(command))
}

// onBothEnds returns the command lines with DEV replaced by each end of the veth pair.
func (l Link) onBothEnds(command string) [][]string {
	return [][]string{l.inside(strings.Replace(command, "DEV", "eth0", 1)),
		strings.Fields(strings.Replace(command, "DEV", l.peer, 1))}
}

// onHost runs a program and returns its output.
func onHost(ctx context.Context, command ...string) (string, error) {
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, out)
	}
	return string(out), nil
}
