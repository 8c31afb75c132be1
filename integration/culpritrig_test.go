//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/incident"
)

const (
	culpritMessage  = 8 << 10 // bytes
	culpritCapacity = 50.0    // messages per second that fill a NIC, each sent to the bookie and to a consumer
	culpritCalm     = 0.3     // of that

	archivedMessage = 8 * culpritMessage
	replayRate      = 2.6 * culpritCapacity / 8 // archived messages per second: 130% of a NIC
)

var errWrongCulprit = errors.New("the culprit is wrong")

// culpritRig is three Modular brokers that report slow NICs. Each has three namespaces of four equal topics.
type culpritRig struct {
	c          *harness.Cluster
	client     pulsar.Client
	namespaces [3][]string // by broker
	archive    string      // a topic of the last broker that has a backlog, and no clients
	layout     traffic.Layout
	load       *traffic.Run

	leader, dryRun string // the addresses of their APIs
}

func startCulpritRig(t *testing.T) *culpritRig {
	r := &culpritRig{c: pool.Fresh(t, harness.Options{Manager: harness.Modular, Conf: map[string]string{
		"loadBalancerOverrideBrokerNicSpeedGbps": fmt.Sprint(culpritCapacity * culpritMessage * 2 * 8 / 1e9),
		"metadataStoreSessionTimeoutMillis":      "30000",
		"loadBalancerSheddingEnabled":            "false",
		"loadBalancerAutoBundleSplitEnabled":     "false",
	}})}
	r.client = goClient(t, pulsar.ClientOptions{URL: r.c.ServiceURL()})
	for i, b := range r.c.Brokers() {
		for range 3 {
			ns := r.c.CreateNamespace(t, 1)
			r.c.Place(t, ns, b)
			r.namespaces[i] = append(r.namespaces[i], ns)
			r.layout = append(r.layout, traffic.MustLayout(t, traffic.Shape{Bundles: r.c.Bundles(t, ns),
				TopicsPerBundle: 4, Rate: culpritCalm * culpritCapacity / 3})...)
		}
	}
	r.fillArchive(t)
	r.load = traffic.Start(t, r.c.ServiceURL(), r.layout, traffic.Options{Size: culpritMessage, Scheduled: true})
	r.load.AwaitFlow(t)
	return r
}

// goClient returns a silent client that is closed when the test ends.
func goClient(t *testing.T, o pulsar.ClientOptions) pulsar.Client {
	if o.Logger = log.DefaultNopLogger(); o.MetricsRegisterer == nil {
		o.MetricsRegisterer = prometheus.NewRegistry()
	}
	client, err := pulsar.NewClient(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// fillArchive stores enough for a reader to overload a broker for 100s.
func (r *culpritRig) fillArchive(t *testing.T) {
	r.archive = "persistent://" + r.namespaces[2][0] + "/archive"
	keeper, err := r.client.Subscribe(pulsar.ConsumerOptions{Topic: r.archive, SubscriptionName: "keeper"})
	if err != nil {
		t.Fatal(err)
	}
	keeper.Close()
	p, err := r.client.CreateProducer(pulsar.ProducerOptions{Topic: r.archive, DisableBatching: true,
		MaxPendingMessages: 20})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	payload := make([]byte, archivedMessage)
	for range int(math.Ceil(replayRate * 100)) {
		p.SendAsync(t.Context(), &pulsar.ProducerMessage{Payload: payload}, ignoreReceipt)
	}
	if err := p.FlushWithCtx(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func ignoreReceipt(pulsar.MessageID, *pulsar.ProducerMessage, error) {}

// observe starts a leader and a dry run. The leader is paused, so that each culprit stays on its broker.
func (r *culpritRig) observe(t *testing.T) {
	harness.Eventually(t, 3*time.Minute, "the brokers report their calm traffic", func(ctx context.Context) error {
		for _, b := range r.c.Brokers() {
			var report struct {
				BandwidthIn, BandwidthOut struct{ Usage, Limit float64 }
			}
			err := b.Get(ctx, "/admin/v2/broker-stats/load-report", &report)
			if in, out := report.BandwidthIn, report.BandwidthOut; err != nil || out.Usage < 0.8*culpritCalm*out.Limit ||
				max(in.Usage, out.Usage) > 0.6*out.Limit {
				time.Sleep(2 * time.Second)
				return fmt.Errorf("%s: %+v, %v", b.ID, report, err)
			}
		}
		return nil
	})
	r.leader, r.dryRun = controlplane.FreeAddress(t), controlplane.FreeAddress(t)
	governRecorded(t, r.c, surgeDir(t), r.leader).says(t, "took over", 2*time.Minute)
	if out, log, code := run(t, r.c, "pause", "--for", "1h"); code != 0 {
		t.Fatalf("cannot pause: %s%s", out, log)
	}
	keepLogOf(t, start(t, r.c, append([]string{"run"}, settings("ballastHttpListenAddress="+r.dryRun)...)...))
	time.Sleep(45 * time.Second) // for the instances to learn the calm traffic
}

func (r *culpritRig) topicsOn(broker int) []traffic.Topic {
	n := len(r.layout) / len(r.namespaces)
	return r.layout[broker*n : (broker+1)*n]
}

// scale multiplies the rates of some topics until the test ends.
func (r *culpritRig) scale(t *testing.T, selects func(traffic.Topic) bool, factor float64) {
	rates := make([]float64, len(r.layout))
	for i, topic := range r.layout {
		if rates[i] = topic.Rate; selects(topic) {
			rates[i] *= factor
		}
	}
	r.load.SetRates(rates)
	t.Cleanup(func() { r.load.SetLoad(1) })
}

// paced calls a function at a rate per second, or with 0 as fast as it returns, until the test ends.
func paced(t *testing.T, rate float64, f func()) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for n, begun := 0.0, time.Now(); t.Context().Err() == nil; n++ {
			if rate > 0 {
				time.Sleep(time.Until(begun.Add(time.Duration(n / rate * float64(time.Second)))))
			}
			f()
		}
	})
}

// consume reads a topic from its start, at a rate as for paced.
func (r *culpritRig) consume(t *testing.T, topic, subscription string, rate float64) {
	o := pulsar.ConsumerOptions{Topic: topic, SubscriptionName: subscription,
		SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest}
	if rate > 0 {
		o.ReceiverQueueSize = 4
	}
	c, err := r.client.Subscribe(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	paced(t, rate, func() {
		if m, err := c.Receive(t.Context()); err == nil {
			_ = c.Ack(m) // a lost acknowledgment changes no rate
		}
	})
}

// produce sends tiny messages, which cost a broker CPU rather than bandwidth.
func (r *culpritRig) produce(t *testing.T, o pulsar.ProducerOptions, rate float64) {
	p, err := r.client.CreateProducer(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	paced(t, rate, func() { p.SendAsync(t.Context(), &pulsar.ProducerMessage{Payload: []byte{0}}, ignoreReceipt) })
}

// producerOf asks Pulsar for the name of a topic's only producer.
func (r *culpritRig) producerOf(t *testing.T, topic string) string {
	var stats struct {
		Publishers []struct{ ProducerName string }
	}
	err := r.c.Get(t.Context(), "/admin/v2/"+strings.Replace(topic, "://", "/", 1)+"/stats", &stats)
	if err != nil || len(stats.Publishers) != 1 {
		t.Fatalf("the producers of %s are %v: %v", topic, stats.Publishers, err)
	}
	return stats.Publishers[0].ProducerName
}

// ask decodes a response of an instance's API.
func ask(t *testing.T, address, path string, into any) {
	answer, err := http.Get("http://" + address + "/api/v1/" + path)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if err := json.NewDecoder(answer.Body).Decode(into); err != nil {
		t.Fatalf("%s: %s: %v", path, answer.Status, err)
	}
}

// latestIncident returns the leader's latest one about a broker, or the zero value.
func (r *culpritRig) latestIncident(t *testing.T, broker int) incident.Incident {
	var list struct{ Incidents []incident.Incident }
	ask(t, r.leader, "incidents", &list)
	for _, x := range list.Incidents {
		if x.Broker == r.c.Brokers()[broker].ID && x.Kind != incident.Application {
			return x
		}
	}
	return incident.Incident{}
}

// awaitClosed waits until new trouble on a broker would not continue an incident.
func (r *culpritRig) awaitClosed(t *testing.T, broker int) {
	harness.Eventually(t, 4*time.Minute, "the broker's incident is closed", func(context.Context) error {
		if x := r.latestIncident(t, broker); x.ID != "" && !x.Closed {
			time.Sleep(time.Second)
			return fmt.Errorf("%s is open", x.ID)
		}
		return nil
	})
}

// troubles is the part that a verdict and a plan have in common.
type troubles struct {
	Delayed, Overloaded []struct {
		Broker  string
		Culprit *culprit.Finding
	}
}

func (x *troubles) culpritOf(broker string) *culprit.Finding {
	for _, b := range slices.Concat(x.Delayed, x.Overloaded) {
		if b.Broker == broker {
			return b.Culprit
		}
	}
	return nil
}

// expect waits until the leader's incident, the dry run's verdict and the plan have each had a finding that passes a
// check. No earlier finding of growth may fail it with errWrongCulprit.
func (r *culpritRig) expect(t *testing.T, broker int, check func(*culprit.Finding) error) {
	begun, id := time.Now(), r.c.Brokers()[broker].ID
	waiting := map[string]func() *culprit.Finding{
		"incident": func() *culprit.Finding {
			if x := r.latestIncident(t, broker); x.Until() >= begun.UnixMilli() {
				return x.Culprit
			}
			return nil
		},
		"dry run": func() *culprit.Finding {
			var now troubles
			ask(t, r.dryRun, "now", &now)
			return now.culpritOf(id)
		},
		"plan": func() *culprit.Finding {
			var plan troubles
			out, log, _ := run(t, r.c, "plan", "-o", "json")
			if err := json.Unmarshal([]byte(out), &plan); err != nil {
				t.Logf("there is no plan: %v: %s", err, log)
			}
			return plan.culpritOf(id)
		},
	}
	harness.Eventually(t, 150*time.Second, "the culprit is named", func(context.Context) (missing error) {
		time.Sleep(3 * time.Second)
		for name, read := range waiting {
			f := read()
			if f == nil {
				missing = errors.Join(missing, fmt.Errorf("the %s has no finding", name))
				continue
			}
			switch err := check(f); {
			case errors.Is(err, errWrongCulprit) && culprit.Conclusive(&f.Attribution):
				t.Errorf("%v; the %s says: %s %s", err, name, f.Text, f.Details())
			case err != nil:
				missing = errors.Join(missing, fmt.Errorf("the %s says %q (%s): %w", name, f.Text, f.Pattern, err))
				continue
			default:
				t.Logf("%s: %s %s %+v", name, f.Text, f.Details(), f.Advice)
				harness.Figure(t, "until the "+name+" names it, s", seconds(time.Since(begun)))
			}
			delete(waiting, name)
		}
		return missing
	})
}
