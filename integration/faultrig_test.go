//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/schedule"
	"github.com/ballast-lb/ballast/integration/traffic"
)

const (
	faultBrokers = 3
	faultBundles = 18
	// faultLevel is the utilization of each link between surges. One broker can carry it all while a second is down and
	// the third is drained.
	faultLevel = 0.25
	// fullRate is the number of messages per second that fills a link.
	fullRate = linkBits / linkCost

	sheddingEnabled = "loadBalancerSheddingEnabled"
)

// faultRig is a new cluster with limited links, under Ballast or Pulsar's shedder. Go clients load one namespace on a
// fixed schedule, and Java clients send a few messages to it.
type faultRig struct {
	c       *harness.Cluster
	ballast bool
	ns      string
	layout  traffic.Layout
	load    *traffic.Run
	owners  traffic.Owners
	java    *harness.Tool

	instances []*program // of Ballast: the leader and the standby, in any order

	mu   sync.Mutex
	cost faultCost // of the present episode
}

// startFaultRig returns when the cluster is balanced, the clients run, and the balancer is ready.
func startFaultRig(t *testing.T, o harness.Options, ballast bool) *faultRig {
	t.Helper()
	o.Brokers, o.Faults = faultBrokers, true
	o.HeapMiB = 3072 // while the bookie is frozen, resent messages can exhaust a smaller broker's direct memory
	o.Conf["loadBalancerOverrideBrokerNicSpeedGbps"] = fmt.Sprint(linkBits / 1e9)
	o.Conf["loadBalancerAutoBundleSplitEnabled"] = "false" // the layout names the bundles
	o.Conf["metadataStoreSessionTimeoutMillis"] = "30000"  // Pulsar's default
	if !ballast {
		maps.Copy(o.Conf, tunedShedders[o.Manager])
	}
	r := &faultRig{c: pool.Fresh(t, o), ballast: ballast}
	r.c.SetDynamic(t, sheddingEnabled, "false")
	r.ns = r.c.CreateNamespace(t, faultBundles)
	r.c.Place(t, r.ns, r.c.Brokers()...)
	bundles := r.c.Bundles(t, r.ns)
	r.layout = traffic.MustLayout(t, traffic.Shape{Bundles: bundles, Rate: faultBrokers * faultLevel * fullRate})
	args := []string{r.c.ServiceURL()}
	for i, topic := range traffic.MustLayout(t, traffic.Shape{Bundles: bundles, TopicsPerBundle: 3}) {
		if i%3 == 2 { // the Go client has the first two topics of each bundle
			args = append(args, topic.Name)
		}
	}
	r.java = r.c.RunJava(t, "testdata/javaclient/AuditFaults.java", args...)
	r.load = traffic.Start(t, r.c.ServiceURL(), r.layout,
		traffic.Options{Size: linkMessage, Scheduled: true, Log: r.owners.Log(), Drain: 90 * time.Second})
	r.load.AwaitFlow(t)
	r.awaitJava(t, "flowing", 1)
	for _, b := range r.c.Brokers() {
		limitLink(t, b)
	}
	time.Sleep(harness.Length(0, linkStatistics))
	r.c.SetDynamic(t, sheddingEnabled, "true")
	if ballast {
		r.instances = append(r.instances, r.startInstance(t))
		r.instances[0].says(t, "took over", 2*time.Minute)
		r.instances = append(r.instances, r.startInstance(t))
		r.requireOpenGate(t)
	}
	time.Sleep(harness.Length(0, linkWarmUp))
	return r
}

func limitLink(t *testing.T, b *harness.Broker) { b.Link(t).Limit(t, linkBits, harness.DeepQueue) }

// startInstance starts Ballast with its default settings. Its log and recording are kept with the cluster's logs.
func (r *faultRig) startInstance(t *testing.T) *program {
	t.Helper()
	recording := filepath.Join(harness.LogDir(t), time.Now().Format("recording-150405.000"))
	p := launch(t, nil, slices.Concat([]string{"run", "--mode", "govern", "--take-over", "--record", recording},
		everywhere(r.c), settings("ballastHttpListenAddress="))...)
	keepLogOf(t, p)
	return p
}

// awaitJava waits for so many lines of the Java client with a prefix, and returns the rest of each.
func (r *faultRig) awaitJava(t *testing.T, prefix string, n int) (lines []string) {
	t.Helper()
	harness.Eventually(t, 6*time.Minute, "the Java client prints "+prefix, func(ctx context.Context) error {
		_, ended, _ := r.java.Ended(ctx) // after an error, the next attempt asks again
		said := r.java.Output(ctx)
		lines = nil
		for line := range strings.Lines(said) {
			if rest, ok := strings.CutPrefix(line, prefix); ok {
				lines = append(lines, rest)
			}
		}
		if len(lines) >= n {
			return nil
		}
		if ended {
			t.Fatalf("the Java client has exited:\n%s", tail(said))
		}
		return fmt.Errorf("it printed:\n%s", tail(said))
	})
	return lines
}

// play runs a schedule, audits the messages and records the figures. It returns the cost outside outages.
func (r *faultRig) play(t *testing.T, s schedule.Schedule) *faultCost {
	r.load.ForgetDowntime()
	r.java.Touch(t, "begin")
	r.load.TakeWaits()
	begun, cost := time.Now(), &faultCost{}
	stopMeter := background(t, func(ctx context.Context) { r.meterWaits(ctx, t) })
	for i, e := range s {
		if e.Fault == schedule.SlowLoads && !r.c.CanSlowLoads() {
			harness.Figure(t, fmt.Sprintf("episode %d", i+1), "skipped: slow topic loads need an image with a Java compiler")
			continue
		}
		t.Logf("%s: %v", time.Now().Format(time.TimeOnly), e)
		moves := r.owners.Moves()
		r.episode(t, e)
		r.catchUp()
		spent := r.takeCost()
		spent.moved = r.owners.Moves() - moves
		harness.Figure(t, fmt.Sprintf("episode %d", i+1), fmt.Sprintf("%s with a %s: %v", e.Fault, e.Stress, spent))
		if !e.Fault.Outage() {
			cost.add(spent)
		}
	}
	stopMeter()
	harness.Figure(t, "length, s", int(time.Since(begun).Seconds()))
	harness.Figure(t, "outside outages", cost)
	r.audit(t)
	if r.ballast {
		r.requireOpenGate(t)
		r.stopInstances(t)
	}
	return cost
}

// background runs f until the returned function is called or the test ends.
func background(t *testing.T, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// sleepFor waits for d, and reports whether ctx is still live.
func sleepFor(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// topicsOn returns the Go client's topics whose producers last connected to a broker.
func (r *faultRig) topicsOn(b *harness.Broker) traffic.Layout {
	return slices.DeleteFunc(slices.Clone(r.layout), func(x traffic.Topic) bool { return r.owners.Of(x.Name) != b.IP })
}

// audit stops the clients. A loss fails the test. Undelivered messages do not, because a client can fail to reconnect
// after any of these faults.
func (r *faultRig) audit(t *testing.T) {
	t.Helper()
	r.java.Touch(t, "stop")
	report := r.load.Stop(t)
	t.Log(report)
	sum := report.Sum()
	if err := report.LossErr(); err != nil {
		t.Errorf("the Go client's audit: %v", err)
	}
	harness.Figure(t, "Go client", fmt.Sprintf("%d received, %d lost, %d undelivered, %d out of order, %d sends failed, "+
		"%.0fs of downtime per topic", sum.Received, sum.Lost(), sum.Undelivered, sum.OutOfOrder, sum.Failed,
		sum.Downtime.Seconds()/float64(len(r.layout))))

	var acknowledged, failed, lost, undelivered, millis int
	for _, line := range r.awaitJava(t, "audit ", faultBundles) {
		var a struct{ Acknowledged, Failed, Lost, Undelivered, DowntimeMillis int }
		if err := json.Unmarshal([]byte(line), &a); err != nil {
			t.Fatalf("the Java client's audit %q: %v", line, err)
		}
		if a.Lost > 0 || a.Acknowledged == 0 {
			t.Errorf("the Java client's audit: %s", line)
		}
		acknowledged, failed, lost = acknowledged+a.Acknowledged, failed+a.Failed, lost+a.Lost
		undelivered, millis = undelivered+a.Undelivered, millis+a.DowntimeMillis
	}
	harness.Figure(t, "Java client", fmt.Sprintf("%d acknowledged, %d lost, %d undelivered, %d sends failed, "+
		"%ds of downtime per topic", acknowledged, lost, undelivered, failed, millis/1000/faultBundles))
}

// stopInstances checks that both instances have survived, and that they do not leave the cluster without a shedder.
func (r *faultRig) stopInstances(t *testing.T) {
	t.Helper()
	for _, p := range r.instances {
		select {
		case <-p.done:
			t.Errorf("an instance of Ballast exited during the schedule: %v", p.err)
		default:
		}
	}
	for _, p := range r.instances {
		if code := p.stop(t); code != 0 {
			t.Errorf("an instance of Ballast exited with %d on a healthy cluster", code)
		}
	}
	harness.Eventually(t, 30*time.Second, "Pulsar's shedder is restored", func(ctx context.Context) error {
		conf, err := r.c.DynamicConfig(ctx)
		if err == nil && conf[sheddingEnabled] == "false" {
			err = fmt.Errorf("%s is false", sheddingEnabled)
		}
		return err
	})
}
