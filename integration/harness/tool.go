package harness

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/client"
	tc "github.com/testcontainers/testcontainers-go"
	tcexec "github.com/testcontainers/testcontainers-go/exec"
)

// The containers in which tests run programs take toolAddresses addresses in turn, from toolAddress on.
const toolAddress, toolAddresses = 200, 40

// javaOptions keep a client's JVM small.
const javaOptions = "-Xms32m -Xmx192m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData " +
	"-Djava.net.preferIPv4Stack=true -Dio.netty.tryReflectionSetAccessible=true " +
	"--add-opens java.base/java.nio=ALL-UNNAMED --add-opens java.base/jdk.internal.misc=ALL-UNNAMED"

// Tool is a program that runs in a container of its own: of the cluster's image, in its network.
type Tool struct {
	cluster   *Cluster
	container *tc.DockerContainer
	ip        netip.Addr
}

// RunTool starts a shell script with files beside it, which lie in /tool. The container goes with the test.
func (c *Cluster) RunTool(t testing.TB, files map[string][]byte, script string) *Tool {
	t.Helper()
	n := int(c.tools.Add(1)) % toolAddresses
	return c.runTool(t, fmt.Sprint("tool-", n), address(c.subnet, toolAddress+n), files, script)
}

func (c *Cluster) runTool(t testing.TB, host string, ip netip.Addr, files map[string][]byte, script string) *Tool {
	t.Helper()
	customize := request(c.network, host, ip, nil, script)
	for name, content := range files {
		customize = append(customize,
			tc.WithFiles(tc.ContainerFile{Reader: bytes.NewReader(content), ContainerFilePath: "/tool/" + name,
				FileMode: 0o644}))
	}
	container, err := tc.Run(t.Context(), c.image, customize...)
	tool := &Tool{cluster: c, container: container, ip: ip}
	t.Cleanup(func() {
		if container == nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		_, err := c.docker.ContainerRemove(ctx, container.GetContainerID(),
			client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
		if err != nil {
			t.Errorf("removing the container of a program: %v", err)
		}
	})
	if err != nil {
		t.Fatalf("running a program in a container: %v", err)
	}
	return tool
}

// Output is what the program wrote so far, to standard output and standard error.
func (t *Tool) Output(ctx context.Context) string { return t.cluster.containerLog(ctx, t.container) }

// IP is the address of the program's container, which the host reaches.
func (t *Tool) IP() netip.Addr { return t.ip }

// Touch creates an empty file in /tool, as a signal to the program.
func (t *Tool) Touch(tb testing.TB, name string) {
	tb.Helper()
	if err := t.container.CopyToContainer(tb.Context(), nil, "/tool/"+name, 0o644); err != nil {
		tb.Fatalf("creating /tool/%s: %v", name, err)
	}
}

// Ended says whether the program has come to its end, and with which exit code.
func (t *Tool) Ended(ctx context.Context) (code int, ended bool, err error) {
	state, err := t.container.State(ctx)
	if err != nil {
		return 0, false, fmt.Errorf("asking for the state of a container: %w", err)
	}
	return state.ExitCode, !state.Running, nil
}

// RunJava starts a Java program that is one file and needs of Pulsar's jars only the client API and Avro to be
// compiled. The image's own Java compiles it where it can, else this machine's; without either the test is skipped.
func (c *Cluster) RunJava(t testing.TB, path string, args ...string) *Tool {
	t.Helper()
	return c.RunJavaWith(t, map[string][]byte{}, path, args...)
}

// RunJavaWith is RunJava with further files in /tool. It adds the program to files.
func (c *Cluster) RunJavaWith(t testing.TB, files map[string][]byte, path string, args ...string) *Tool {
	t.Helper()
	source, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(source, []byte("Retry.call(")) { // Java 17 runs only one source file
		retry, err := os.ReadFile(filepath.Join(filepath.Dir(path), "Retry.java"))
		if err != nil {
			t.Fatal(err)
		}
		source = append(source, retry...)
	}
	name := filepath.Base(path)
	files[name] = source
	target, classpath := "/tool/"+name, "'lib/*'"
	if !c.compiles(t) {
		maps.Copy(files, c.compile(t, name, source))
		target, classpath = strings.TrimSuffix(name, ".java"), "/tool:'lib/*'"
	}
	return c.RunTool(t, files, fmt.Sprintf("cd /pulsar && exec java %s -Dpulsar.log.root.level=warn -cp %s %s '%s'",
		javaOptions, classpath, target, strings.Join(args, "' '")))
}

// compiles says whether the image's Java has a compiler.
func (c *Cluster) compiles(t testing.TB) bool {
	t.Helper()
	return strings.Contains(c.inBroker(t, "java --list-modules"), "jdk.compiler@")
}

// compile returns a program's class files by name, from the compiler of this machine.
func (c *Cluster) compile(t testing.TB, name string, source []byte) map[string][]byte {
	t.Helper()
	javac := "javac"
	if home := os.Getenv("JAVA_HOME"); home != "" {
		javac = filepath.Join(home, "bin", "javac")
	}
	if _, err := exec.LookPath(javac); err != nil {
		all, _ := filepath.Glob("/usr/lib/jvm/*/bin/javac")
		if len(all) == 0 {
			t.Skip("neither the image's Java nor this machine has a compiler (javac)")
		}
		javac = all[0]
	}
	dir := t.TempDir()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, source, 0o644); err != nil {
		t.Fatal(err)
	}
	libraries := []string{"pulsar-client-api", "avro"}
	if bytes.Contains(source, []byte("client.api.v5")) {
		libraries = append(libraries, "pulsar-client-api-v5")
	}
	for _, library := range libraries {
		jar := c.inBroker(t, "cat /pulsar/lib/*"+library+"-[0-9]*.jar")
		if err := os.WriteFile(filepath.Join(dir, library+".jar"), []byte(jar), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), javac, "--release", "17", "-cp", dir+"/*", "-d", dir,
		path).CombinedOutput(); err != nil {
		t.Fatalf("compiling %s: %v\n%s", path, err, out)
	}
	compiled := map[string][]byte{}
	classes, _ := filepath.Glob(filepath.Join(dir, "*.class")) // the pattern is valid
	for _, class := range classes {
		code, err := os.ReadFile(class)
		if err != nil {
			t.Fatal(err)
		}
		compiled[filepath.Base(class)] = code
	}
	return compiled
}

// inBroker is what a shell command prints in the container of a broker.
func (c *Cluster) inBroker(t testing.TB, command string) string {
	t.Helper()
	live := c.Live()
	if len(live) == 0 {
		t.Fatal("no broker is up")
	}
	code, r, err := live[0].container.Exec(t.Context(), []string{"sh", "-c", command + " 2>/dev/null"},
		tcexec.Multiplexed())
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	out, err := io.ReadAll(r)
	if err != nil || code != 0 {
		t.Fatalf("%s: exit code %d, %v", command, code, err)
	}
	return string(out)
}
