//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/topicrank"
)

// Each case overloads one broker, and a paused leader, a dry run and `ballast plan` must name the same culprit. The
// cases take the brokers in turn, so that none waits for the last incident to close. Any subtest can be selected.
func TestCulprits(t *testing.T) {
	full(t)
	r := startCulpritRig(t)
	t.Run("topics", r.listTopics)
	r.observe(t)

	t.Run("runaway", func(t *testing.T) {
		topic := r.topicsOn(0)[0]
		r.scale(t, func(x traffic.Topic) bool { return x == topic }, 30)
		r.expect(t, 0, func(f *culprit.Finding) error {
			return names(f, topic.Name, false, r.producerOf(t, topic.Name))
		})
	})
	t.Run("namespace", func(t *testing.T) {
		namespace := r.namespaces[1][0]
		r.scale(t, func(x traffic.Topic) bool { return strings.HasPrefix(x.Bundle, namespace+"/") }, 8)
		r.expect(t, 1, func(f *culprit.Finding) error {
			if c := f.Culprit(); c == nil || c.Namespace != namespace || c.Topic != "" {
				return fmt.Errorf("%w: want namespace %s", errWrongCulprit, namespace)
			}
			return nil
		})
	})
	t.Run("subscription", func(t *testing.T) {
		r.consume(t, r.archive, "reprocess", replayRate)
		r.expect(t, 2, func(f *culprit.Finding) error { return names(f, r.archive, true, "reprocess") })
	})
	t.Run("uniform", func(t *testing.T) {
		r.awaitClosed(t, 0)
		r.scale(t, func(x traffic.Topic) bool { return slices.Contains(r.topicsOn(0), x) }, 3.6)
		r.expect(t, 0, func(f *culprit.Finding) error {
			if f.Pattern != culprit.PatternUniform || f.Culprit() != nil {
				return fmt.Errorf("%w: want nobody", errWrongCulprit)
			}
			return nil
		})
	})
	t.Run("unbatched", func(t *testing.T) {
		r.awaitClosed(t, 1)
		topic := "persistent://" + r.namespaces[1][1] + "/"
		for name, rate := range map[string]float64{"single": 2500, "batched": 5000} {
			r.consume(t, topic+name, "all", 0)
			r.produce(t, pulsar.ProducerOptions{Topic: topic + name, Name: name + "-writer",
				DisableBatching: name == "single", BatchingMaxPublishDelay: 100 * time.Millisecond}, rate)
		}
		r.c.Brokers()[1].Throttle(t, 1.05)
		r.expect(t, 1, func(f *culprit.Finding) error {
			err := names(f, topic+"single", false, "single-writer")
			if err == nil && !strings.Contains(f.Text, "without batching") {
				return fmt.Errorf("it does not mention batching")
			}
			return err
		})
	})
	t.Run("frozen", r.listBesideAFrozenBroker)
}

// names returns nil if a finding blames a topic, and a producer or a subscription with its address.
func names(f *culprit.Finding, topic string, reads bool, client string) error {
	c := f.Culprit()
	if c == nil || c.Topic != topic || c.Reads != reads {
		return fmt.Errorf("%w: want %s", errWrongCulprit, topic)
	}
	clients := c.Producers
	if reads {
		clients = c.Subscriptions
	}
	if len(clients) == 0 || clients[0].Name != client || clients[0].Address == "" {
		return fmt.Errorf("its clients are %+v; want %s with an address", clients, client)
	}
	return nil
}

// listTopics runs before any instance does.
func (r *culpritRig) listTopics(t *testing.T) {
	topic := r.topicsOn(2)[0]
	r.scale(t, func(x traffic.Topic) bool { return x == topic }, 2)
	var list topicrank.List
	harness.Eventually(t, time.Minute, "the busiest topic is listed first", func(context.Context) error {
		out, log, code := run(t, r.c, "topics", "--sort", "messages", "-o", "json")
		list = topicrank.List{} // or the fields that are omitted would keep their last values
		if err := json.Unmarshal([]byte(out), &list); err != nil || code != 0 {
			t.Fatalf("exit code %d, %v: %s%s", code, err, out, log)
		}
		if len(list.Topics) == 0 || list.Topics[0].Name != topic.Name || list.Topics[0].MessagesIn < 1.8*topic.Rate {
			time.Sleep(2 * time.Second)
			return fmt.Errorf("the list is %.600s", out)
		}
		return nil
	})
	first := list.Topics[0]
	ours := slices.DeleteFunc(list.Topics, func(x topicrank.Topic) bool { return strings.Contains(x.Name, "/__") })
	if len(ours) != len(r.layout)+1 || !slices.Equal(first.Brokers, []string{r.c.Brokers()[2].ID}) ||
		first.Producers != 1 || first.Consumers != 1 || first.Entries != first.Messages() || first.EntriesAtMost {
		t.Errorf("%d topics are listed, want %d; the first is %+v", len(ours), len(r.layout)+1, first)
	}
	out, _, _ := run(t, r.c, "topics", "--sort", "backlog", "--limit", "3")
	if t.Log(out); !strings.Contains(out, strings.TrimPrefix(r.archive, "persistent://")) {
		t.Errorf("the largest backlogs lack %s", r.archive)
	}
	out, log, code := run(t, r.c, "topics", topic.Name)
	if t.Log(out); code != 0 || !strings.Contains(out, r.producerOf(t, topic.Name)) {
		t.Errorf("exit code %d, or the producer is missing: %s", code, log)
	}
}

func (r *culpritRig) listBesideAFrozenBroker(t *testing.T) {
	frozen, begun := r.c.Brokers()[2], time.Now()
	frozen.Pause(t)
	out, log, code := run(t, r.c, "topics")
	harness.Figure(t, "beside a frozen broker, s", seconds(time.Since(begun)))
	if t.Log(out, log); code != 1 || !strings.Contains(out, frozen.ID) || !strings.Contains(out, r.namespaces[0][0]) {
		t.Errorf("exit code %d; want 1, with the frozen broker's name and the others' topics", code)
	}
}
