//go:build integration

package integration

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

const (
	linkBits    = 12_500_000.0 // per second, in each direction
	linkMessage = 2000         // bytes of payload
	// linkCost is the bits that a broker sends for each message: to the bookie and the consumer, with all headers.
	linkCost = 8 * (2*linkMessage + 630)

	linkStatistics = 90 * time.Second // from the first messages until the balancer starts
	linkWarmUp     = 10 * time.Second
	linkWell       = 20 * time.Second // without waiting clients, after which they count as recovered
	linkPatience   = 4 * time.Minute  // for clients to catch up once every broker has headroom
)

// linkCase selects a cluster with limited links, and its balancer.
type linkCase struct {
	manager  harness.Manager
	shape    string // true: brokers report their links' speed; 10G: they report 10 Gbit/s; many: true, with 1,000 topics
	balancer string // Ballast, tuned (Pulsar's shedder), Pulsar (see pulsarAlone) or oracle
}

func (s linkCase) String() string { return fmt.Sprintf("%s-%s-%s", s.manager, s.shape, s.balancer) }

// options has Pulsar's default balancing settings, except for the reported NIC speed.
func (s linkCase) options() harness.Options {
	o := pulsarDefaults(s.manager)
	o.Conf["metadataStoreSessionTimeoutMillis"] = "30000" // Pulsar's default
	o.Conf["loadBalancerOverrideBrokerNicSpeedGbps"] = fmt.Sprint(linkBits / 1e9)
	switch s.shape {
	case "10G":
		o.Conf["loadBalancerOverrideBrokerNicSpeedGbps"] = "10"
	case "many":
		o.HeapMiB = 512
	}
	switch s.balancer {
	case "tuned":
		maps.Copy(o.Conf, tunedShedders[s.manager])
	case "Pulsar":
		maps.Copy(o.Conf, pulsarAlone(s.manager))
	}
	return o
}

// linkRig is three brokers whose links really saturate, and clients that send on a fixed schedule. A quarter of the
// topics have Java clients, and the others Go clients. Time passes in step, which measures every second.
type linkRig struct {
	linkCase
	base    *surgeRig // for the cluster, the traffic and the owners
	links   []harness.Link
	bits    []float64 // the present rate of each link
	address string    // of Ballast's metrics
	dir     string    // of the artifacts
	timeLog *os.File

	instances []*program // of Ballast

	phase    string // for the progress lines and the time series
	steps    int
	last     time.Time  // of the last step
	moved    int        // topics until then
	movedAt  time.Time  // when that last changed
	counters [][2]int64 // bytes received and sent by each broker until then
	sending  []float64  // the fraction of its link that each broker used in the last step
	recovery traffic.Recovery
	waits    traffic.Waits // since the phase began
	waiting  []string      // topics that were late in the last step
	oracle   oracle
	stuck    bool // clients never caught up, so later scenarios would measure nothing
}

// startLinkRig returns with all brokers at calmLevel, and the balancer running.
func startLinkRig(t *testing.T, s linkCase) *linkRig {
	t.Helper()
	dir, begun := surgeDir(t), time.Now()
	c := pool.Fresh(t, s.options())
	t.Logf("the cluster is up after %ss", seconds(time.Since(begun)))
	r := &linkRig{linkCase: s, dir: dir, base: &surgeRig{c: c, calmRate: calmLevel * linkBits / linkCost}}
	c.SetDynamic(t, "loadBalancerSheddingEnabled", "false")
	r.startClients(t, dir)
	flowing := time.Now()
	t.Logf("clients are connected after %ss", seconds(time.Since(begun)))
	for i, b := range c.Brokers() {
		r.links, r.bits = append(r.links, b.Link(t)), append(r.bits, 0)
		r.limit(t, i, linkBits, harness.DeepQueue)
	}
	r.startTimeLog(t, dir)
	t.Cleanup(r.oracle.unloads.Wait)
	r.begin("start")
	r.watch(t, 3*time.Second)
	r.catchUp(t, 3*time.Second)                    // cold brokers fall behind, which the balancer should not see
	r.watch(t, linkStatistics-time.Since(flowing)) // or the balancer would take a broker without them for empty
	if s.balancer != "oracle" {
		c.SetDynamic(t, "loadBalancerSheddingEnabled", "true") // Pulsar's default, which Ballast takes over
	}
	if s.balancer == "Ballast" {
		r.address = controlplane.FreeAddress(t)
		r.instances = append(r.instances, governRecorded(t, c, dir, r.address, loggingReadings...))
		t.Logf("Ballast's dashboard: http://%s; admin URL: %s; service URL: %s", r.address, c.AdminURL(), c.ServiceURL())
	}
	r.begin("warm-up")
	r.watch(t, linkWarmUp)
	return r
}

// startClients places the bundles before any client connects, because staggered unloads can strand a consumer.
func (r *linkRig) startClients(t *testing.T, dir string) {
	base, c := r.base, r.base.c
	if r.shape == "many" {
		base.layout = thousandTopics(t, c, 3*base.calmRate)
	} else {
		ns := c.CreateNamespace(t, 32)
		c.Place(t, ns, c.Brokers()...)
		base.layout = traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), Rate: 3 * base.calmRate})
	}
	options := traffic.Options{Size: linkMessage, Scheduled: true, Log: base.owners.Log()}
	if os.Getenv("BALLAST_NO_JAVA") == "" {
		relay := startJavaServer(t, c, dir, "testdata/javaclient/Relay.java")
		options.Relay = &traffic.Relay{Conn: relay, Owners: &base.owners}
		for i := range base.layout {
			base.layout[i].Relayed = i%4 == 3
		}
	}
	base.load = traffic.Start(t, c.ServiceURL(), base.layout, options)
	base.load.AwaitFlow(t)
	harness.Eventually(t, time.Minute, "every producer's broker is known", func(context.Context) error {
		for _, topic := range base.layout {
			if base.owner(topic) < 0 {
				return fmt.Errorf("not that of %s", topic.Name)
			}
		}
		return nil
	})
	r.offer(-1, 0)
}

// thousandTopics spreads 1,000 topics over 75 namespaces of two bundles, which Pulsar assigns.
func thousandTopics(t *testing.T, c *harness.Cluster, rate float64) (layout traffic.Layout) {
	for i := range 75 {
		bundles := c.Bundles(t, c.CreateNamespace(t, 2))
		topics := traffic.MustLayout(t, traffic.Shape{Bundles: bundles, TopicsPerBundle: 7, Rate: 14 * rate / 1000})
		layout = append(layout, topics[min(i%3, 1):]...) // 14, 13 and 13 in turn
	}
	return layout
}

// startJavaServer runs a program whose arguments are the service URL and a port, and connects to that port.
func startJavaServer(t *testing.T, c *harness.Cluster, dir, path string) (conn net.Conn) {
	const port = 7000
	tool := c.RunJava(t, path, c.ServiceURL(), strconv.Itoa(port))
	t.Cleanup(func() {
		if err := os.WriteFile(filepath.Join(dir, "java.log"), []byte(tool.Output(context.Background())),
			0o644); err != nil {
			t.Error(err)
		}
	})
	harness.Eventually(t, 2*time.Minute, "the Java clients listen", func(context.Context) (err error) {
		conn, err = net.DialTimeout("tcp", netip.AddrPortFrom(tool.IP(), port).String(), time.Second)
		return err
	})
	return conn
}

func (r *linkRig) limit(t *testing.T, broker int, bits float64, queue harness.Queue) {
	r.links[broker].Limit(t, bits, queue)
	r.bits[broker] = bits
}

// offer sets the topics' rates so that, under the present owners, one broker (or -1) is at a level of linkBits and the
// others are at calmLevel.
func (r *linkRig) offer(broker int, level float64) {
	r.base.surgeRate = level * linkBits / linkCost
	r.base.load.SetRates(r.base.rates(broker))
}

// bundles returns the true traffic of each bundle in bits per second, and its broker.
func (r *linkRig) bundles() map[string]traffic.Placed {
	bundles := map[string]traffic.Placed{}
	for i, rate := range r.base.load.Rates() {
		topic := r.base.layout[i]
		bundles[topic.Bundle] = traffic.Placed{Rate: bundles[topic.Bundle].Rate + rate*linkCost,
			Broker: r.base.owner(topic)}
	}
	return bundles
}

// offered returns the fraction of its link that each broker's topics need.
func (r *linkRig) offered() []float64 {
	offered := make([]float64, len(r.links))
	for i, rate := range r.base.load.Rates() {
		broker := r.base.owner(r.base.layout[i]) // by topic, because a balancer may have split bundles
		offered[broker] += rate * linkCost / r.bits[broker]
	}
	return offered
}

// begin starts a phase, and returns the time.
func (r *linkRig) begin(phase string) time.Time {
	r.phase, r.waits = phase, traffic.Waits{}
	return time.Now()
}

// watch lets time pass.
func (r *linkRig) watch(t *testing.T, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		r.step(t)
	}
}

// well returns how long no client has been waiting, counted from a time at the earliest.
func (r *linkRig) well(since time.Time) time.Duration {
	return time.Since(since) - r.recovery.Since(since)
}

// catchUp waits until clients have been well for a while.
func (r *linkRig) catchUp(t *testing.T, d time.Duration) {
	t.Helper()
	begun := time.Now()
	for r.well(begun.Add(-d)) < d {
		if time.Since(begun) > linkPatience {
			r.stuck = true
			t.Fatalf("clients still wait after %v with the brokers at %s%%, on %d topics such as %v", linkPatience,
				percents(r.offered()), len(r.waiting), r.waiting[:min(len(r.waiting), 5)])
		}
		r.step(t)
	}
}

// rest keeps every broker at calmLevel for BALLAST_REST, and until clients are well.
func (r *linkRig) rest(t *testing.T) {
	t.Helper()
	length := durationFrom(t, "BALLAST_REST", 30*time.Second)
	r.begin("rest")
	r.offer(-1, 0)
	moves := r.base.owners.Moves()
	r.watch(t, length)
	r.catchUp(t, 10*time.Second)
	if moved := r.base.owners.Moves() - moves; moved > 0 {
		t.Logf("%d topics moved during the rest", moved)
	}
}

// metric returns the value of one of Ballast's metrics whose labels contain a text.
func (r *linkRig) metric(t *testing.T, name, labels string) (value float64, found bool) {
	t.Helper()
	return scrapeBallast(t, r.address).value(name, labels)
}

// finish audits the messages. A loss fails under any balancer, and every other fault under Ballast.
func (r *linkRig) finish(t *testing.T) {
	t.Helper()
	report := r.base.load.Stop(t)
	t.Log(report)
	harness.Figure(t, "messages lost", report.Sum().Lost())
	if err := report.Err(); r.balancer == "Ballast" && err != nil || report.LossErr() != nil {
		t.Error(err)
	}
}
