//go:build integration

package integration

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

var fleetZones = []string{"zone-a", "zone-b", "zone-c"}

const (
	fleetBrokers = 9
	fleetSize    = 1000 // bytes of a message
	// fleetNIC is the NIC speed in bytes per second. A broker sends each message twice, so nine are at about 25%.
	fleetNIC = 1_000_000.0
	// fleetSettle is the time after an event at which the imbalance is read.
	fleetSettle = 90 * time.Second
)

// fleet is a cluster under a leader, with 1,000 msg/s on 180 topics in four namespaces. In the long form, all balancing
// settings but the NIC speed are defaults.
type fleet struct {
	c      *harness.Cluster
	layout traffic.Layout
	load   *traffic.Run
	owners traffic.Owners
	leader *program
	begun  time.Time
}

func startFleet(t *testing.T, manager harness.Manager) *fleet {
	t.Helper()
	f, o := &fleet{begun: time.Now()}, benchmarked(manager)
	o.Brokers, o.HeapMiB = fleetBrokers, 300
	o.Conf["loadBalancerOverrideBrokerNicSpeedGbps"] = fmt.Sprint(8 * fleetNIC / 1e9)
	o.Conf["metadataStoreSessionTimeoutMillis"] = "30000" // Pulsar's default: starting brokers starve the host
	f.c = pool.Fresh(t, o)
	f.logf(t, "the brokers are up")
	f.assignZones(t)
	for _, shape := range []traffic.Shape{{TopicsPerBundle: 1, Rate: 420}, {TopicsPerBundle: 2, Rate: 300, Exponent: 0.4},
		{TopicsPerBundle: 4, Rate: 200, Exponent: 0.4}, {TopicsPerBundle: 8, Rate: 80, Exponent: 0.4}} {
		shape.Bundles = f.c.Bundles(t, f.c.CreateNamespace(t, 12))
		f.layout = append(f.layout, traffic.MustLayout(t, shape)...)
	}
	f.load = traffic.Start(t, f.c.ServiceURL(), f.layout, traffic.Options{Size: fleetSize, Log: f.owners.Log()})
	f.load.AwaitFlow(t)
	flowing := time.Now()
	f.leader = launch(t, nil, slices.Concat([]string{"run", "--mode", "govern", "--take-over", "--set",
		"ballastHttpListenAddress="}, everywhere(f.c))...)
	t.Cleanup(func() {
		_, log := f.leader.text()
		if err := os.WriteFile(filepath.Join(harness.LogDir(t), "ballast.log"), []byte(log), 0o644); err != nil {
			t.Error(err)
		}
	})
	f.leader.says(t, "took over", time.Minute)
	f.watch(t, flowing.Add(harness.Length(40*time.Second, 130*time.Second))) // two intervals of statistics
	return f
}

// logf logs progress with the time since the test began.
func (f *fleet) logf(t *testing.T, format string, args ...any) {
	t.Helper()
	t.Logf("[%v] %s", time.Since(f.begun).Round(time.Second), fmt.Sprintf(format, args...))
}

// together does something to several brokers at once.
func together(t *testing.T, brokers []*harness.Broker, do func(*harness.Broker, testing.TB)) {
	failed := t.Failed()
	var all sync.WaitGroup
	for _, b := range brokers {
		all.Go(func() { do(b, t) })
	}
	if all.Wait(); t.Failed() && !failed {
		t.FailNow()
	}
}

// zone returns the brokers of a zone. They are dealt out in turn.
func (f *fleet) zone(name string) (brokers []*harness.Broker) {
	for i, b := range f.c.Brokers() {
		if fleetZones[i%len(fleetZones)] == name {
			brokers = append(brokers, b)
		}
	}
	return brokers
}

// assignZones stores the zones as failure domains.
func (f *fleet) assignZones(t *testing.T) {
	for _, name := range fleetZones {
		var ids []string
		for _, b := range f.zone(name) {
			ids = append(ids, b.ID)
		}
		path := "/admin/v2/clusters/" + f.c.Name() + "/failureDomains/" + name
		if err := f.c.Do(t.Context(), http.MethodPost, path, map[string]any{"brokers": ids}); err != nil {
			t.Fatal(err)
		}
	}
}

// rates returns the messages per second that each running broker receives, once every producer is connected to one.
func (f *fleet) rates(t *testing.T) (rates []float64) {
	harness.Eventually(t, 2*time.Minute, "every topic has a running broker", func(context.Context) error {
		live := f.c.Live()
		rates = make([]float64, len(live))
		for _, topic := range f.layout {
			i := slices.IndexFunc(live, func(b *harness.Broker) bool { return b.IP == f.owners.Of(topic.Name) })
			if i < 0 {
				return fmt.Errorf("%s was last on %v", topic.Name, f.owners.Of(topic.Name))
			}
			rates[i] += topic.Rate
		}
		return nil
	})
	return rates
}

// utilizations returns the fraction of its NIC that each running broker sends during the next d, by the kernel's count.
func (f *fleet) utilizations(t *testing.T, d time.Duration) []float64 {
	live := f.c.Live()
	sent, since, out := make([]uint64, len(live)), make([]time.Time, len(live)), make([]float64, len(live))
	for i, b := range live {
		_, sent[i] = b.Usage(t)
		since[i] = time.Now()
	}
	time.Sleep(time.Until(since[0].Add(d)))
	for i, b := range live {
		_, now := b.Usage(t)
		out[i] = float64(now-sent[i]) / time.Since(since[i]).Seconds() / fleetNIC
	}
	f.logf(t, "the NICs are at %.2f", out)
	return out
}

func (f *fleet) imbalance(t *testing.T) float64 { return traffic.MaxOverMean(f.rates(t)) }

// limit is the target for the imbalance: 1.15, or 5% above what the bundles allow.
func (f *fleet) limit() float64 { return max(1.15, 1.05*f.layout.Best(len(f.c.Live()))) }

// watch logs the load every 15s until a time.
func (f *fleet) watch(t *testing.T, until time.Time) {
	for time.Now().Before(until) {
		rates := f.rates(t)
		f.logf(t, "imbalance %.2f at %.0f msg/s; %d topics have moved", traffic.MaxOverMean(rates), rates, f.owners.Moves())
		time.Sleep(min(15*time.Second, time.Until(until)))
	}
}

// settled reports the imbalance some time after an event, before which so many topics had moved.
func (f *fleet) settled(t *testing.T, event string, at time.Time, moves int) {
	f.watch(t, at.Add(fleetSettle))
	now := f.imbalance(t)
	harness.Target(t, fmt.Sprintf("imbalance %.0fs after %s", fleetSettle.Seconds(), event), round(now),
		"at most "+round(f.limit()), now <= f.limit())
	harness.Figure(t, "topics moved for "+event, f.owners.Moves()-moves)
}

// finish stops the leader and the load. Sends can time out while a zone is down, but an acknowledged one must arrive.
func (f *fleet) finish(t *testing.T) {
	if code := f.leader.stop(t); code != 0 {
		t.Errorf("the leader exited with %d", code)
	}
	report := f.load.Stop(t)
	t.Log(report)
	sum := report.Sum()
	harness.Figure(t, "messages", sum.Sent)
	harness.Figure(t, "failed sends", sum.Failed)
	harness.Figure(t, "messages lost", len(sum.Missing))
	if len(sum.Missing) > 0 {
		t.Errorf("%d acknowledged messages are missing: %v", len(sum.Missing), report.Err())
	}
}
