//go:build integration

package integration

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// Utilization of the limiting resource.
const (
	calmLevel     = 0.45
	tightLevel    = 0.57 // of calm brokers in a cluster that has little headroom for a surge
	overloadLevel = 0.85
	surgeLevel    = 1.10
)

const (
	surgeSize = 16_000 // bytes of a message
	// surgeNIC is the NIC speed in bytes per second. A broker sends each message twice: to the bookie and the consumer.
	surgeNIC = 2_500_000.0
	// surgeCores is the quota of CPU-limited brokers. With half of it, an idle broker is already near calmLevel.
	surgeCores = 0.3
	// surgeGroup is how many messages a producer sends at once to CPU-limited brokers. Single messages at low rates
	// cost so much more each that a surge, spread evenly, would overload all three brokers.
	surgeGroup = 25
	// surgeRest lets the brokers' one-minute averages forget what came before.
	surgeRest = 65 * time.Second
)

// surgeCase selects a cluster and its balancer.
type surgeCase struct {
	manager  harness.Manager
	resource string        // NIC or CPU
	interval time.Duration // of the brokers' statistics
	balancer string        // Ballast, Pulsar (see pulsarAlone), or Pulsar's shedder: default, scaled or tuned
}

func (s surgeCase) String() string {
	return fmt.Sprintf("%s-%s-%.0fs-%s", s.manager, s.resource, s.interval.Seconds(), s.balancer)
}

func (s surgeCase) options() harness.Options {
	o := pulsarDefaults(s.manager)
	o.Conf["statsUpdateFrequencyInSecs"] = fmt.Sprint(s.interval.Seconds())
	if s.resource == "NIC" {
		o.Conf["loadBalancerOverrideBrokerNicSpeedGbps"] = fmt.Sprint(8 * surgeNIC / 1e9)
	}
	switch s.balancer {
	case "tuned":
		maps.Copy(o.Conf, tunedShedders[s.manager])
	case "Pulsar":
		maps.Copy(o.Conf, pulsarAlone(s.manager))
	case "scaled": // the defaults, but Modular's shedders unload as little traffic as these small brokers have
		o.Conf["minUnloadMessageThroughput"], o.Conf["loadBalancerBundleUnloadMinThroughputThreshold"] = "10000", "0"
	}
	return o
}

// tunedShedders act on the first report of a surge, and can choose among all bundles.
var tunedShedders = map[harness.Manager]map[string]string{
	harness.Extensible: {
		"loadBalancerBrokerLoadTargetStd":                  "0.1",
		"loadBalancerSheddingConditionHitCountThreshold":   "0",
		"loadBalanceSheddingDelayInSeconds":                "70",
		"loadBalancerMaxNumberOfBundlesInBundleLoadReport": "1000",
	},
	harness.Modular: {
		"loadBalancerLoadSheddingStrategy":            "org.apache.pulsar.broker.loadbalance.impl.AvgShedder",
		"loadBalancerLoadPlacementStrategy":           "org.apache.pulsar.broker.loadbalance.impl.AvgShedder",
		"loadBalancerDistributeBundlesEvenlyEnabled":  "false",
		"loadBalancerAvgShedderHitCountLowThreshold":  "2",
		"loadBalancerAvgShedderHitCountHighThreshold": "1",
		"maxUnloadPercentage":                         "0.5",
		"minUnloadMessage":                            "10",
		"minUnloadMessageThroughput":                  "10000",
	},
}

// pulsarAlone has the tuned shedder, and Pulsar's own detector of stuck subscriptions.
func pulsarAlone(manager harness.Manager) map[string]string {
	conf := maps.Clone(tunedShedders[manager])
	conf["unblockStuckSubscriptionEnabled"] = "true"
	return conf
}

// surgeRig is three brokers with 64 topics in 32 bundles. It measures utilization without the brokers' reports.
type surgeRig struct {
	surgeCase
	c      *harness.Cluster
	layout traffic.Layout
	load   *traffic.Run
	owners traffic.Owners

	calmRate, surgeRate float64 // messages per second that bring one broker to calmLevel and surgeLevel
	quiet               int     // if not 0, topics differ in rate, and only so many of a broker's quietest surge
	tight               bool    // calmRate is that of tightLevel instead
	reportCPU           func()  // see watchCPU; nil = the CPU is not watched

	sent     []int64      // by topic, at the last reading
	bytes    []float64    // sent by each broker until then
	readings []surgeTotal // the last few, oldest first
}

// surgeTotal is how much of its resource each broker has used so far, in seconds at full utilization.
type surgeTotal struct {
	at   time.Time
	used []float64
	read []time.Time // by broker: Docker's answers can be a second apart
}

// startSurgeRig returns with all brokers at calmLevel and no balancer.
func startSurgeRig(t *testing.T, s surgeCase) *surgeRig {
	t.Helper()
	return startSurgeRigWith(t, s, traffic.Options{})
}

// startSurgeRigWith is startSurgeRig with options for the clients, to which it adds its own.
func startSurgeRigWith(t *testing.T, s surgeCase, options traffic.Options) *surgeRig {
	t.Helper()
	c := pool.Fresh(t, s.options())
	c.SetDynamic(t, "loadBalancerSheddingEnabled", "false")
	ns := c.CreateNamespace(t, 32)
	c.Place(t, ns, c.Brokers()...)
	r := &surgeRig{surgeCase: s, c: c, bytes: make([]float64, len(c.Brokers())),
		calmRate: calmLevel * surgeNIC / (2 * surgeSize), surgeRate: surgeLevel * surgeNIC / (2 * surgeSize)}
	r.layout = traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), Rate: 3 * r.calmRate})
	options.Size, options.Log = surgeSize, r.owners.Log()
	if s.resource == "CPU" {
		options.Size, options.Group = 512, surgeGroup
	}
	r.load = traffic.Start(t, c.ServiceURL(), r.layout, options)
	r.sent = r.load.Sent()
	r.load.AwaitFlow(t)
	r.checkOwners(t)
	if s.resource == "CPU" {
		r.calibrateCPU(t)
	}
	r.load.SetRates(r.rates(-1))
	return r
}

// settle waits until the brokers' reports show only the present traffic. One that covers the search for the CPU's rates
// can be published up to an interval after it.
func (r *surgeRig) settle() {
	if time.Sleep(surgeRest); r.resource == "CPU" {
		time.Sleep(r.interval)
	}
}

// tighten raises CPU-limited brokers from calmLevel to tightLevel.
func (r *surgeRig) tighten(t *testing.T) {
	r.tight = true
	for range 4 {
		from := r.total(t)
		time.Sleep(8 * time.Second)
		r.calmRate *= r.correction(t, from)
		r.load.SetRates(r.rates(-1))
	}
}

// correction is the factor on the traffic since a reading that would bring calm brokers to their level of CPU.
func (r *surgeRig) correction(t *testing.T, from surgeTotal) float64 {
	level := calmLevel
	if r.tight {
		level = tightLevel
	}
	return math.Pow(level/median(r.total(t).since(from)), 1.3)
}

// rest is watch between two surges. The host's speed can halve within minutes, so it scales all CPU-limited traffic
// to keep the next surge at its stated levels.
func (r *surgeRig) rest(t *testing.T, deadline time.Time) (overload time.Duration) {
	const round = 12 * time.Second
	overload = r.watch(t, time.Now().Add(round)) // for the clients to catch up
	for r.resource == "CPU" && time.Until(deadline) > 2*round {
		from := r.total(t)
		overload += r.watch(t, time.Now().Add(round))
		factor := r.correction(t, from)
		r.calmRate, r.surgeRate = factor*r.calmRate, factor*r.surgeRate
		r.load.SetRates(r.rates(-1))
		t.Logf("the next surge is from %.0f to %.0f msg/s", r.calmRate, r.surgeRate)
	}
	return overload + r.watch(t, deadline)
}

// warmUp is the rest before the first surge. A balancer costs the brokers CPU at any traffic, most of all in its first
// minute. That is no change of the host's speed, so it must not shrink the traffic that a surge adds.
func (r *surgeRig) warmUp(t *testing.T) {
	r.watch(t, time.Now().Add(surgeRest))
	if r.resource == "CPU" {
		added := r.surgeRate - r.calmRate
		r.rest(t, time.Now().Add(surgeRest))
		r.surgeRate = r.calmRate + added
		t.Logf("the first surge is from %.0f to %.0f msg/s", r.calmRate, r.surgeRate)
	}
}

// calibrateCPU finds the two message rates, which depend on the machine, and then limits the brokers.
func (r *surgeRig) calibrateCPU(t *testing.T) {
	r.calmRate, r.surgeRate = 1500, 1500
	r.load.SetRates(r.rates(-1))
	time.Sleep(20 * time.Second) // for the JIT
	measure := func(surging int) []float64 {
		r.load.SetRates(r.rates(surging))
		time.Sleep(time.Second)
		from := r.total(t)
		time.Sleep(6 * time.Second)
		return r.total(t).since(from)
	}
	r.calmRate = 500
	for round := range 10 {
		used := measure(0)
		t.Logf("%.0f and %.0f msg/s use %s%% of the quota", r.surgeRate, r.calmRate, percents(used))
		// CPU grows more slowly than the rate. One measurement is off by up to 15 points, so later ones count less.
		gain := 1.5 / float64(max(1, round-1))
		r.surgeRate *= min(2, math.Pow(surgeLevel/used[0], gain))
		r.calmRate *= min(2, math.Pow(2*calmLevel/(used[1]+used[2]), gain))
	}
	calm := r.calmRate
	r.calmRate = (2*calm + r.surgeRate) / 3
	harness.Figure(t, "CPU with a surge spread evenly, %", percents(measure(-1)))
	r.calmRate = calm
	for _, b := range r.c.Brokers() {
		b.LimitCPU(t, surgeCores)
	}
}

// startBalancer enables Pulsar's shedder, or starts Ballast with default settings until the test ends.
func (r *surgeRig) startBalancer(t *testing.T) {
	t.Helper()
	address := ""
	if r.balancer == "Ballast" {
		address = controlplane.FreeAddress(t)
	}
	if r.resource == "CPU" {
		r.reportCPU = watchCPU(t, r.c, surgeCores, address)
	}
	if r.balancer != "Ballast" {
		r.c.SetDynamic(t, "loadBalancerSheddingEnabled", "true")
		return
	}
	governRecorded(t, r.c, surgeDir(t), address)
}

// surgeDir creates the directory that keeps the artifacts of a run.
func surgeDir(t *testing.T) string {
	dir := filepath.Join(cmp.Or(os.Getenv("BALLAST_SURGE_DIR"), t.ArtifactDir()),
		strings.ReplaceAll(t.Name(), "/", "-")+time.Now().Format("-150405"))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Logf("artifacts: %s", dir)
	return dir
}

// governRecorded runs Ballast with default settings, in firstGroup, until the test ends. Its log and recording are
// kept in dir, and it serves HTTP at the address.
func governRecorded(t *testing.T, c *harness.Cluster, dir, address string, args ...string) *program {
	log, err := os.Create(filepath.Join(dir, "ballast.log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	leader := launchAs(t, firstGroup, append([]string{"run", "--mode", "govern", "--take-over",
		"--record", filepath.Join(dir, "recording"), "--set", "ballastHttpListenAddress=" + address,
		"--admin-service-url", c.AdminURL(), "--service-url", c.ServiceURL()}, args...)...)
	kept := 0
	keepLog := func() {
		written, err := log.Write(leader.logFrom(kept))
		if err != nil {
			t.Error(err)
		}
		kept += written
	}
	var keeper sync.WaitGroup
	keeper.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(time.Second) {
			keepLog()
		}
	})
	t.Cleanup(func() {
		if !leader.killed.Load() {
			if code := leader.stop(t); code != 0 {
				t.Errorf("Ballast's exit code is %d", code)
			}
		}
		keeper.Wait()
		keepLog()
		_, text := leader.text()
		keepReadings(t, text, dir)
	})
	return leader
}

// owner returns the index of the broker that serves a topic.
func (r *surgeRig) owner(topic traffic.Topic) int {
	address := r.owners.Of(topic.Name)
	return slices.IndexFunc(r.c.Brokers(), func(b *harness.Broker) bool { return b.IP == address })
}

// checkOwners compares the producers' connections with lookups.
func (r *surgeRig) checkOwners(t *testing.T) {
	t.Helper()
	for _, topic := range r.layout {
		var lookup struct{ BrokerURL string }
		err := r.c.Get(t.Context(), "/lookup/v2/topic/"+strings.Replace(topic.Name, "://", "/", 1), &lookup)
		if i := r.owner(topic); err != nil || i < 0 || r.c.Brokers()[i].ServiceURL() != lookup.BrokerURL {
			t.Fatalf("%s is produced on %v, but a lookup says %q, %v", topic.Name, r.owners.Of(topic.Name),
				lookup.BrokerURL, err)
		}
	}
}

// rates returns the topics' rates that, under the present owners, put one broker (or -1) at surgeLevel and the others
// at calmLevel.
func (r *surgeRig) rates(surging int) []float64 {
	weight := func(topic int) float64 { return 1 + float64(min(r.quiet, 1)*topic)/8 } // the first are the quietest
	owned := map[int][]int{}
	for i, topic := range r.layout {
		owned[r.owner(topic)] = append(owned[r.owner(topic)], i)
	}
	rates := make([]float64, len(r.layout))
	for owner, topics := range owned {
		total, raised := 0.0, min(cmp.Or(r.quiet, len(topics)), len(topics))
		for _, i := range topics {
			total += weight(i)
		}
		for k, i := range topics {
			if rates[i] = r.calmRate * weight(i) / total; owner == surging && k < raised {
				rates[i] += (r.surgeRate - r.calmRate) / float64(raised)
			}
		}
	}
	return rates
}

// total reads the cgroups' CPU time, or adds the messages sent since the last reading to their topics' owners.
func (r *surgeRig) total(t *testing.T) surgeTotal {
	used, read := make([]float64, len(r.bytes)), make([]time.Time, len(r.bytes))
	if r.resource == "CPU" {
		var readers sync.WaitGroup
		for i, b := range r.c.Brokers() {
			readers.Go(func() {
				cpu, _ := b.Usage(t)
				used[i], read[i] = cpu.Seconds()/surgeCores, time.Now()
			})
		}
		readers.Wait()
		return surgeTotal{time.Now(), used, read}
	}
	sent := r.load.Sent()
	for i, topic := range r.layout {
		r.bytes[r.owner(topic)] += float64(2 * surgeSize * (sent[i] - r.sent[i]))
	}
	r.sent = sent
	for i := range used {
		used[i], read[i] = r.bytes[i]/surgeNIC, time.Now()
	}
	return surgeTotal{time.Now(), used, read}
}

// tick waits for the next second. It returns the time since the last tick, and each broker's utilization over the last
// few seconds: three for the NIC, and five for the CPU, which is noisier.
func (r *surgeRig) tick(t *testing.T) (time.Duration, []float64) {
	if len(r.readings) == 0 {
		r.readings = append(r.readings, r.total(t))
	}
	window := 3 * time.Second
	if r.resource == "CPU" {
		window = 5 * time.Second
	}
	last := r.readings[len(r.readings)-1]
	time.Sleep(time.Until(last.at.Add(time.Second)))
	now := r.total(t)
	for r.readings = append(r.readings, now); now.at.Sub(r.readings[1].at) >= window; {
		r.readings = r.readings[1:]
	}
	return now.at.Sub(last.at), now.since(r.readings[0])
}

// since returns each broker's mean utilization after an earlier reading.
func (s surgeTotal) since(earlier surgeTotal) []float64 {
	mean := make([]float64, len(s.used))
	for i := range mean {
		mean[i] = (s.used[i] - earlier.used[i]) / s.read[i].Sub(earlier.read[i]).Seconds()
	}
	return mean
}

// finish checks that the owners were followed correctly and that no message was lost.
func (r *surgeRig) finish(t *testing.T) {
	t.Helper()
	if r.reportCPU != nil {
		r.reportCPU()
	}
	if r.balancer == "Ballast" { // Pulsar's shedder may still be moving bundles
		r.checkOwners(t)
	}
	if err := r.load.Stop(t).Err(); err != nil {
		t.Error(err)
	}
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
