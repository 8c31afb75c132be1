//go:build integration

package integration

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
)

// One cluster has every kind of fragile client. It goes through 100 moves, a killed leader, a relief, a remedy and a
// rollout. Every command that would harm a client stops, and no client loses a message or its access.
func TestFragileClientsSurviveMaintenance(t *testing.T) {
	full(t)
	for _, o := range []harness.Options{evenModular(), evenExtensible()} {
		t.Run(o.Manager.String(), func(t *testing.T) {
			o.Stuck, o.Conf["loadBalancerCPUResourceWeight"] = true, "0" // the brokers share the host
			r := startFragileRun(t, startTransactional(t, o))
			for _, step := range []func(*testing.T){r.move, r.refuse, r.relieve, r.remedy, r.rollOut} {
				step(t)
			}
			r.audit(t)
		})
	}
}

type fragileRun struct {
	c      *harness.Cluster
	home   *harness.Broker // Pulsar's leader, with the topics that no unload may touch
	other  *harness.Broker // has the transactions
	java   *applicationClients
	govern []string
	leader *program
	began  time.Time

	namespace    string       // whose bundles move 100 times
	read         []*readTopic // with lagging Java readers, TTLs and backlog quotas
	fragile      map[string]fragileTopic
	transactions *transactor
	transacting  string // their namespace
}

func startFragileRun(t *testing.T, c *harness.Cluster) *fragileRun {
	r := &fragileRun{c: c, namespace: c.CreateNamespace(t, 20), transacting: c.CreateNamespace(t, 1), began: time.Now()}
	home, _ := (&shutdownRig{c: c}).roles(t)
	r.home = home
	conn := startJavaServer(t, c, harness.LogDir(t), "testdata/javaclient/ReadOnDemand.java")
	t.Cleanup(func() { conn.Close() })
	r.java = &applicationClients{conn: conn, answers: bufio.NewReader(conn)}
	post(t, c, "namespaces/"+r.namespace+"/messageTTL", 10)
	post(t, c, "namespaces/"+r.namespace+"/backlogQuota",
		map[string]any{"limitSize": 1000, "policy": "producer_exception"})
	pulsar := costlyClient(t, c)
	for _, bundle := range c.Bundles(t, r.namespace) {
		name := mover.TopicIn("persistent", bundle)
		r.follow(t, &readTopic{name: name, path: adminPathOf(name), java: r.java,
			producer: newProducer(t, pulsar, client.ProducerOptions{Topic: name})})
	}
	r.fragile = map[string]fragileTopic{"fencing": rivalProducers(t, c, home), "lockout": overLimit(t, c, home),
		"reader-skip": laggingGoReader(t, c, home)}
	r.placeTransactions(t)
	prefix := "persistent://" + r.transacting
	r.transactions = startTransactor(t, c, [][2]string{{prefix + "/in", prefix + "/out"}})

	capacities := filepath.Join(t.TempDir(), "capacities.json")
	if err := os.WriteFile(capacities, []byte(`{"*": {"bandwidthIn": 6000}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	r.govern = slices.Concat([]string{"run", "--mode", "govern", "--take-over"}, everywhere(c),
		settings("ballastHttpListenAddress=", "ballastCapacityOverridesFile="+capacities))
	r.lead(t)
	return r
}

// placeTransactions gives their bundle another owner than Pulsar's leader. It names no destination, which would stay on
// that leader and fail a lookup during the rollout.
func (r *fragileRun) placeTransactions(t *testing.T) {
	bundle := r.c.Bundles(t, r.transacting)[0]
	harness.Eventually(t, 2*time.Minute, bundle+" has left Pulsar's leader", func(ctx context.Context) error {
		owner, err := r.c.Owner(ctx, bundle)
		if err == nil && owner == r.home.ID {
			err = errors.Join(errors.New("it is still there"), r.c.Unload(ctx, bundle, nil))
		} else if err == nil {
			r.other = r.c.Broker(owner)
		}
		return err
	})
}

// follow connects a topic's reader, which then stands still until the audit.
func (r *fragileRun) follow(t *testing.T, topic *readTopic) {
	topic.send(t, 1)
	topic.readUpTo(t, 1)
	r.read = append(r.read, topic)
}

func (r *fragileRun) lead(t *testing.T) {
	r.leader = launch(t, nil, r.govern...)
	r.leader.says(t, "elected leader", 2*time.Minute)
}

// send puts every reader further behind than its queue holds.
func (r *fragileRun) send(t *testing.T) {
	for _, topic := range r.read {
		topic.send(t, topic.sent+30)
	}
}

func (r *fragileRun) move(t *testing.T) {
	for round, moved := 1, 0; moved < 100; round++ { // Modular's rule for even namespaces keeps or returns some bundles
		r.send(t)
		stdout, stderr, _ := run(t, r.c, "unload", r.namespace, "--execute", "-o", "json")
		n := strings.Count(stdout, `"result": "done"`)
		refused := strings.Count(stdout, `"result": "skipped"`) - strings.Count(stdout, "; the plan expected ")
		if moved += n; n == 0 || refused > 0 {
			t.Fatalf("round %d moved %d bundles:\n%s%s", round, n, stdout, tail(stderr))
		}
		run(t, r.c, "resume") // a bundle that Pulsar returns to its broker starts a backoff
		if round == 2 {
			r.leader.signal(t, os.Kill)
			r.lead(t)
		}
	}
}

func (r *fragileRun) refuse(t *testing.T) {
	for harm, f := range r.fragile {
		for _, args := range [][]string{{"unload", f.topic}, {"drain", r.home.ID},
			{"rollout", "restart", "--restart-with", "false {host}"}} {
			stdout, stderr, code := run(t, r.c, append(args, "--execute")...)
			if text := stdout + stderr; code != 1 || !strings.Contains(text, harm) || !strings.Contains(text, f.topic) {
				t.Errorf("%v: exit code %d, want %s and %s named:\n%s%s", args, code, harm, f.topic, stdout, tail(stderr))
			}
		}
	}
}

// awaitMove returns when the leader has completed a move of some kind.
func (r *fragileRun) awaitMove(t *testing.T, kind plan.Kind, of func(bundle string) bool) {
	harness.Eventually(t, 5*time.Minute, "a completed "+string(kind), func(context.Context) error {
		for _, x := range decisions(t, r.c, r.began) {
			if o := x.Outcome; o != nil && o.Result == engine.Done && o.Decision.Is(kind) && of(o.Decision.Bundle) {
				return nil
			}
		}
		return errors.New("the log has none")
	})
}

// relieve overloads the home broker through the bundles of two lagging readers and of the rival producers.
func (r *fragileRun) relieve(t *testing.T) {
	succeeds(t, append([]string{"pause", "--reason", "placing the load"}, everywhere(r.c)...)...)
	busy, movable := []string{r.fragile["fencing"].topic}, map[string]bool{}
	for range 2 {
		topic := newReadTopic(t, r.c, r.home, r.java)
		r.follow(t, topic)
		busy, movable[topic.bundle] = append(busy, topic.name), true
	}
	r.send(t)
	ctx, stop := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	defer sending.Wait()
	defer stop()
	for _, topic := range busy {
		producer := newProducer(t, costlyClient(t, r.c), client.ProducerOptions{Topic: topic + "-busy"})
		sending.Go(func() { // 280 kB/s of the 750 that a broker may take
			for tick := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-tick {
				_, _ = producer.Send(ctx, &client.ProducerMessage{Payload: make([]byte, 70_000)})
			}
		})
	}
	r.leader.says(t, "overloaded=1", 3*time.Minute)
	succeeds(t, append([]string{"resume"}, everywhere(r.c)...)...)
	r.awaitMove(t, plan.Relief, func(bundle string) bool { return movable[bundle] })
}

// remedy stalls a subscription on a topic that also has a lagging reader.
func (r *fragileRun) remedy(t *testing.T) {
	name := topicOn(t, r.c, r.other)
	app := newGoApp(t, r.c, false)
	var received atomic.Int64
	app.consume(t, client.ConsumerOptions{Topic: name, Type: client.Shared}, func(client.Message) bool {
		received.Add(1)
		return true
	})
	topic := &readTopic{name: name, path: adminPathOf(name), java: r.java,
		producer: newProducer(t, app, client.ProducerOptions{Topic: name})}
	bundle := r.c.Bundles(t, path.Dir(strings.TrimPrefix(name, "persistent://")))[0]
	owner, err := r.c.Owner(t.Context(), bundle)
	if err != nil {
		t.Fatal(err)
	}
	r.c.Broker(owner).Stick(t, name, harness.LostRead) // before the reader connects, which it would stall too
	r.follow(t, topic)
	r.send(t)
	harness.Eventually(t, 5*time.Minute, "the subscription is remedied", func(context.Context) error {
		topic.send(t, topic.sent+1)
		time.Sleep(time.Second)
		if stuckReports(t, r.leader)[name].at.IsZero() || int(received.Load()) < topic.sent {
			return fmt.Errorf("it has received %d of %d messages", received.Load(), topic.sent)
		}
		return nil
	})
	r.awaitMove(t, plan.Remedy, func(b string) bool { return b == bundle })
}

// rollOut restarts the broker that has the transactions, without any consent.
func (r *fragileRun) rollOut(t *testing.T) {
	r.send(t)
	owner, err := r.c.Owner(t.Context(), r.c.Bundles(t, r.transacting)[0])
	if err != nil {
		t.Fatal(err)
	}
	if owner == r.home.ID { // Extensible may rebalance it
		owner = r.other.ID
	}
	succeeds(t, slices.Concat([]string{"rollout", "restart", owner, "--execute", "--restart-with", restarts(t, r.c)},
		everywhere(r.c))...)
}

func (r *fragileRun) audit(t *testing.T) {
	for _, topic := range r.read {
		topic.send(t, topic.sent+1)
		post(t, r.c, strings.TrimPrefix(topic.path, "/admin/v2/")+"/trim", nil)
		if topic.readUpTo(t, topic.sent); len(topic.received) != topic.sent || !slices.IsSorted(topic.received) {
			t.Errorf("the reader of %s received %v, want 1 to %d", topic.name, topic.received, topic.sent)
		}
	}
	for harm, f := range r.fragile {
		if err := f.works(); err != nil {
			t.Errorf("%s: %v", harm, err)
		}
	}
	if a := r.transactions.stop(t); a.harmed() || len(a.Dropped) > 0 {
		t.Errorf("transactions: %+v", a)
	}
	harness.Eventually(t, 3*time.Minute, "every policy is restored", func(ctx context.Context) error {
		for _, topic := range r.read {
			var policy struct{ RetentionTimeInMinutes int }
			err := r.c.Get(ctx, topic.path+"/retention?applied=true", &policy)
			if err != nil || policy.RetentionTimeInMinutes != 0 {
				return fmt.Errorf("%s has %+v (%v)", topic.name, policy, err)
			}
		}
		return nil
	})
	r.leader.stop(t)
}
