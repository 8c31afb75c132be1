//go:build integration

package integration

import (
	"context"
	"flag"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"

	"github.com/ballast-lb/ballast/integration/harness"
)

var lookAlikesFor = flag.Duration("look-alikes", time.Hour, "how long TestLookAlikes runs at least")

// Applications hold up their own messages in every known way, the storage is slow for a time, and all brokers restart.
// A real fault at the end shows that the sweeps were running.
func TestLookAlikes(t *testing.T) {
	full(t)
	o := stuckOptions(harness.Extensible, 3)
	o.HeapMiB, o.Conf["transactionCoordinatorEnabled"], o.Conf["backlogQuotaCheckIntervalInSeconds"] = 384, "true", "30"
	maps.Copy(o.Conf, harness.FilterConf())
	c, began := pool.Fresh(t, o), time.Now()
	l := &lookAlikes{t: t, c: c, app: newGoApp(t, c, false)}
	l.startConsumers()
	l.startLimits()
	l.startStorageReaders()
	l.startTransactions()
	control := l.topic("control")
	startGoStream(t, l.app, l.app, control, "Shared", lookAlikeInterval)
	leader := governWithRemedies(t, c)
	end := time.Now().Add(*lookAlikesFor)

	time.Sleep(*lookAlikesFor / 4)
	undo := c.SlowBookie(t, 900*time.Millisecond)
	time.Sleep(min(*lookAlikesFor/6, 3*time.Minute))
	undo()
	rollout := launch(t, nil, slices.Concat([]string{"rollout", "restart", "--execute", "--restart-with", restarts(t, c)},
		everywhere(c))...)
	select {
	case <-rollout.done:
	case <-time.After(30 * time.Minute):
	}
	stdout, stderr := rollout.text()
	if code := rollout.wait(t); code != 0 || strings.Contains(stdout, "Going on without") {
		t.Errorf("the rollout ended with %d: %s%s", code, stdout, tail(stderr))
	}
	time.Sleep(max(time.Until(end), 3*time.Minute))

	reports := stuckReports(t, leader)
	remedies, _ := remediesIn(decisions(t, c, began))
	harness.Require(t, "topics reported as stuck", reports, "none", len(reports) == 0)
	harness.Require(t, "topics unloaded", slices.Sorted(maps.Keys(remedies)), "none", len(remedies) == 0)
	ns, _, _ := strings.Cut(strings.TrimPrefix(control, "persistent://"), "/control")
	for _, owner := range c.Owners(t, ns) {
		c.Broker(owner).Stick(t, control, harness.LostRead)
	}
	leader.says(t, `code=TOPIC_STUCK why="`+ns+"/control", 4*time.Minute)
}

const lookAlikeInterval = 200 * time.Millisecond

type lookAlikes struct {
	t      *testing.T
	c      *harness.Cluster
	app    *goApp
	topics int
}

// topic returns one in a namespace of its own, with policies as pairs of a name and a value. The brokers take turns.
func (l *lookAlikes) topic(name string, policies ...any) string {
	l.topics++
	_, prefix := bundleOn(l.t, l.c, l.c.Brokers()[l.topics%len(l.c.Brokers())])
	path := strings.Replace(prefix, "persistent://", "/admin/v2/namespaces/", 1)
	for pair := range slices.Chunk(policies, 2) {
		l.request(http.MethodPost, path+pair[0].(string), pair[1])
	}
	return prefix + name
}

// busy is topic with a producer.
func (l *lookAlikes) busy(name string, policies ...any) string {
	topic := l.topic(name, policies...)
	l.app.produce(l.t, topic, lookAlikeInterval, nil, nil)
	return topic
}

func (l *lookAlikes) request(method, path string, body any) {
	harness.Eventually(l.t, time.Minute, path, func(ctx context.Context) error { return l.c.Do(ctx, method, path, body) })
}

// repeat sends a request every few minutes. It can fail while a broker restarts.
func (l *lookAlikes) repeat(method, path string) {
	l.app.every(3*time.Minute, func(int) {
		if err := l.c.Do(l.app.ctx, method, path, nil); err != nil && l.app.ctx.Err() == nil {
			l.t.Logf("%s: %v", path, err)
		}
	})
}

// inEveryType gives a topic a subscription of each type, with a short receiver queue.
func (l *lookAlikes) inEveryType(topic string, handle func(client.Message) bool) {
	for name, kind := range subscriptionTypes {
		l.app.consume(l.t, client.ConsumerOptions{Topic: topic, SubscriptionName: name, Type: kind, ReceiverQueueSize: 10},
			handle)
	}
}

func acknowledges(client.Message) bool { return true }

func (l *lookAlikes) startConsumers() {
	t, app := l.t, l.app
	l.inEveryType(l.busy("slow"), func(client.Message) bool {
		time.Sleep(5 * time.Second)
		return true
	})
	l.inEveryType(l.busy("paused"), nil)
	app.consume(t, client.ConsumerOptions{Topic: l.busy("absent")}, nil).Close()

	keys := client.ConsumerOptions{Topic: l.busy("blocked-key"), Type: client.KeyShared, ReceiverQueueSize: 10}
	app.consume(t, keys, nil)
	app.consume(t, keys, acknowledges)
	failover := client.ConsumerOptions{Topic: l.busy("inactive"), Type: client.Failover, ReceiverQueueSize: 10}
	app.consume(t, failover, nil)
	app.consume(t, failover, acknowledges)

	scheduled := l.topic("scheduled")
	l.inEveryType(scheduled, acknowledges)
	postpone := func(m *client.ProducerMessage) { m.DeliverAfter = 10 * time.Minute }
	app.produce(t, scheduled, lookAlikeInterval, postpone, nil)
	filtered := l.busy("filtered")
	for _, name := range []string{"rejected", "rescheduled"} {
		app.consume(t, client.ConsumerOptions{Topic: filtered, SubscriptionName: name, Type: client.Shared}, acknowledges)
	}

	idle, terminated := l.topic("idle"), l.busy("terminated")
	l.inEveryType(idle, acknowledges)
	app.producer(t, idle)
	l.inEveryType(terminated, acknowledges)
	l.repeat(http.MethodPost, adminPathOf(terminated)+"/terminate") // the first time, its producer is active
}

func (l *lookAlikes) startLimits() {
	type policy = map[string]any
	withholds := func(client.Message) bool { return false }
	l.inEveryType(l.busy("consumer-unacked", "maxUnackedMessagesPerConsumer", 20), withholds)
	l.inEveryType(l.busy("subscription-unacked", "maxUnackedMessagesPerSubscription", 20), withholds)
	rate := policy{"dispatchThrottlingRateInMsg": 5, "dispatchThrottlingRateInByte": -1, "ratePeriodInSecond": 300}
	l.inEveryType(l.busy("dispatch-rate", "dispatchRate", rate), acknowledges)
	l.inEveryType(l.busy("subscription-rate", "subscriptionDispatchRate", rate), acknowledges)
	for _, action := range []string{"producer_request_hold", "producer_exception", "consumer_backlog_eviction"} {
		l.inEveryType(l.busy(action, "backlogQuota", policy{"limitSize": 20_000, "limitTime": -1, "policy": action}), nil)
	}
	// The limit pauses the whole connection, so its producers have one of their own.
	limited := newGoApp(l.t, l.c, false)
	topic := l.topic("publish-rate", "publishRate", policy{"publishThrottlingRateInMsg": 1,
		"publishThrottlingRateInByte": -1})
	var producers []client.Producer
	for _, name := range []string{topic, topic + "-2"} {
		l.inEveryType(name, acknowledges)
		producers = append(producers, limited.producer(l.t, name))
	}
	limited.every(lookAlikeInterval, func(int) { // only now, because a paused connection creates no producer
		for _, p := range producers {
			p.SendAsync(limited.ctx, &client.ProducerMessage{Payload: []byte{0}}, ignoreReceipt)
		}
	})
}

func (l *lookAlikes) startStorageReaders() {
	retention := map[string]any{"retentionTimeInMinutes": -1, "retentionSizeInMB": -1}
	cold := l.busy("cold", "retention", retention)
	l.app.consume(l.t, client.ConsumerOptions{Topic: cold, ReceiverQueueSize: 10}, func(client.Message) bool {
		time.Sleep(50 * time.Millisecond)
		return true
	})
	l.repeat(http.MethodPost, adminPathOf(cold)+"/subscription/s/resetcursor/1")

	compacted := l.busy("compacted", "retention", retention)
	l.app.consume(l.t, client.ConsumerOptions{Topic: compacted, ReadCompacted: true, ReceiverQueueSize: 10},
		func(client.Message) bool {
			time.Sleep(2 * lookAlikeInterval)
			return true
		})
	l.repeat(http.MethodPut, adminPathOf(compacted)+"/compaction")
}

// startTransactions keeps a transaction open on a busy topic, which withholds all later messages until it times out.
func (l *lookAlikes) startTransactions() {
	topic, app := l.busy("transaction"), newGoApp(l.t, l.c, true)
	l.inEveryType(topic, acknowledges)
	p := app.producer(l.t, topic)
	open := func() error {
		txn, err := app.NewTransaction(5 * time.Minute)
		if err == nil {
			_, err = p.Send(app.ctx, &client.ProducerMessage{Payload: []byte("open"), Transaction: txn})
		}
		return err
	}
	harness.Eventually(l.t, 2*time.Minute, "an open transaction", func(context.Context) error { return open() })
	app.every(6*time.Minute, func(int) {
		if err := open(); err != nil && app.ctx.Err() == nil {
			l.t.Logf("opening a transaction: %v", err)
		}
	})
}
