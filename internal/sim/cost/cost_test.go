//go:build unix

// Package cost measures what builds of the program cost on simulated clusters. Run it with `make bench-cost`.
//
// Each build has a cluster of its own in another process, whose cost is left out. The builds run at the same time, so a
// busy host slows them alike.
package cost

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"
)

var (
	builds     = flag.String("builds", "", "the programs to measure, separated by commas; ratios are to the first")
	sizeNames  = flag.String("sizes", "usual,large", "any of usual, large, dense and huge")
	shapeNames = flag.String("shapes", "plain", "any of plain, namespaces, one-namespace, policies, clients and segments")
	cases      = flag.String("cases", "", "measure only the cases that match this regular expression")
	window     = flag.Duration("window", time.Minute, "how long a leader warms up, and is then measured")
	serving    = flag.String("serve", "", "serve the cluster of this layout, in JSON, instead of measuring")
)

// commands run without a leader. Those that change a cluster are dry runs.
var commands = []string{"plan", "status", "brokers", "bundles", "topics", "topics --limit 0 -o json",
	"topics --limit 0 -o yaml", "doctor", "whatif --lose pulsar-broker-1", "restart-gate",
	"drain pulsar-broker-1", "place", "rollout restart", "log"}

// routes are requested from a leader. A body follows the path.
var routes = []string{"GET /api/v1/now", "GET /api/v1/brokers", "GET /api/v1/bundles", "GET /api/v1/topics",
	"GET /api/v1/gate", "GET /api/v1/incidents", "GET /metrics",
	`POST /api/v1/plan {"lose":["pulsar-broker-1:8080"]}`}

const leaderCase = "leader, per minute"

func TestMain(m *testing.M) {
	if flag.Parse(); *serving == "" {
		os.Exit(m.Run())
	}
	var l layout
	if err := json.Unmarshal([]byte(*serving), &l); err != nil {
		log.Fatal(err)
	}
	if err := serve(l); err != nil {
		log.Fatal(err)
	}
}

func TestCost(t *testing.T) {
	if *builds == "" {
		t.Skip("run it with make bench-cost")
	}
	wanted, err := regexp.Compile(*cases)
	must(t, err)
	for size := range strings.SplitSeq(*sizeNames, ",") {
		for shape := range strings.SplitSeq(*shapeNames, ",") {
			l, ok := sizes[size]
			if !ok || shapes[shape] == nil {
				t.Fatalf("unknown size %q or shape %q", size, shape)
			}
			shapes[shape](&l)
			fmt.Printf("\n%s, %s: %d brokers, %d namespaces, %d bundles, %d topics\n", size, shape, l.Brokers,
				l.Namespaces, l.Bundles, l.Topics)
			report(measure(t, l, wanted))
		}
	}
}

// measure returns the costs of each build, by case.
func measure(t *testing.T, l layout, wanted *regexp.Regexp) (all []map[string]cost) {
	selected := func(names ...string) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !wanted.MatchString(name) })
	}
	var running sync.WaitGroup
	for program := range strings.SplitSeq(*builds, ",") {
		b := build{program: program, costs: map[string]cost{}}
		all = append(all, b.costs)
		running.Go(func() {
			if commands := selected(commands...); len(commands) > 0 {
				t.Run("commands", func(t *testing.T) { b.runCommands(t, l, commands) })
			}
			if routes := selected(routes...); len(routes) > 0 || wanted.MatchString(leaderCase) {
				t.Run("leader", func(t *testing.T) { b.lead(t, l, routes) })
			}
		})
	}
	running.Wait()
	return all
}

func report(all []map[string]cost) {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintln(w, "CASE\tCPU MS\tPEAK MIB\tREQUESTS\tMB READ\tEXIT CODE OR STATUS")
	for _, name := range slices.Concat(commands, []string{leaderCase}, routes) {
		if _, measured := all[len(all)-1][name]; !measured {
			continue
		}
		column := func(format string, of func(cost) float64) string {
			var values []string
			for _, costs := range all {
				values = append(values, fmt.Sprintf(format, of(costs[name])))
			}
			if !slices.ContainsFunc(all, func(costs map[string]cost) bool { return of(costs[name]) > 0 }) {
				return "-"
			}
			text, first := strings.Join(values, " > "), of(all[0][name])
			if last := of(all[len(all)-1][name]); first > 0 && len(all) > 1 {
				text += fmt.Sprintf(" (%.2fx)", last/first)
			}
			return text
		}
		var outcomes []string
		for _, costs := range all {
			outcomes = append(outcomes, cmp.Or(costs[name].outcome, "-"))
		}
		label, _, _ := strings.Cut(name, " {")
		fmt.Fprintln(w, strings.Join([]string{label,
			column("%.0f", func(c cost) float64 { return 1000 * c.cpu }),
			column("%.0f", func(c cost) float64 { return c.peak / (1 << 20) }),
			column("%.0f", func(c cost) float64 { return c.requests }),
			column("%.1f", func(c cost) float64 { return c.bytes / 1e6 }), strings.Join(outcomes, " > ")}, "\t"))
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
