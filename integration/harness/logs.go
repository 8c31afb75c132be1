package harness

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/client"
	tc "github.com/testcontainers/testcontainers-go"
)

// Log is everything that the broker has logged since it was added.
func (b *Broker) Log(ctx context.Context) string { return b.log(ctx) }

func (b *Broker) log(ctx context.Context) string { return b.cluster.containerLog(ctx, b.container) }

func (c *Cluster) containerLog(ctx context.Context, container *tc.DockerContainer) string {
	if container == nil {
		return "(no container)"
	}
	r, err := container.Logs(ctx)
	if err != nil {
		return fmt.Sprintf("(no log: %v)", err)
	}
	defer r.Close()
	log, err := io.ReadAll(r)
	if err != nil {
		log = fmt.Appendf(log, "\n(the rest is missing: %v)", err)
	}
	return string(log)
}

// LogDir creates and returns the directory for a test's logs.
func LogDir(t testing.TB) string {
	dir := filepath.Join(cmp.Or(os.Getenv("BALLAST_LOGS"), filepath.Join(os.TempDir(), "ballast-logs")),
		filepath.FromSlash(t.Name()))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Logf("no logs kept: %v", err)
	}
	return dir
}

// dumpLogs writes the logs of all containers to files. It prints none of them: what the test said stays the last word.
func (c *Cluster) dumpLogs(ctx context.Context, t testing.TB) {
	dir := LogDir(t)
	t.Logf("logs of the cluster: %s", dir)
	keep := func(name, log string) {
		if err := os.WriteFile(filepath.Join(dir, name+".log"), []byte(log), 0o644); err != nil {
			t.Logf("log of %s not kept: %v", name, err)
		}
	}
	for _, b := range c.Live() { // a JVM logs its threads on SIGQUIT, which shows why a broker hangs
		if _, err := c.docker.ContainerKill(ctx, b.ContainerID(), client.ContainerKillOptions{Signal: "QUIT"}); err != nil {
			t.Logf("no thread dump of %s: %v", b.Name, err)
		}
	}
	time.Sleep(time.Second)
	keep("meta", c.containerLog(ctx, c.meta))
	for i, bookie := range c.bookies {
		keep(bookieName(i), c.containerLog(ctx, bookie))
	}
	for _, b := range c.Brokers() {
		keep(b.Name, b.log(ctx))
	}
}

func tail(text string, n int) string {
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
