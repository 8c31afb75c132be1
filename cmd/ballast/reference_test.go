package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/kube"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/reporter"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/ui/alerts"
)

var rewrite = flag.Bool("rewrite", false, "write the references in docs anew")

// TestReferences holds the CLI and metrics references to the code; -rewrite makes them from it.
func TestReferences(t *testing.T) {
	for file, want := range map[string]string{"../../docs/reference/cli.md": cliReference(),
		"../../docs/reference/metrics.md": metricsReference(t)} {
		if *rewrite {
			if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, string(got)); diff != "" {
			t.Errorf("%s is not what the code says (go test ./cmd/ballast -rewrite makes it anew):\n%s", file, diff)
		}
	}
}

func cliReference() string {
	root := newRoot(&app{})
	root.InitDefaultCompletionCmd()
	var b strings.Builder
	b.WriteString("# Command line\n\nGenerated from the code. `ballast COMMAND --help` prints the same text.\n\n")
	fmt.Fprintf(&b, "%s\n\nGlobal flags:\n\n%s", root.Long, flagTable(root.PersistentFlags()))
	for _, c := range root.Commands() {
		describe(&b, c)
	}
	return b.String()
}

func describe(b *strings.Builder, c *cobra.Command) {
	if c.Name() == "help" || c.Hidden {
		return
	}
	long := c.Long
	if long == "" || c.Name() == "completion" {
		long = c.Short + "."
	}
	fmt.Fprintf(b, "\n## %s\n\n    %s\n\n%s\n", c.CommandPath(), c.UseLine(), long)
	if table := flagTable(c.LocalNonPersistentFlags()); table != "" {
		b.WriteString("\n" + table)
	}
	if c.Name() != "completion" {
		for _, sub := range c.Commands() {
			describe(b, sub)
		}
	}
}

func flagTable(flags *pflag.FlagSet) string {
	var b strings.Builder
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Name == "help" || f.Hidden {
			return
		}
		if b.Len() == 0 {
			b.WriteString("| flag | default | meaning |\n|---|---|---|\n")
		}
		name := "`--" + f.Name + "`"
		if f.Shorthand != "" {
			name = "`-" + f.Shorthand + "`, " + name
		}
		def := f.DefValue
		if def == "[]" {
			def = ""
		}
		fmt.Fprintf(&b, "| %s | %s | %s |\n", name, def, f.Usage)
	})
	return b.String()
}

var descriptor = regexp.MustCompile(`fqName: "([^"]*)", help: "([^"]*)", .*constLabels: \{([^}]*)\}, variableLabels: \{([^}]*)\}`)

// described collects the descriptors of what is registered.
type described struct {
	prometheus.Registerer
	rows []string
}

func (d *described) MustRegister(all ...prometheus.Collector) {
	for _, c := range all {
		ch := make(chan *prometheus.Desc, 64)
		c.Describe(ch)
		close(ch)
		for desc := range ch {
			m := descriptor.FindStringSubmatch(desc.String())
			labels := strings.Split(m[3], ",")
			if m[4] != "" {
				labels = append(labels, strings.Split(m[4], ",")...)
			}
			labels = slices.DeleteFunc(labels, func(l string) bool { return strings.HasPrefix(l, "cluster=") })
			d.rows = append(d.rows, fmt.Sprintf("| `%s` | %s | %s |", m[1],
				strings.ReplaceAll(strings.Join(labels, ","), `"`, ""), m[2]))
		}
	}
}

func metricsReference(t *testing.T) string {
	t.Helper()
	d := &described{}
	leader.NewMetrics(d, "example")
	d.MustRegister(source.NewCollector(nil, "example"))
	reporter.NewMetrics(d, "example")
	brokerwatch.NewMetrics(d, "example")
	d.MustRegister(alerts.NewCollector(nil, "example"), alerts.NewRecordingGauge(nil, "example"))
	d.MustRegister(new(kube.Controller).Collector("example"))
	if len(d.rows) < 5 {
		t.Fatalf("only %d metrics are registered", len(d.rows))
	}
	return metricsHead + strings.Join(d.rows, "\n") + "\n"
}

const metricsHead = `# Metrics

` + "`ballast run` serves these metrics at `/metrics` on `ballastHttpListenAddress`" + `, along with the Go runtime and
process metrics (go_*, process_*). Every Ballast metric has the prefix ballast_ and the label cluster. The ballast_lb_*
metrics have the same meaning and the same metric label as Pulsar's pulsar_lb_* metrics.

The [Grafana dashboard](../../deploy/monitoring/dashboard.json) and [alert rules](../../deploy/monitoring/alerts.yaml)
use them. See [Monitoring](../monitoring.md#alerts) for how to respond to each alert.

| metric | labels | meaning |
|---|---|---|
`
