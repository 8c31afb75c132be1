//go:build integration

package integration

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/backoff"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/integration/harness"
)

// clientSetting says how a client finds a new broker. Zero is the library's default.
type clientSetting struct {
	name                                     string
	keepAlive, connectionTimeout, maxBackoff time.Duration
}

var (
	recommendedClient = clientSetting{"all", 10 * time.Second, 3 * time.Second, 5 * time.Second}
	clientSettings    = []clientSetting{{name: "default"},
		{name: "keep-alive", keepAlive: recommendedClient.keepAlive},
		{name: "connection-timeout", connectionTimeout: recommendedClient.connectionTimeout},
		{name: "backoff", maxBackoff: recommendedClient.maxBackoff},
		recommendedClient}
)

// cappedBackoff is how a Go client gets a maximum backoff.
type cappedBackoff struct {
	backoff.Policy
	limit time.Duration
}

func (b cappedBackoff) Next() time.Duration { return min(b.Policy.Next(), b.limit) }

// reconnectProbe is a client with one producer and one consumer, on a topic of its own.
type reconnectProbe struct {
	name, topic string
	metrics     *prometheus.Registry // nil for Java
}

// reconnectRig has a probe for each victim, library and setting. All look their topics up at a broker that stays up.
type reconnectRig struct {
	c          *harness.Cluster
	victims    map[string]*harness.Broker
	namespaces map[*harness.Broker]string
	probes     []reconnectProbe
	java       *harness.Tool

	mu       sync.Mutex
	received map[string][]int64 // Unix ms by topic, of the Go probes
}

func startReconnectRig(t *testing.T, c *harness.Cluster, entry *harness.Broker, all []clientSetting,
	victims map[string]*harness.Broker) *reconnectRig {
	r := &reconnectRig{c: c, victims: victims, namespaces: map[*harness.Broker]string{}, received: map[string][]int64{}}
	args := []string{entry.ServiceURL()}
	for _, name := range slices.Sorted(maps.Keys(victims)) {
		ns := c.CreateNamespace(t, 1)
		r.namespaces[victims[name]] = ns
		c.Place(t, ns, victims[name])
		for _, s := range all {
			inGo := reconnectProbe{name + ", Go, " + s.name, "persistent://" + ns + "/go-" + s.name, prometheus.NewRegistry()}
			inJava := reconnectProbe{name: name + ", Java, " + s.name, topic: "persistent://" + ns + "/java-" + s.name}
			r.probes = append(r.probes, inGo, inJava)
			r.startGoProbe(t, entry, inGo, s)
			args = append(args, fmt.Sprintf("%s,%.0f,%.0f,%.0f", inJava.topic, s.keepAlive.Seconds(),
				s.connectionTimeout.Seconds(), s.maxBackoff.Seconds()))
		}
	}
	slices.SortStableFunc(r.probes, func(a, b reconnectProbe) int { return strings.Compare(a.name, b.name) })
	r.java = c.RunJava(t, "testdata/javaclient/Reconnect.java", args...)
	return r
}

func (r *reconnectRig) startGoProbe(t *testing.T, entry *harness.Broker, p reconnectProbe, s clientSetting) {
	client := goClient(t, pulsar.ClientOptions{URL: entry.ServiceURL(), KeepAliveInterval: s.keepAlive,
		ConnectionTimeout: s.connectionTimeout, MetricsRegisterer: p.metrics})
	var policy func() backoff.Policy
	if s.maxBackoff > 0 {
		policy = func() backoff.Policy { return cappedBackoff{backoff.NewDefaultBackoff(), s.maxBackoff} }
	}
	var consumer pulsar.Consumer
	var producer pulsar.Producer
	harness.Eventually(t, 2*time.Minute, p.name+" connects", func(context.Context) (err error) {
		if consumer == nil {
			consumer, err = client.Subscribe(pulsar.ConsumerOptions{Topic: p.topic, SubscriptionName: "s",
				BackOffPolicyFunc: policy})
		}
		if err == nil {
			producer, err = client.CreateProducer(pulsar.ProducerOptions{Topic: p.topic, BackOffPolicyFunc: policy})
		}
		return err
	})
	paced(t, 2, func() { producer.SendAsync(t.Context(), &pulsar.ProducerMessage{Payload: []byte{0}}, ignoreReceipt) })
	paced(t, 0, func() {
		if m, err := consumer.Receive(t.Context()); err == nil {
			_ = consumer.Ack(m) // a redelivery shows that it is served too
			r.mu.Lock()
			defer r.mu.Unlock()
			r.received[p.topic] = append(r.received[p.topic], time.Now().UnixMilli())
		}
	})
}

// each does something to all victims at the same time, so that one which is slow to start prolongs no other's fault.
func (r *reconnectRig) each(t *testing.T, do func(*harness.Broker, testing.TB)) {
	var all sync.WaitGroup
	for _, b := range r.victims {
		all.Go(func() { do(b, t) })
	}
	if all.Wait(); t.Failed() {
		t.FailNow()
	}
}

// awaitService waits until every probe has received messages for 3s after a time, and returns when all have arrived.
func (r *reconnectRig) awaitService(t *testing.T, after time.Time) (received map[string][]int64) {
	harness.Eventually(t, 6*time.Minute, "all clients are served", func(ctx context.Context) error {
		time.Sleep(2 * time.Second)
		r.mu.Lock()
		received = maps.Clone(r.received)
		r.mu.Unlock()
		said := r.java.Output(ctx)
		for line := range strings.Lines(said) {
			var topic string
			var at int64
			if _, err := fmt.Sscanf(line, "received %s %d", &topic, &at); err == nil {
				received[topic] = append(received[topic], at)
			}
		}
		for _, p := range r.probes {
			all := received[p.topic]
			first, _ := slices.BinarySearch(all, after.UnixMilli())
			if first == len(all) || all[len(all)-1]-all[first] < 3000 {
				return fmt.Errorf("%s is not; Java printed:\n%s", p.name, tail(said))
			}
		}
		return nil
	})
	return received
}

// measure gives the victims their topics, and injects a fault. It reports each probe's longest time without a message,
// and how many lookups each Go probe has made meanwhile.
func (r *reconnectRig) measure(t *testing.T, inject func()) {
	for b, ns := range r.namespaces {
		r.c.Place(t, ns, b)
	}
	r.awaitService(t, time.Now())
	begun, before := time.Now(), r.lookups(t)
	inject()
	received, after := r.awaitService(t, time.Now().Add(time.Second)), r.lookups(t)
	for _, p := range r.probes {
		var longest time.Duration
		for i, all := 1, received[p.topic]; i < len(all); i++ {
			if all[i] > begun.UnixMilli() {
				longest = max(longest, time.Duration(all[i]-all[i-1])*time.Millisecond)
			}
		}
		if harness.Figure(t, p.name+": interruption, s", seconds(longest)); longest < 5*time.Second {
			t.Errorf("the fault has missed %s", p.name)
		}
		if p.metrics != nil {
			harness.Figure(t, p.name+": lookups", after[p.name]-before[p.name])
		}
	}
}

// lookups returns how many each Go probe has made so far, by name.
func (r *reconnectRig) lookups(t *testing.T) map[string]float64 {
	counts := map[string]float64{}
	for _, p := range r.probes {
		if p.metrics == nil {
			continue
		}
		families, err := p.metrics.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if f.GetName() == "pulsar_client_lookup_count" {
				counts[p.name] = f.GetMetric()[0].GetCounter().GetValue()
			}
		}
	}
	return counts
}
