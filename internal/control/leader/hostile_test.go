package leader_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
)

// everyTopic is every topic that a leader reads.
var everyTopic = []string{topics.BrokerLoadData, topics.TopBundles, topics.ServiceUnitState, topics.Decisions,
	topics.Takeover, topics.Leader,
	topics.Reporter, topics.Commands, topics.LocalBrokerData, topics.BundleData, topics.BrokerAverages}

// hostile publishes what makes no sense, or made sense once, on every topic but the lock's, which is exclusive.
type hostile struct {
	t   *testing.T
	log topics.Log
	rnd *rand.Rand
	old map[string][]topics.Message // what brokers and Ballast had published
	n   int
}

func newHostile(t *testing.T, e *simulate.Embedded, seed uint64) *hostile {
	t.Helper()
	h := &hostile{t: t, log: e.Log(), rnd: rand.New(rand.NewPCG(seed, 2)), old: map[string][]topics.Message{}}
	return h
}

// record keeps what a topic brings, to be sent again.
func (h *hostile) record(ctx context.Context, topic string) topics.Subscription {
	sub, err := h.log.Subscribe(ctx, topic, topics.SubscribeOptions{From: topics.Earliest})
	if err != nil {
		h.t.Fatal(err)
	}
	return sub
}

func (h *hostile) drain(sub topics.Subscription, topic string) {
	for {
		m, ok, err := sub.(*topics.MemorySubscription).TryReceive()
		if err != nil {
			h.t.Fatal(err)
		}
		if !ok {
			return
		}
		h.old[topic] = append(h.old[topic], m)
	}
}

// lastBundle is not moved in the test: an ownership record that cannot be read keeps Ballast from touching its bundle.
const lastBundle = ns + "/0xc0000000_0xffffffff"

// nonsense is a payload that no broker and no Ballast writes.
func (h *hostile) nonsense() []byte {
	return []byte([]string{"not JSON", "[1,2]", `{"cpu":`, "\x00\xff\xfe", `{"state":7,"kind":[],"cpu":"much"}`, "null",
		`"text"`, "{}",
		`{"kind":"no such kind"}`, strings.Repeat("[", 5000), `{"updatedAt":1e300}`}[h.rnd.IntN(11)])
}

// send publishes one message of each sort on a topic.
func (h *hostile) send(topic string) {
	pub, err := h.log.Publisher(h.t.Context(), topic, topics.PublishOptions{})
	if err != nil {
		return // the holder of a lock has it for itself
	}
	defer pub.Close()
	put := func(key string, payload []byte) {
		if _, err := pub.Publish(h.t.Context(), key, payload); err != nil {
			h.t.Fatal(err)
		}
		h.n++
	}
	keys := []string{a, b, c, "nobody:8080", "", "no key of anything", strings.Repeat("x", 10_000), lastBundle}
	put(keys[h.rnd.IntN(len(keys))], h.nonsense())
	put(fmt.Sprintf("10.0.%d.%d:8080", h.rnd.IntN(256), h.rnd.IntN(256)), h.nonsense())
	if list := h.old[topic]; len(list) > 0 && topic != topics.Commands {
		m := list[h.rnd.IntN(len(list))]
		put(m.Key, m.Payload) // again, in another order
	}
}

// TestHostileTopics: garbage, huge, repeated, reordered and future-dated events on every topic that Ballast reads
// change no plan. What is honest goes on, and the plans are those of the same cluster without them.
func TestHostileTopics(t *testing.T) {
	run := func(with bool) (moves []string, owners map[string]string, sent int) {
		e := simtest.Small(t, map[string]string{"loadBalancerSheddingEnabled": "false"})
		bundle := func(w *world, i int) string { return w.bundles(t)[i] }
		w := process(t, e, "one", engine.Govern, script{}, false)
		plans := [][]plan.Decision{{}, {}, {transfer(bundle(w, 0), a, b)}, {}, {transfer(bundle(w, 1), a, c)}, {}}
		w = process(t, e, "one", engine.Govern, script{plans}, false)
		h := newHostile(t, e, 1)
		var subs []topics.Subscription
		for _, topic := range everyTopic {
			sub := h.record(t.Context(), topic)
			t.Cleanup(func() { sub.Close() })
			subs = append(subs, sub)
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		cycles := 0
		w.service.Ended = func(cy *engine.Cycle) {
			if len(cy.Frozen) > 0 {
				t.Errorf("cycle %d with hostile events %v is frozen: %v", cy.N, with, cy.Frozen)
			}
			for _, o := range cy.Outcomes {
				moves = append(moves, fmt.Sprintf("%s>%s %s", o.Decision.Bundle, o.Decision.Destination, o.Result))
			}
			if cycles++; cycles == 8 {
				stop()
			}
			if !with {
				return
			}
			for i, topic := range everyTopic {
				h.drain(subs[i], topic)
				for range 20 {
					h.send(topic)
				}
			}
		}
		_ = w.service.Run(ctx)
		owners = map[string]string{}
		for _, id := range []string{a, b, c} {
			owned, err := e.Owned(t.Context(), id)
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range owned {
				owners[name] = id
			}
		}
		return moves, owners, h.n
	}
	want, owners, _ := run(false)
	if len(want) != 2 {
		t.Fatalf("without hostile events %v", want)
	}
	got, after, sent := run(true)
	if sent < 1000 {
		t.Fatalf("only %d hostile events were sent", sent)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("moves (-without +with hostile events):\n%s", diff)
	}
	if diff := cmp.Diff(owners, after); diff != "" {
		t.Errorf("owners (-without +with hostile events):\n%s", diff)
	}
}
