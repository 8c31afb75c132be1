//go:build unix

package cost

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// cost is in seconds and bytes.
type cost struct {
	cpu, peak, requests, bytes float64
	outcome                    string
}

// per returns the cost since an earlier reading, for each of n repetitions.
func (c cost) per(n float64, before cost) cost {
	return cost{cpu: (c.cpu - before.cpu) / n, requests: (c.requests - before.requests) / n,
		bytes: (c.bytes - before.bytes) / n}
}

// build is a program, and what its cases have cost.
type build struct {
	program string
	costs   map[string]cost
}

// startCluster returns the address of a cluster that lasts as long as the test. A child inherits the peak memory of its
// parent, so this process has to stay small.
func startCluster(t *testing.T, l layout) (address string) {
	self, err := os.Executable()
	must(t, err)
	encoded, err := json.Marshal(l)
	must(t, err)
	cmd := exec.Command(self, "-serve", string(encoded))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		must(t, in.Close())
		must(t, cmd.Wait())
	})
	_, err = fmt.Fscanln(out, &address)
	must(t, err)
	return address
}

// request sends "METHOD /path body".
func request(t *testing.T, address, route string) (status int, body []byte) {
	parts := strings.SplitN(route+" ", " ", 3)
	r, err := http.NewRequest(parts[0], "http://"+address+parts[1], strings.NewReader(strings.TrimSpace(parts[2])))
	must(t, err)
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	must(t, err)
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, 1<<20))
	must(t, err)
	_, err = io.Copy(io.Discard, response.Body)
	must(t, err)
	return response.StatusCode, body
}

// servedBy returns the requests and bytes that a cluster has served so far.
func servedBy(t *testing.T, cluster string) cost {
	var s served
	_, body := request(t, cluster, "GET /served")
	must(t, json.Unmarshal(body, &s))
	return cost{requests: float64(s.Requests), bytes: float64(s.Bytes)}
}

func (b build) command(t *testing.T, cluster, args string) *exec.Cmd {
	return exec.CommandContext(t.Context(), b.program, strings.Fields(args+" --service-url simulated://"+cluster)...)
}

func peakOf(p *os.ProcessState) float64 {
	peak := float64(p.SysUsage().(*syscall.Rusage).Maxrss)
	if runtime.GOOS == "darwin" {
		return peak
	}
	return 1024 * peak
}

func (b build) runCommands(t *testing.T, l layout, commands []string) {
	cluster := startCluster(t, l)
	for _, args := range commands {
		before, cmd := servedBy(t, cluster), b.command(t, cluster, args)
		var errors strings.Builder
		cmd.Stderr = &errors
		must(t, cmd.Start())
		_ = cmd.Wait() // the table has the exit code
		p := cmd.ProcessState
		if p.ExitCode() == 1 {
			t.Logf("%s %s: %.300s", b.program, args, &errors)
		}
		c := servedBy(t, cluster).per(1, before)
		c.cpu, c.peak, c.outcome = (p.UserTime() + p.SystemTime()).Seconds(), peakOf(p), strconv.Itoa(p.ExitCode())
		b.costs[args] = c
	}
}

// sumOf adds up the series of a metric.
func sumOf(metrics []byte, name string) (sum float64) {
	for _, m := range regexp.MustCompile(`(?m)^`+name+`(?:\{.*\})? (\S+)$`).FindAllSubmatch(metrics, -1) {
		value, _ := strconv.ParseFloat(string(m[1]), 64)
		sum += value
	}
	return sum
}

// lead measures a governing leader during a window in which one broker surges, and then its routes. Those include its
// background work. The peak is that of its whole life.
func (b build) lead(t *testing.T, l layout, routes []string) {
	l.SurgeIn = *window * 3 / 2
	cluster := startCluster(t, l)
	free, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	must(t, free.Close())
	address := free.Addr().String()
	cmd := b.command(t, cluster, "run --mode govern --set ballastHttpListenAddress="+address)
	var output strings.Builder
	cmd.Stderr = &output
	must(t, cmd.Start())
	var leader cost
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have failed already
		err := cmd.Wait()
		if text := output.String(); t.Failed() || testing.Verbose() {
			t.Logf("%s ended with %v:\n%s", b.program, err, text[max(0, len(text)-3000):])
		}
		leader.peak = peakOf(cmd.ProcessState)
		b.costs[leaderCase] = leader
	}()
	read := func() (c cost, metrics []byte) {
		c = servedBy(t, cluster)
		_, metrics = request(t, address, "GET /metrics")
		c.cpu = sumOf(metrics, "process_cpu_seconds_total")
		return c, metrics
	}
	time.Sleep(*window)
	before, first := read()
	time.Sleep(*window)
	after, last := read()
	cycles := sumOf(last, "ballast_cycles_total") - sumOf(first, "ballast_cycles_total")
	leader = after.per(window.Minutes(), before)
	leader.outcome = fmt.Sprintf("%.0f cycles, %.0f moves", cycles, sumOf(last, "ballast_lb_unload_bundle_total"))
	for _, route := range routes {
		const repetitions = 10
		before, _ := read()
		status := 0
		for range repetitions {
			status, _ = request(t, address, route)
		}
		after, _ := read()
		c := after.per(repetitions, before)
		c.outcome = strconv.Itoa(status)
		b.costs[route] = c
	}
}
