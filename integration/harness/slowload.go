package harness

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"testing"
	"time"

	tcexec "github.com/testcontainers/testcontainers-go/exec"
)

//go:embed testdata/SlowTopics.java
var slowTopicsSource []byte

// pluginScript precedes brokerScript. Pulsar's image reads the variable, and the image built here reads the file.
const pluginScript = `export PULSAR_EXTRA_CLASSPATH=/plugin
[ ! -f classpath ] || grep -q :/plugin classpath || sed -i 's|$|:/plugin|' classpath
`

// compilePlugin compiles a topic factory with one inner class against the image's own jars, and returns its class files
// by path. It returns nil if the image's Java has no compiler.
func (c *Cluster) compilePlugin(ctx context.Context, class string, source []byte,
	inner string) (map[string][]byte, error) {
	c.topicFactory = class
	if err := c.meta.CopyToContainer(ctx, source, "/tmp/"+class+".java", 0o644); err != nil {
		return nil, fmt.Errorf("copying the broker plugin: %w", err)
	}
	code, r, err := c.meta.Exec(ctx, []string{"sh", "-c", fmt.Sprintf(
		`java --list-modules | grep -q jdk.compiler@ || exit %d
		java %s -m jdk.compiler/com.sun.tools.javac.Main -proc:none -nowarn -d /tmp \
			-cp "$(ls /pulsar/lib/*.jar | tr '\n' :)" /tmp/%s.java`, exitNoJDK, smallGC, class)}, tcexec.Multiplexed())
	if err != nil {
		return nil, fmt.Errorf("compiling the broker plugin: %w", err)
	}
	if code == exitNoJDK {
		return nil, nil
	}
	if code != 0 {
		out, _ := io.ReadAll(r) // the exit code is the error; the output only explains it
		return nil, fmt.Errorf("compiling the broker plugin: exit code %d\n%s", code, out)
	}
	classes := map[string][]byte{}
	for _, name := range []string{class + ".class", class + inner + ".class"} {
		file, err := c.meta.CopyFileFromContainer(ctx, "/tmp/"+name)
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", name, err)
		}
		classes["/plugin/"+name], err = io.ReadAll(file)
		if file.Close(); err != nil {
			return nil, fmt.Errorf("reading %s: %w", name, err)
		}
	}
	return classes, nil
}

// CanSlowLoads reports whether the brokers have the plugin that SlowLoads needs.
func (c *Cluster) CanSlowLoads() bool { return c.plugin != nil && !c.options.Stuck }

// SlowLoads makes every topic of a namespace take d longer to load, on any broker, until undo is called or the test
// ends. Loaded topics are unaffected. Pulsar gives up a load after a minute. It needs Options.Faults.
func (c *Cluster) SlowLoads(t testing.TB, ns string, d time.Duration) (undo func()) {
	t.Helper()
	c.needFaults(t)
	if !c.CanSlowLoads() {
		t.Skip("slow topic loads need a broker plugin, and the image's Java has no compiler")
	}
	set := func(ctx context.Context, millis int64) error {
		path, want := "/admin/v2/namespaces/"+ns, fmt.Sprint(millis)
		return poll(ctx, registryLimit, func(ctx context.Context) error {
			if err := c.Do(ctx, http.MethodPut, path+"/property/loadMillis/"+want, nil); err != nil {
				return err
			}
			for _, b := range c.Live() { // this also fills the cache that the plugin reads
				var properties map[string]string
				if err := b.Get(ctx, path+"/properties", &properties); err != nil {
					return err
				}
				if got := properties["loadMillis"]; got != want {
					return fmt.Errorf("%s has loadMillis=%q", b.Name, got)
				}
			}
			return nil
		})
	}
	return c.inject(t, "slow topic loads in "+ns, func(ctx context.Context) error { return set(ctx, d.Milliseconds()) },
		func(ctx context.Context) error { return set(ctx, 0) })
}

var slowLoadLine = regexp.MustCompile(`(?m)^slow load of (\S+)`)

// SlowlyLoaded returns, by topic, how many brokers have begun to load it under SlowLoads.
func (c *Cluster) SlowlyLoaded(ctx context.Context) map[string]int {
	brokers := map[string]int{}
	for _, b := range c.Brokers() {
		seen := map[string]bool{} // a broker loads a topic again after a timeout
		for _, match := range slowLoadLine.FindAllStringSubmatch(b.log(ctx), -1) {
			if topic := match[1]; !seen[topic] {
				seen[topic] = true
				brokers[topic]++
			}
		}
	}
	return brokers
}
