//go:build integration

package pulsar

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"
	"go.uber.org/goleak"

	"github.com/ballast-lb/ballast/topics"
)

// TestOwnershipTopic follows the cluster's own ownership topic through splits, which end with tombstones of the
// brokers, and through tombstones of our own, while the topic is unloaded. Every
// entry of the topic must have been delivered.
func TestOwnershipTopic(t *testing.T) {
	c := realCluster(t)
	if status, _ := c.call(t, http.MethodGet, adminPath(topics.ServiceUnitState)+"/stats",
		""); status == http.StatusNotFound {
		t.Skip("the cluster has no ownership topic: it does not run the Extensible load manager")
	}
	l := c.open(t)
	s := subscribe(t, l, topics.ServiceUnitState, topics.SubscribeOptions{From: topics.Earliest})
	got := drain(t, s)

	namespace := fmt.Sprintf("public/split-%d", time.Now().UnixNano())
	c.must(t, http.MethodPut, "namespaces/"+namespace, `{"bundles":{"numBundles":2}}`)
	p := raw(t, c, client.ProducerOptions{Topic: "persistent://" + namespace + "/topic", DisableBatching: true})
	send(t, p, sent{"a", "1"})
	var bundles struct{ Boundaries []string }
	if err := json.Unmarshal([]byte(c.must(t, http.MethodGet, "namespaces/"+namespace+"/bundles", "")),
		&bundles); err != nil {
		t.Fatal(err)
	}
	own := raw(t, c, client.ProducerOptions{Topic: topics.ServiceUnitState, DisableBatching: true})
	var parents []string
	for i := range len(bundles.Boundaries) - 1 {
		bundle := bundles.Boundaries[i] + "_" + bundles.Boundaries[i+1]
		parents = append(parents, namespace+"/"+bundle)
		c.must(t, http.MethodPut, "namespaces/"+namespace+"/"+bundle+"/split?unload=false", "")
		send(t, own, sent{namespace + "/ours-" + fmt.Sprint(i), ""}, sent{namespace + "/ours-again", ""})
		c.unload(t, topics.ServiceUnitState)
	}
	send(t, own, sent{namespace + "/ours-last", ""})

	deleted, buried := map[string]bool{}, map[string]bool{}
	follow := func(ctx context.Context, done func() bool) error {
		for !done() {
			m, err := s.Receive(ctx)
			if err != nil {
				return err
			}
			got = append(got, m)
			if !strings.HasPrefix(m.Key, namespace) {
				continue
			}
			if m.Tombstone() {
				buried[m.Key] = true
			} else if strings.Contains(string(m.Payload), `"Deleted"`) {
				deleted[m.Key] = true
			}
		}
		return nil
	}
	ours := func() bool { return buried[namespace+"/ours-last"] }
	if err := follow(t.Context(), ours); err != nil {
		t.Fatal(err)
	}
	if !s.Status().CaughtUp {
		t.Errorf("not caught up with a tombstone as the last message: %+v", s.Status())
	}
	for _, key := range []string{"/ours-0", "/ours-1", "/ours-again"} {
		if !buried[namespace+key] {
			t.Errorf("the tombstone of %s is missing", key)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	err := follow(ctx, func() bool {
		for _, b := range parents {
			if !deleted[b] || !buried[b] {
				return false
			}
		}
		return true
	})
	if err != nil {
		t.Errorf("the split bundles %v: deleted %v, buried %v: %v", parents, deleted, buried, err)
	}
	c.compare(t, got)
	t.Logf("%d messages, status %+v", len(got), s.Status())
	if st := s.Status(); st.Uncertain != 0 {
		t.Errorf("status %+v", st)
	}
}

// compare checks messages of the ownership topic against every entry that the admin interface has, one by one.
func (c cluster) compare(t *testing.T, got []topics.Message) {
	t.Helper()
	byID := map[topics.MessageID]topics.Message{}
	last := before.id()
	for _, m := range got {
		if _, twice := byID[m.ID]; twice || m.ID.Less(last) {
			t.Errorf("message %v after %v", m.ID, last)
		}
		byID[m.ID], last = m, m.ID
	}
	// Without a durable subscription, the broker can delete a ledger while its entries are being compared.
	hold := adminPath(topics.ServiceUnitState) + "/subscription/comparison"
	c.must(t, http.MethodPut, hold, `{"ledgerId":-1,"entryId":-1}`)
	defer c.must(t, http.MethodDelete, hold, "")
	compared := 0
	for id, entries := range c.ledgers(t, topics.ServiceUnitState) {
		for e := range entries {
			at := topics.MessageID{Ledger: id, Entry: e, Batch: -1}
			if last.Less(at) {
				continue // newer than what was received
			}
			key, null := c.entry(t, topics.ServiceUnitState, at)
			m, ok := byID[at]
			if !ok { // brokers can publish the parts of a split in one batch, which has the key of its first message
				m, ok = byID[topics.MessageID{Ledger: id, Entry: e}]
			}
			if !ok || m.Key != key || m.Tombstone() != null {
				t.Errorf("entry %v has the key %s, tombstone %v; delivered %+v", at, key, null, m)
			}
			compared++
		}
	}
	if compared == 0 {
		t.Error("the admin interface has no entries to compare with")
	}
	t.Logf("compared %d messages with the entries of the topic", compared)
}

// TestLoadTopics counts what the broker dispatched to a subscription of the load topics against what arrived.
func TestLoadTopics(t *testing.T) {
	c := realCluster(t)
	l := c.open(t)
	for _, topic := range []string{topics.BrokerLoadData, topics.TopBundles} {
		t.Run(topic, func(t *testing.T) {
			s, err := l.Subscribe(t.Context(), topic, topics.SubscribeOptions{Existing: true})
			if errors.Is(err, topics.ErrNoTopic) {
				t.Skip("the cluster does not run the Extensible load manager")
			}
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			// Traffic of our own on top of the brokers': values of a broker that does not exist, and tombstones.
			p := raw(t, c, client.ProducerOptions{Topic: topic, DisableBatching: true})
			// or it haunts the balancer
			t.Cleanup(func() { _, _ = p.Send(context.Background(), &client.ProducerMessage{Key: "nobody:1"}) })
			const values, stones = 500, 20
			for i := range values {
				send(t, p, sent{"nobody:1", fmt.Sprintf(`{"n":%d}`, i)})
				if i%(values/stones) == 0 {
					send(t, p, sent{"nobody:1", ""})
				}
			}
			name := s.(*owned).Subscription.(*volatile).src.(named).subscription()
			last, removed, equal := -1, 0, 0
			for equal < 5 { // the statistics lag behind, so they have to agree for a while
				more, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				m, err := s.Receive(more)
				cancel()
				switch {
				case err == nil && m.Key == "nobody:1" && m.Tombstone():
					removed++
				case err == nil && m.Key == "nobody:1":
					last = c.checkNext(t, m, last)
				case err != nil && (!errors.Is(err, context.DeadlineExceeded) || t.Context().Err() != nil):
					t.Fatalf("receive: %v", err)
				}
				if sent := c.dispatched(t, topic, name); err != nil && sent == s.Status().Messages && sent >= values*9/10 {
					equal++
				} else {
					equal = 0
				}
			}
			// A broker may drop messages of a non-persistent topic before it dispatches them: those nobody can have.
			if last < values*9/10 || removed < stones/2 {
				t.Errorf("the last value is %d of %d, %d of %d tombstones came; status %+v", last, values, removed,
					stones, s.Status())
			}
		})
	}
}

// checkNext checks that a value is the one after the last, or a later one, and returns it.
func (c cluster) checkNext(t *testing.T, m topics.Message, last int) int {
	t.Helper()
	var v struct{ N int }
	if err := json.Unmarshal(m.Payload, &v); err != nil {
		t.Fatalf("received %s: %v", m.Payload, err)
	}
	if v.N <= last || m.ID != (topics.MessageID{}) {
		t.Errorf("received %s with the id %v after %d", m.Payload, m.ID, last)
	}
	return v.N
}

// dispatched is how many messages the broker says that it sent to a subscription.
func (c cluster) dispatched(t *testing.T, topic, subscription string) int64 {
	t.Helper()
	var stats struct {
		Subscriptions map[string]struct{ MsgOutCounter float64 }
	}
	if err := json.Unmarshal([]byte(c.must(t, http.MethodGet, adminPath(topic)+"/stats", "")), &stats); err != nil {
		t.Fatal(err)
	}
	return int64(stats.Subscriptions[subscription].MsgOutCounter)
}

// TestSystemSchemas: publishing with the brokers' own definitions adds no version, and with another one is refused.
func TestSystemSchemas(t *testing.T) {
	c := realCluster(t)
	l := c.open(t)
	for _, topic := range []string{topics.BrokerLoadData, topics.TopBundles, topics.ServiceUnitState} {
		n, err := topics.ParseName(topic)
		if err != nil {
			t.Fatal(err)
		}
		before, err := l.admin.schema(t.Context(), n)
		if err != nil || before == nil {
			t.Skipf("no schema on %s (%v): the cluster does not run the Extensible load manager", topic, err)
		}
		p, err := l.Publisher(t.Context(), topic,
			topics.PublishOptions{Schema: topics.Schema{Definition: before.Data, Properties: before.Properties}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Publish(t.Context(), "nobody:1", nil); err != nil {
			t.Errorf("publish: %v", err)
		}
		wrong := strings.Replace(before.Data, `"name":"msgRateIn","type":"double"`, `"name":"msgRateIn","type":"long"`, 1)
		wrong = strings.Replace(wrong, `"name":"force","type":"boolean"`, `"name":"force","type":"int"`, 1)
		_, err = l.Publisher(t.Context(), topic, topics.PublishOptions{Schema: topics.Schema{Definition: wrong}})
		if !errors.Is(err, topics.ErrSchemaMismatch) || !strings.Contains(err.Error(), wrong) ||
			!strings.Contains(err.Error(), before.Data) {
			t.Errorf("publisher with another schema: %v", err)
		}
		after, err := l.admin.schema(t.Context(), n)
		if err != nil || after.Version != before.Version {
			t.Errorf("the schema of %s has version %+v after version %d (%v)", topic, after, before.Version, err)
		}
	}
}

// TestUnreachable: what cannot be reached is one clear error.
func TestUnreachable(t *testing.T) {
	c := realCluster(t)
	for name, change := range map[string]func(*Options){
		"service": func(o *Options) { o.ServiceURL = "pulsar://127.0.0.1:1" },
		"admin":   func(o *Options) { o.AdminURL = "http://127.0.0.1:1" },
	} {
		t.Run(name, func(t *testing.T) {
			o := c.options(t)
			o.OperationTimeout = time.Second
			change(&o)
			l, err := Open(o)
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			topic := testTopic("persistent")
			if _, err := l.Subscribe(t.Context(), topic, topics.SubscribeOptions{Existing: name == "admin"}); err == nil ||
				!strings.Contains(err.Error(), "127.0.0.1:1") {
				t.Errorf("subscribe: %v, want the address", err)
			} else {
				t.Log(err)
			}
			schema := topics.Schema{Definition: `"string"`}
			if _, err := l.Publisher(t.Context(), topic, topics.PublishOptions{Schema: schema}); err == nil ||
				!strings.Contains(err.Error(), "127.0.0.1:1") {
				t.Errorf("publisher: %v, want the address", err)
			} else {
				t.Log(err)
			}
		})
	}
}

// TestNoGoroutineLeft: nothing runs on when a log is closed.
func TestNoGoroutineLeft(t *testing.T) {
	c := realCluster(t)
	before := goleak.IgnoreCurrent()
	http.DefaultClient.CloseIdleConnections()
	o := c.options(t)
	o.SendTimeout = 200 * time.Millisecond // the library ends one of its goroutines only then
	l, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	for _, domain := range []string{"persistent", "non-persistent"} {
		topic := testTopic(domain)
		s := subscribe(t, l, topic, topics.SubscribeOptions{})
		p, err := l.Publisher(t.Context(), topic, topics.PublishOptions{Exclusive: domain == "persistent"})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Publish(t.Context(), "a", []byte("1")); err != nil {
			t.Fatal(err)
		}
		receive(t, s, 1)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	goleak.VerifyNone(t, before)
}
