package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// perfVersion is the newest pulsar-perf of Pulsar 4 on Maven Central. It runs on the client library of the image.
const perfVersion = "4.0.8"

const perfAddress = toolAddress + toolAddresses

// RunPerf starts pulsar-perf with a subcommand and its arguments, beside the test's Tool. It is removed when the test
// ends. The image that is built here lacks the program, so Maven provides it.
func (c *Cluster) RunPerf(t testing.TB, args ...string) *Tool {
	t.Helper()
	dir := t.TempDir()
	_, err := onHost(t.Context(), "mvn", "-q", "-B", "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy",
		"-Dartifact=org.apache.pulsar:pulsar-testclient:"+perfVersion, "-DoutputDirectory="+dir)
	if err != nil {
		t.Fatalf("fetching pulsar-perf: %v", err)
	}
	jar, err := os.ReadFile(filepath.Join(dir, "pulsar-testclient-"+perfVersion+".jar"))
	if err != nil {
		t.Fatalf("fetching pulsar-perf: %v", err)
	}
	// Its histograms alone exceed the heap of javaOptions.
	script := fmt.Sprintf("cd /pulsar && exec java %s -Xmx512m -Dlog4j.configurationFile=conf/log4j2.xml "+
		"-cp '/tool/perf.jar:lib/*' org.apache.pulsar.testclient.PulsarPerfTestTool /dev/null '%s'",
		javaOptions, strings.Join(args, "' '"))
	return c.runTool(t, "perf", address(c.subnet, perfAddress), map[string][]byte{"perf.jar": jar}, script)
}
