//go:build integration

package integration

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/control/leader"
)

// releases are those that must run beside this code.
var releases = []struct{ version, commit string }{{"1.4.0", "28f914ed"}}

// buildRelease builds the program of an earlier commit, which needs the git history.
func buildRelease(t *testing.T, commit string) (path string) {
	t.Helper()
	dir := t.TempDir()
	for _, args := range [][]string{
		{"git", "-C", "..", "archive", "-o", filepath.Join(dir, "source.tar"), commit},
		{"tar", "-C", dir, "-xf", filepath.Join(dir, "source.tar")},
		{"go", "-C", dir, "build", "-o", "ballast", "./cmd/ballast"},
	} {
		if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	return filepath.Join(dir, "ballast")
}

// A standby and a leader are upgraded one at a time, and rolled back. Each leader keeps the pause and the drain of the
// first one, each release's commands reach the other's leader, and Pulsar's shedder stays off until the last one stops.
// Both unload a single topic, and the release reads a log in which this code has done so.
func TestUpgradeAndRollBack(t *testing.T) {
	full(t)
	current, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range releases {
		t.Run(release.version, func(t *testing.T) {
			released := buildRelease(t, release.commit)
			for _, options := range []harness.Options{evenModular(), evenExtensible()} {
				t.Run(options.Manager.String(), func(t *testing.T) {
					upgradeAndRollBack(t, pool.Get(t, options), released, current)
				})
			}
		})
	}
}

func upgradeAndRollBack(t *testing.T, c *harness.Cluster, released, current string) {
	ns, drained := c.CreateNamespace(t, 6), c.Brokers()[2]
	c.Place(t, ns, c.Brokers()...)
	bundles := c.Bundles(t, ns)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: bundles, TopicsPerBundle: 1, Rate: 30})
	load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{})
	load.AwaitFlow(t)
	found, lead := conf(t, c), leads(decisions(t, c, time.Time{}))

	launchWith := func(path string, args ...string) *program {
		cmd := exec.Command(path, append(args, everywhere(c)...)...)
		cmd.Env = environment()
		return begin(t, cmd)
	}
	operate := func(path string, args ...string) {
		t.Helper()
		if code := launchWith(path, args...).wait(t); code != 0 {
			t.Fatalf("%v exited with %d", args, code)
		}
	}
	unloadTopic := func(i int) []string { return []string{"unload", layout[i].Name, "--topic-only", "--execute"} }
	instance := func(path, says string) *program {
		p := launchWith(path, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress=")
		p.says(t, says, 2*time.Minute)
		return p
	}
	// replace stops an instance, and starts a standby in its place.
	replace := func(p *program, path string) *program {
		t.Helper()
		if code := p.stop(t); code != 0 {
			t.Errorf("an instance exited with %d", code)
		}
		if _, log := p.text(); strings.Contains(log, "restored") || conf(t, c)[sheddingEnabled] != "false" {
			t.Errorf("an instance with a successor restored Pulsar's shedder:\n%s", tail(log))
		}
		return instance(path, "standing by")
	}
	// inherits checks the new leader's orders, and that it empties the drained broker again.
	inherits := func(p *program) {
		t.Helper()
		if lead, _ = newLeader(t, c, lead.Epoch, 2*time.Minute); !p.leads(lead) {
			t.Fatalf("%s leads instead of the standby", lead.Instance)
		}
		s, err := leader.ReadState(t.Context(), connect(t, c))
		if err != nil || s.Pause == nil || s.Pause.Reason != "upgrade" || s.Drains[drained.ID].Reason != "new disks" {
			t.Errorf("epoch %d has pause %+v and drains %+v; error %v", lead.Epoch, s.Pause, s.Drains, err)
		}
		stray := bundles[int(lead.Epoch)%len(bundles)]
		if err := c.Unload(t.Context(), stray, drained); err != nil {
			t.Fatal(err)
		}
		since := time.Now()
		harness.Eventually(t, 3*time.Minute, "the leader moves a bundle off the drained broker", func(context.Context) error {
			_, all := outcomes(decisions(t, c, since))
			for _, o := range all {
				if o.Decision.Bundle == stray && o.Moved() {
					return nil
				}
			}
			return fmt.Errorf("its outcomes are %+v", all)
		})
	}

	placeSystemBundles(t, c, c.Brokers()[0]) // if the drain moved the lock, either instance could lead afterwards
	first := instance(released, "took over")
	lead, _ = newLeader(t, c, lead.Epoch, 2*time.Minute)
	second := instance(released, "standing by")
	operate(released, "pause", "--reason", "upgrade")
	operate(released, "drain", drained.ID, "--execute", "--reason", "new disks")

	second = replace(second, current)
	operate(current, "brokers")
	operate(current, unloadTopic(0)...)
	first = replace(first, current)
	inherits(second)
	operate(current, unloadTopic(int(lead.Epoch+1)%2)...) // of a bundle that has not moved
	operate(released, "brokers")
	operate(released, "log")

	first = replace(first, released)
	second = replace(second, released)
	inherits(first)
	operate(current, "undrain", drained.ID)
	operate(current, "resume")

	for _, p := range []*program{second, first} {
		if code := p.stop(t); code != 0 {
			t.Errorf("an instance exited with %d", code)
		}
	}
	if diff := cmp.Diff(found, conf(t, c)); diff != "" {
		t.Errorf("the settings after the last instance has stopped (-found +now):\n%s", diff)
	}
	if report := load.Stop(t); report.Err() != nil {
		t.Error(report.Err())
	}
}
