//go:build integration

package integration

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	evenRate = 400.0 // messages per second
	evenSize = 6000  // bytes: bundles must differ by 100 kB/s for Pulsar's order to tell them apart
	evenHot  = 0.8   // what the broker with all bundles reads, by its network interface
)

// evenConf is the brokers' configuration of the balance tests: bandwidth alone counts, without history, on an
// interface so slow that the broker with all bundles reads hot.
func evenConf() map[string]string {
	// in, and to the bookie; out is the same again, to consumers, in the other direction
	bits := evenRate * evenSize * 2 * 8
	return map[string]string{
		"loadBalancerCPUResourceWeight":                    "0",
		"loadBalancerMemoryResourceWeight":                 "0",
		"loadBalancerDirectMemoryResourceWeight":           "0",
		"loadBalancerHistoryResourcePercentage":            "0",
		"loadBalancerOverrideBrokerNicSpeedGbps":           fmt.Sprintf("%.4f", bits/evenHot/1e9),
		"loadBalancerBrokerLoadTargetStd":                  "0.05",
		"loadBalancerSheddingConditionHitCountThreshold":   "0",
		"loadBalanceSheddingDelayInSeconds":                "70",
		"loadBalancerMaxNumberOfBundlesInBundleLoadReport": "6",
		"loadBalancerReportUpdateMaxIntervalMinutes":       "1",
		"loadBalancerAutoBundleSplitEnabled":               "false",
	}
}

// derived are Ballast's settings for Pulsar's strategies on load derived from the log:
// the latest usage alone, bandwidth alone.
var derived = settings("ballastStrategy=Pulsar", "ballastLoadSource=derived", "ballastLoadHalfLife=0s",
	"ballastCPUWeight=0", "ballastCycleInterval=10s",
	"ballastNewBrokerTime=0s",     // a broker that an earlier test restarted takes load at once
	"ballastMaxPublishLatency=0s") // clients of a busy test machine wait for its disks, not for moves

// A cluster whose bundles are all on one broker becomes even with no setting but the mode, and nothing is lost
// meanwhile. At full length so it does when half of a broker's bundles are thrown onto another one, and Pulsar's own
// balancer runs beside it, and TransferShedder on both sources of load: what they reach is a figure, not a requirement.
func TestGovernMakesAHotClusterEven(t *testing.T) {
	seeds := []uint64{1}
	if harness.Measuring() {
		seeds = []uint64{1, 2, 3}
	}
	for _, options := range []harness.Options{evenExtensible(), evenModular()} {
		for _, seed := range seeds {
			t.Run(fmt.Sprintf("%s, layout %d", options.Manager, seed), func(t *testing.T) {
				if options.Manager == harness.Modular {
					full(t) // TestProductionShape balances a Modular cluster in CI
				}
				hotStartOn(t, seed, options).byDefault(t)
			})
		}
	}
	published := settings("ballastStrategy=Pulsar", "ballastLoadSource=published", "ballastCycleInterval=10s",
		"ballastNewBrokerTime=0s")
	for i, load := range [][]string{derived, published} {
		name := []string{"derived load", "published load"}[i]
		for _, seed := range seeds {
			t.Run(fmt.Sprintf("layout %d on %s", seed, name), func(t *testing.T) {
				full(t)
				hotStart(t, seed).likePulsar(t, load, name)
			})
		}
	}
	t.Run("Pulsar's own balancer", func(t *testing.T) {
		full(t)
		hotStart(t, 1).observe(t)
	})
}

// hot is a cluster under load whose bundles are all on one broker.
type hot struct {
	c      *harness.Cluster
	seed   uint64
	layout traffic.Layout
	load   *traffic.Run
	meter  traffic.Meter
}

func hotStart(t *testing.T, seed uint64) *hot {
	t.Helper()
	return hotStartOn(t, seed, evenExtensible())
}

func hotStartOn(t *testing.T, seed uint64, options harness.Options) *hot {
	t.Helper()
	c := pool.Get(t, options)
	c.SetDynamic(t, "loadBalancerSheddingEnabled", "false") // while the load comes up
	ns := c.CreateNamespace(t, 32)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), Rate: evenRate, Exponent: 0.6,
		MaxShare: 0.12, Seed: seed})
	h := &hot{c: c, seed: seed, layout: layout, load: traffic.Start(t, c.ServiceURL(), layout,
		traffic.Options{Size: evenSize}),
		meter: traffic.Meter{Namespace: ns, URLs: urls(c.Brokers())}}
	// wherever the bundles are: a broker that has served nothing yet takes seconds for its first topics
	h.load.AwaitFlow(t)
	c.Place(t, ns, c.Brokers()[0])
	h.load.AwaitFlow(t)
	awaitStatistics(t, c, layout)
	h.figure(t, "max/mean before", round(h.meter.MaxOverMean(t, 5*time.Second)))
	return h
}

func (h *hot) figure(t *testing.T, name string, value any) {
	t.Helper()
	harness.Figure(t, fmt.Sprintf("%s, layout %d", name, h.seed), value)
}

// quiet checks that the built-in shedder is off, so that every move is Ballast's.
func (h *hot) quiet(t *testing.T) {
	t.Helper()
	if conf(t, h.c)["loadBalancerSheddingEnabled"] != "false" {
		t.Fatal("the built-in shedder is on")
	}
}

// byDefault lets Ballast make the cluster even with no setting.
func (h *hot) byDefault(t *testing.T) {
	t.Helper()
	h.quiet(t)
	watch := watchSpread(t, h.c, h.meter.Namespace, h.layout)
	p, begun := h.govern(t, nil)
	h.figure(t, "seconds until even", seconds(awaitEven(t, watch, begun, 5*time.Minute)))
	h.figure(t, "max/mean after", h.awaitEvenTraffic(t))
	even := time.Now()
	undisturbed := begun // by anybody but Ballast
	if harness.Measuring() {
		undisturbed = h.thrown(t, watch)
	}
	if code := p.stop(t); code != 0 {
		t.Errorf("exit code %d after a clean stop", code)
	}
	if repeats := h.moves(t, begun, even, "no setting"); repeats > 0 {
		t.Errorf("%d bundles moved twice", repeats)
	}
	if harness.Measuring() {
		h.moves(t, even, time.Now(), "after that")
	}
	h.mustBeVerified(t, undisturbed)
	h.report(t, "no setting")
}

// thrown moves half of a broker's bundles onto another one, and waits until the load is even again. That may take as
// long as bundles rest that have just moved, where no other one helps. It returns when the last bundle was thrown.
func (h *hot) thrown(t *testing.T, watch *spread) time.Time {
	t.Helper()
	n := h.throw(t)
	thrown := time.Now()
	h.figure(t, "bundles thrown onto another broker", n)
	h.figure(t, "seconds from then until even", seconds(awaitEven(t, watch, thrown, 12*time.Minute)))
	h.figure(t, "max/mean after that", h.awaitEvenTraffic(t))
	return thrown
}

// govern starts Ballast, and says when that was.
func (h *hot) govern(t *testing.T, load []string) (*program, time.Time) {
	t.Helper()
	p := start(t, h.c, append([]string{"run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress="},
		load...)...)
	return p, time.Now() // the first start builds the program
}

// awaitEven waits until no broker serves more than 1.25 times its part, and says how long that took.
func awaitEven(t *testing.T, watch *spread, begun time.Time, patience time.Duration) (took time.Duration) {
	t.Helper()
	harness.Eventually(t, patience, "the load is even", func(context.Context) (err error) {
		var even bool
		if took, even = watch.evenAfter(begun, 1.25); !even {
			err = fmt.Errorf("max/mean is %.2f", watch.last().maxOverMean())
		}
		return err
	})
	return took
}

// awaitEvenTraffic waits until what passes through the brokers is even: clients that waited for their topics first
// send what they have kept.
func (h *hot) awaitEvenTraffic(t *testing.T) string {
	t.Helper()
	var now float64
	harness.Eventually(t, time.Minute, "the traffic is even", func(context.Context) error {
		if now = h.meter.MaxOverMean(t, 5*time.Second); now > 1.25 {
			return fmt.Errorf("max/mean is %.2f", now)
		}
		return nil
	})
	return round(now)
}

// throw moves half of the last broker's bundles to the first one.
func (h *hot) throw(t *testing.T) (n int) {
	t.Helper()
	brokers := h.c.Brokers()
	from, to := brokers[len(brokers)-1], brokers[0]
	for bundle, owner := range h.c.Owners(t, h.meter.Namespace) {
		if owner != from.ID {
			continue
		}
		if n++; n%2 == 0 {
			continue
		}
		if err := h.c.Unload(t.Context(), bundle, to); err != nil {
			t.Error(err)
		}
	}
	return (n + 1) / 2
}

// likePulsar lets Ballast decide as Pulsar does, until the cluster is even or eight minutes are over.
func (h *hot) likePulsar(t *testing.T, load []string, name string) {
	t.Helper()
	h.quiet(t)
	p, begun := h.govern(t, load)
	now := h.meter.MaxOverMean(t, 5*time.Second)
	for now > 1.25 && time.Since(begun) < 8*time.Minute {
		now = h.meter.MaxOverMean(t, 5*time.Second)
	}
	took := time.Since(begun)
	if code := p.stop(t); code != 0 {
		t.Errorf("exit code %d after a clean stop", code)
	}
	h.moves(t, begun, time.Now(), name)
	h.mustBeVerified(t, begun)
	h.figure(t, "max/mean after, "+name, round(now))
	h.figure(t, "seconds until even or given up, "+name, int(took.Seconds()))
	h.report(t, name)
}

// report ends the load: nothing may be lost.
func (h *hot) report(t *testing.T, name string) {
	t.Helper()
	report := h.load.Stop(t)
	t.Log(report)
	if err := report.Err(); err != nil {
		t.Error(err)
	}
	sum := report.Sum()
	h.figure(t, "messages, "+name, sum.Sent)
	h.figure(t, "duplicates, "+name, sum.Duplicates)
	h.figure(t, "longest stall of a consumer, ms, "+name, sum.Stall.Milliseconds())
}

var agreed = regexp.MustCompile(`msg=agreement percent=([0-9.]+) moves=([0-9]+)`)

// observe switches the built-in shedder on, watches what it does, and compares: each of its moves is explained.
func (h *hot) observe(t *testing.T) {
	t.Helper()
	p := start(t, h.c, "run", "--mode", "observe", "--set", "ballastHttpListenAddress=")
	p.says(t, "msg=cycle", 3*time.Minute)
	h.c.SetDynamic(t, "loadBalancerSheddingEnabled", "true")
	begun, now := time.Now(), 0.0
	for time.Since(begun) < 8*time.Minute {
		if now = h.meter.MaxOverMean(t, 10*time.Second); now <= 1.25 {
			break
		}
	}
	p.says(t, "msg=agreement", 2*time.Minute)
	h.figure(t, "max/mean after, Pulsar's own balancer", round(now))
	h.figure(t, "seconds until even or given up, Pulsar's own balancer", int(time.Since(begun).Seconds()))
	p.stop(t)
	_, stderr := p.text()
	all := agreed.FindAllStringSubmatch(stderr, -1)
	last := all[len(all)-1]
	h.figure(t, "agreement of Pulsar's own moves with the plan on the same data, percent", last[1])
	h.figure(t, "moves of Pulsar's own balancer", last[2])
	if moves := strings.Count(stderr, `msg="the cluster moved"`); fmt.Sprint(moves) != last[2] {
		t.Errorf("%s moves were seen and %d explained", last[2], moves)
	}
	h.report(t, "Pulsar's own balancer")
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f", d.Seconds()) }

func round(x float64) string { return fmt.Sprintf("%.2f", x) }

// Neither observe nor advise touches the ownership topic or the configuration, although one broker has all the load.
func TestAdviseAndObserveChangeNothing(t *testing.T) {
	full(t)
	c := pool.Get(t, evenExtensible())
	c.SetDynamic(t, sheddingEnabled, "false")
	ns := c.CreateNamespace(t, 8)
	c.Place(t, ns, c.Brokers()[0])
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 1, Rate: evenRate})
	load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Size: evenSize})
	defer requireNoLoss(t, load)
	awaitStatistics(t, c, layout)
	before, owners := conf(t, c), c.Owners(t, ns)
	heard := listen(t, c)
	// of the bundles of this test; brokers write about others when somebody reads a topic there
	records := func() (n int) {
		for _, e := range heard.all() {
			if e.topic == topics.ServiceUnitState && event.NamespaceOf(e.key) == ns {
				n++
			}
		}
		return n
	}
	harness.Eventually(t, time.Minute, "the records of the placement", func(context.Context) error {
		if n := records(); n < len(owners) {
			return fmt.Errorf("%d of %d were heard", n, len(owners))
		}
		return nil
	})
	written := records()
	for _, mode := range []engine.Mode{engine.Observe, engine.Advise} {
		address := controlplane.FreeAddress(t)
		p := start(t, c, "run", "--mode", string(mode), "--set", "ballastCycleInterval=2s", "--set",
			"ballastHttpListenAddress="+address)
		p.says(t, "msg=cycle", 3*time.Minute)
		if mode == engine.Advise {
			p.says(t, "action=transfer bundle="+ns, 3*time.Minute)
		}
		awaitCycles(t, address, 2) // in which a leader would have started its moves
		if code := p.stop(t); code != 0 {
			t.Errorf("%s: exit code %d after a clean stop", mode, code)
		}
	}
	if diff := cmp.Diff(before, conf(t, c)); diff != "" {
		t.Errorf("dynamic configuration:\n%s", diff)
	}
	if diff := cmp.Diff(owners, c.Owners(t, ns)); diff != "" {
		t.Errorf("owners:\n%s", diff)
	}
	if now := records(); now != written {
		t.Errorf("%d records about the bundles in the ownership topic, %d before", now, written)
	}
}

func conf(t *testing.T, c *harness.Cluster) map[string]string {
	t.Helper()
	values, err := c.DynamicConfig(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return values
}

// Of two programs that govern one acts, and the other goes on where the first one was killed. Where one ends in order
// the next one keeps the built-in shedder off.
func TestOnlyOneActs(t *testing.T) {
	c := pool.Get(t, evenExtensible())
	args := []string{"run", "--mode", "govern", "--take-over", "--set", "ballastCycleInterval=2s", "--set",
		"ballastHttpListenAddress="}
	first := start(t, c, args...)
	first.says(t, "took over", time.Minute)
	second := start(t, c, args...)
	second.says(t, "standing by", time.Minute)
	if _, stderr := second.text(); strings.Contains(stderr, "took over") {
		t.Error("both took over")
	}
	if _, stderr, code := run(t, c, "release"); code != 1 || !strings.Contains(stderr, "a Ballast leader is running") {
		t.Errorf("release beside a program that acts ended with %d: %s", code, stderr)
	}
	if err := first.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	second.says(t, "took over", time.Minute)
	third := start(t, c, args...)
	third.says(t, "standing by", time.Minute)
	if err := second.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, time.Minute, "the third one leads", func(context.Context) error {
		if now := conf(t, c)["loadBalancerSheddingEnabled"]; now != "false" {
			t.Fatalf("the built-in shedder was switched on when the lead changed: loadBalancerSheddingEnabled is %q", now)
		}
		if _, stderr := third.text(); !strings.Contains(stderr, "took over") {
			return errors.New("it stands by")
		}
		return nil
	})
	if code := second.wait(t); code != 0 {
		t.Errorf("exit code %d", code)
	}
	if now := conf(t, c)["loadBalancerSheddingEnabled"]; now != "false" {
		t.Errorf("loadBalancerSheddingEnabled is %q when the second one has ended", now)
	}
	if code := third.stop(t); code != 0 {
		t.Errorf("exit code %d", code)
	}
	if now := conf(t, c); len(now) != 0 {
		t.Errorf("afterwards the configuration is %v", now)
	}
}
