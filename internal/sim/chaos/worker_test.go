package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/status"
)

// Every schedule runs in a process of its own. One thread and a seeded math/rand make it nearly repeatable, and a
// panic or a deadlock is then a result like any other.

var (
	worker  = flag.Bool("worker", false, "play the schedule on the standard input, and print the result")
	verbose = flag.Bool("log", false, "print the instances' log")
	threads = flag.String("threads", "1", "with 2, the order of goroutines differs from run to run")
	profile = flag.String("profile", "", "write a CPU profile of the run to this file")
)

// resultMark begins the line of a worker's output that has its Result.
const resultMark = "result: "

// play runs a schedule in a worker. It may be called from any goroutine.
func play(t *testing.T, s Schedule) Result {
	text, err := s.Encode()
	if err != nil {
		t.Error(err)
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestWorker$", "-worker",
		fmt.Sprint("-log=", *verbose), "-test.cpuprofile="+*profile)
	cmd.Env = append(os.Environ(), "GOMAXPROCS="+*threads, "GOGC=400",
		"GODEBUG=randautoseed=0,asyncpreemptoff=1,gcshrinkstackoff=1")
	cmd.Stdin = bytes.NewReader(text)
	output, err := cmd.CombinedOutput()
	log, encoded, found := strings.Cut(string(output), resultMark)
	if err != nil || !found {
		reason, _, _ := strings.Cut(log[max(0, strings.Index(log, "panic: ")):], "\n")
		return Result{Violations: []Violation{{Check: Crashed, Text: reason}}, Story: log}
	}
	var result Result
	if err := json.NewDecoder(strings.NewReader(encoded)).Decode(&result); err != nil {
		t.Errorf("read the result of seed %d: %v", s.Seed, err)
	}
	result.Story = log + result.Story
	return result
}

// TestWorker is the other side of play.
func TestWorker(t *testing.T) {
	if !*worker {
		t.Skip("only the other tests run it")
	}
	text, err := io.ReadAll(os.Stdin)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	if *verbose {
		Log = slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{ReplaceAttr: runTime})
	}
	go holdStack(t.Context(), deepStack)
	result, err := Play(t, s, brokersCommand, watchdog(t))
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := json.Marshal(result)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Printf("%s%s\n", resultMark, encoded)
}

// brokersCommand does what cmd/ballast does for the verdict of "ballast brokers".
func brokersCommand(ctx context.Context, c *connect.Cluster) (status.Balance, error) {
	orders, _ := inspect.Orders(ctx, c.Topics) // the command goes on without them
	cy, err := inspect.Present(ctx, c, inspect.PlanOptions{Estimate: true, Orders: orders})
	return status.LoadOf(cy).Balance, err
}

// Go starts goroutines with the average stack of the last collection. Each request has a new one, which runs the
// broker's side too, so growing them takes a tenth of a run. One deep stack raises that average.
const stackFrame, deepStack = 32 << 10, 1536 << 10

// holdStack uses so many bytes of its stack until ctx ends.
func holdStack(ctx context.Context, size int) byte {
	var frame [stackFrame]byte
	if size <= 0 {
		<-ctx.Done()
		return 0
	}
	frame[size%stackFrame] = holdStack(ctx, size-stackFrame)
	return frame[size/stackFrame]
}

// runTime gives a log line the time of the story.
func runTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
		return slog.String(a.Key, since(a.Value.Time()).Round(time.Millisecond).String())
	}
	return a
}

// watchdog panics with all stacks unless the returned function is called now and then. A bubble's time stands still
// while a goroutine waits for a mutex, so a run hangs if the mutex is held across a request.
func watchdog(t *testing.T) (progress func()) {
	const patience = time.Minute
	var progressed atomic.Bool
	go func() {
		for sleep(t.Context(), patience) == nil {
			if !progressed.Swap(false) {
				debug.SetTraceback("all")
				panic("simulated time stands still; look for a goroutine in sync.Mutex.Lock, or one that never blocks")
			}
		}
	}()
	return func() { progressed.Store(true) }
}
