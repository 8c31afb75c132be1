//go:build integration

package integration

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/topics"
)

const (
	applicationLink = 50e6 // bits per second, in each direction
	perfRate        = 4    // messages per second that pulsar-perf sends to each partition
)

// partition is a partition of an application's topic.
type partition struct {
	app    *application
	name   string
	home   int // its broker between scenarios
	bundle string

	rate   float64 // messages per second from the Java producer
	broker int     // that its producer is connected to
	partitionReport
}

// bits is what the partition needs of its broker's link.
func (p *partition) bits() float64 {
	if p.app.name == perfApp {
		return (p.rate + perfRate) * p.app.cost()
	}
	return p.rate * p.app.cost()
}

func (p *partition) wait() time.Duration { return time.Duration(p.WaitMillis) * time.Millisecond }

// applicationRig is a cluster shaped like production: three brokers that report 10 Gbit/s on links of 50 Mbit/s, four
// bookies, and several applications. Time passes in step, which measures every second.
type applicationRig struct {
	c          *harness.Cluster
	dir        string // of the artifacts
	apps       []*application
	partitions []*partition
	clients    *applicationClients
	links      []harness.Link
	bits       []float64 // the present rate of each link
	series     applicationSeries

	oracle          *oracle                  // nil = it is not balancing
	oracleRecovery  map[string]time.Duration // by scenario
	leader          *program                 // Ballast; nil = it is not running
	address         string                   // of Ballast's metrics; "" = it is not running
	statisticsReady time.Time                // when the brokers' statistics show the calm traffic
	lastFault       time.Time                // when a bookie or a broker last recovered
	stuck           bool                     // the cluster was not restored, so later scenarios would measure nothing
}

// startApplicationRig returns with all brokers at calmLevel, and no balancer.
func startApplicationRig(t *testing.T, manager harness.Manager) *applicationRig {
	t.Helper()
	dir, begun := surgeDir(t), time.Now()
	options := pulsarDefaults(manager)
	options.Bookies, options.HeapMiB = 4, 384
	options.Conf["metadataStoreSessionTimeoutMillis"] = "30000" // Pulsar's default
	options.Conf["transactionCoordinatorEnabled"] = "true"
	r := &applicationRig{c: pool.Fresh(t, options), dir: dir, apps: newApplications(),
		oracleRecovery: map[string]time.Duration{}}
	t.Logf("the cluster is up after %ss; admin URL: %s", seconds(time.Since(begun)), r.c.AdminURL())
	r.c.SetDynamic(t, sheddingEnabled, "false")
	r.createTopics(t)
	t.Logf("bundles are placed after %ss", seconds(time.Since(begun)))
	r.clients = startApplicationClients(t, r.c, dir, r.apps)
	r.startPerf(t)
	t.Logf("clients are connected after %ss", seconds(time.Since(begun)))
	r.bits = make([]float64, len(r.c.Brokers()))
	for i, b := range r.c.Brokers() {
		r.links = append(r.links, b.Link(t))
		r.limit(t, i, applicationLink)
	}
	r.startSeries(t)
	r.offerCalm(t, atHome)
	r.statisticsReady = time.Now().Add(linkStatistics)
	r.await(t, "pulsar-perf sends (see perf.log)", func() bool { return r.of(perfApp)[0].Foreign > 0 })
	r.place(t, atHome)
	r.catchUp(t) // cold brokers fall behind
	return r
}

// createTopics places the bundles before any client connects.
func (r *applicationRig) createTopics(t *testing.T) {
	for _, a := range r.apps {
		a.Partitioned = r.c.CreatePartitioned(t, a.name, len(a.homes), a.perBundle)
		bundles := r.c.Bundles(t, a.Namespace)
		for i, bundle := range bundles {
			r.c.Move(t, bundle, r.c.Brokers()[a.homes[i]])
		}
		for i, name := range a.Partitions {
			bundle := i / a.perBundle
			r.partitions = append(r.partitions,
				&partition{app: a, name: name, home: a.homes[bundle], bundle: bundles[bundle]})
		}
	}
	r.app(jobsApp).setPolicy(t, r.c, "retention", map[string]int{"retentionTimeInMinutes": 60, "retentionSizeInMB": -1})
}

func (r *applicationRig) startPerf(t *testing.T) {
	a := r.app(perfApp)
	perf := r.c.RunPerf(t, "produce", "--service-url", r.c.ServiceURL(), "--size", fmt.Sprint(a.size),
		"--rate", fmt.Sprint(perfRate*len(a.Partitions)), a.Topic)
	t.Cleanup(func() {
		log := perf.Output(context.Background())
		if err := os.WriteFile(filepath.Join(r.dir, "perf.log"), []byte(log), 0o644); err != nil {
			t.Error(err)
		}
	})
}

// startBallast runs it until stopBallast or the end of its owner, with its artifacts in a subdirectory. Without
// statistics of the calm traffic, it would see an imbalance.
func (r *applicationRig) startBallast(t, owner *testing.T, name string) {
	dir := filepath.Join(r.dir, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	r.watch(t, time.Until(r.statisticsReady))
	r.c.SetDynamic(t, sheddingEnabled, "true") // Pulsar's default, which Ballast takes over
	address := controlplane.FreeAddress(t)
	r.leader = governRecorded(owner, r.c, dir, address, loggingReadings...)
	t.Logf("Ballast's dashboard: http://%s", address)
	r.watch(t, linkWarmUp)
	select {
	case <-r.leader.done:
		t.Fatalf("Ballast has exited: %v", r.leader.err)
	default:
	}
	r.address = address
	r.await(t, "Ballast recommends a broker count", func() bool {
		_, found := r.series.metrics.value(recommendedMetric, "")
		return found
	})
}

// stopBallast stops it if it is running, and deletes its decision log.
func (r *applicationRig) stopBallast(t *testing.T) {
	if r.leader == nil {
		return
	}
	if code := r.leader.stop(t); code != 0 {
		t.Errorf("Ballast's exit code is %d", code)
	}
	r.leader.killed.Store(true)
	r.leader, r.address, r.series.metrics = nil, "", ""
	r.c.SetDynamic(t, sheddingEnabled, "false")
	harness.Eventually(t, time.Minute, "the decision log is deleted", func(ctx context.Context) error {
		return r.c.Do(ctx, http.MethodDelete, adminPathOf(topics.Decisions)+"?force=true", nil)
	})
}

func (r *applicationRig) app(name string) *application {
	return r.apps[slices.IndexFunc(r.apps, func(a *application) bool { return a.name == name })]
}

// of returns the partitions of some applications.
func (r *applicationRig) of(names ...string) []*partition {
	return slices.DeleteFunc(slices.Clone(r.partitions), func(p *partition) bool {
		return !slices.Contains(names, p.app.name)
	})
}

func (r *applicationRig) limit(t *testing.T, broker int, bits float64) {
	r.links[broker].Limit(t, bits, harness.SwitchQueue)
	r.bits[broker] = bits
}

// placement gives each partition a broker, and the same one to the partitions of a bundle.
type placement func(*partition) int

func atHome(p *partition) int { return p.home }

// offerCalm sets the rates that put every broker at calmLevel under a placement.
func (r *applicationRig) offerCalm(t *testing.T, placed placement) {
	weights, perfBits := make([]float64, len(r.links)), make([]float64, len(r.links))
	weight := func(p *partition) float64 { return p.app.weight / float64(p.app.perBundle) }
	for _, p := range r.partitions {
		p.rate = 0
		weights[placed(p)] += weight(p)
		perfBits[placed(p)] += p.bits()
	}
	for _, p := range r.partitions {
		bits := calmLevel*applicationLink - perfBits[placed(p)]
		p.rate = bits * weight(p) / weights[placed(p)] / p.app.cost()
	}
	r.sendRates(t)
}

// offerSurge raises a broker to a level, with equal traffic for each partition that some applications have there.
func (r *applicationRig) offerSurge(t *testing.T, broker int, level float64, names ...string) {
	surging := slices.DeleteFunc(r.of(names...), func(p *partition) bool { return p.broker != broker })
	if len(surging) == 0 {
		t.Fatalf("broker %d serves none of %v", broker+1, names)
	}
	added := (level - r.offered()[broker]) * r.bits[broker] / float64(len(surging))
	for _, p := range surging {
		p.rate += added / p.app.cost()
	}
	r.sendRates(t)
}

func (r *applicationRig) sendRates(t *testing.T) {
	command := []any{"rates"}
	for _, p := range r.partitions {
		command = append(command, p.rate)
	}
	r.clients.do(t, command...)
}

// bundles returns the true traffic of each bundle in bits per second, and its broker.
func (r *applicationRig) bundles() map[string]traffic.Placed {
	bundles := map[string]traffic.Placed{}
	for _, p := range r.partitions {
		bundles[p.bundle] = traffic.Placed{Rate: bundles[p.bundle].Rate + p.bits(), Broker: p.broker}
	}
	return bundles
}

// offered returns the fraction of its link that each broker's partitions need.
func (r *applicationRig) offered() []float64 {
	offered := make([]float64, len(r.links))
	for _, p := range r.partitions { // not by bundle, because Ballast may have split some
		offered[p.broker] += p.bits() / r.bits[p.broker]
	}
	return offered
}

// settle puts every broker at calmLevel under a placement. Ballast may move bundles again while the brokers' statistics
// show earlier traffic. They are then placed a second time, once those statistics have been replaced.
func (r *applicationRig) settle(t *testing.T, placed placement) {
	const reaction = 10 * time.Second
	misplaced := func() bool {
		return slices.ContainsFunc(r.partitions, func(p *partition) bool { return p.broker != placed(p) })
	}
	contested := r.address != "" && misplaced()
	r.place(t, placed)
	r.offerCalm(t, placed)
	if contested {
		r.watch(t, reaction)
	}
	if misplaced() {
		r.watch(t, linkStatistics)
		r.place(t, placed)
	}
	r.catchUp(t)
}

// place moves bundles until the producers are connected as in a placement. It moves few at a time, so that the
// clients' reconnections do not look like a delay.
func (r *applicationRig) place(t *testing.T, placed placement) {
	const atOnce = 3
	r.await(t, "the bundles are placed", func() bool {
		moves := map[string]int{}
		for _, p := range r.partitions {
			if p.broker != placed(p) && len(moves) < atOnce {
				bundles := r.c.Bundles(t, p.app.Namespace) // Ballast may have split some
				i := slices.IndexFunc(bundles, func(bundle string) bool { return holds(t, bundle, p.name) })
				moves[bundles[i]] = placed(p)
			}
		}
		for bundle, to := range moves {
			if err := r.c.Unload(t.Context(), bundle, r.c.Brokers()[to]); err != nil {
				t.Logf("trying again: %v", err)
			}
		}
		if len(moves) > 0 {
			r.statisticsReady = time.Now().Add(linkStatistics)
			r.step(t) // for the producers to reconnect
			r.step(t)
		}
		return len(moves) == 0
	})
}

// watch lets time pass.
func (r *applicationRig) watch(t *testing.T, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		r.step(t)
	}
}

// await lets time pass until a condition holds.
func (r *applicationRig) await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	begun := time.Now()
	for r.step(t); !holds(); r.step(t) {
		if time.Since(begun) > linkPatience {
			t.Fatalf("waited %v until %s: the brokers are offered %s%%, and the late applications are %s", linkPatience,
				what, percents(r.offered()), r.lateApplications())
		}
	}
}

// well returns how long no client has been waiting, counted from a time at the earliest.
func (r *applicationRig) well(since time.Time) time.Duration {
	return time.Since(since) - r.series.recovery.Since(since)
}

// catchUp waits until no message is held, and clients have been well for a few seconds.
func (r *applicationRig) catchUp(t *testing.T) {
	t.Helper()
	begun := time.Now()
	r.await(t, "clients have caught up", func() bool {
		return r.well(begun) >= 3*time.Second && sumOver(r.partitions, func(p *partition) int { return p.Held }) == 0
	})
}

func sumOver(partitions []*partition, count func(*partition) int) (sum int) {
	for _, p := range partitions {
		sum += count(p)
	}
	return sum
}

// audit stops the Java producers. It fails unless every message of theirs was acknowledged and received.
func (r *applicationRig) audit(t *testing.T) {
	r.series.begin("audit", -1)
	for _, p := range r.partitions {
		p.rate = 0
	}
	r.sendRates(t)
	perfBefore := sumOver(r.partitions, func(p *partition) int { return p.Foreign })
	outstanding := func() int { return sumOver(r.partitions, func(p *partition) int { return p.Outstanding }) }
	r.watch(t, 3*time.Second)
	for end := time.Now().Add(2 * time.Minute); outstanding() > 0 && time.Now().Before(end); {
		r.step(t)
	}
	harness.Figure(t, "messages received", sumOver(r.partitions, func(p *partition) int { return p.Received }))
	lost := sumOver(r.partitions, func(p *partition) int { return p.Undelivered })
	harness.Require(t, "messages lost", lost, "0", lost == 0)
	for _, p := range r.partitions {
		if p.Outstanding > 0 || p.Failed > 0 {
			t.Errorf("%s: %d acknowledged messages were not received, %d were never acknowledged, and %d sends failed",
				p.name, p.Undelivered, p.Outstanding-p.Undelivered, p.Failed)
		}
	}
	if sumOver(r.partitions, func(p *partition) int { return p.Foreign }) == perfBefore {
		t.Error("pulsar-perf has stopped sending: see perf.log")
	}
}
