package connect_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/history"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// storedMessage is a line of a fixture: a message that the named commit's code published. Never regenerate one with
// later code.
type storedMessage struct {
	Topic    string          `json:"topic"`
	Key      string          `json:"key"`
	Payload  json.RawMessage `json:"payload,omitempty"`
	Deflated []byte          `json:"deflated,omitempty"` // instead of Payload
}

func storedBy(t *testing.T, commit string) (all []storedMessage) {
	t.Helper()
	file, err := os.ReadFile("testdata/stored/" + commit + ".jsonl")
	must(t, err)
	for line := range bytes.Lines(file) {
		var m storedMessage
		must(t, json.Unmarshal(line, &m))
		all = append(all, m)
	}
	return all
}

func (m *mockCluster) publish(t *testing.T, topic, key string, payload []byte) {
	t.Helper()
	pub, err := m.log.Publisher(t.Context(), topic, topics.PublishOptions{})
	must(t, err)
	_, err = pub.Publish(t.Context(), key, payload)
	must(t, errors.Join(err, pub.Close()))
}

func TestStoredRecordsDecodeWhole(t *testing.T) {
	decodeWhole(t, slices.Concat(storedBy(t, "d50bb4f"), storedBy(t, "bab1f17")))
	decodeWhole(t, storedBy(t, "26515f0"))
	decodeWhole(t, storedBy(t, "e9ddb15a"))
	decodeWhole(t, storedBy(t, "e93bf04b"))
	decodeWhole(t, storedBy(t, "fc058520"))
	decodeWhole(t, storedBy(t, "489eabfd"))
}

func decodeWhole(t *testing.T, messages []storedMessage) {
	var loads history.History
	for _, m := range messages {
		var decoded any
		switch m.Topic {
		case topics.BundleData:
			decoded = new(event.BundleData)
		case topics.BrokerAverages:
			decoded = new(event.TimeAverageBrokerData)
		case topics.LocalBrokerData:
			decoded = new(event.LocalBrokerData)
		case topics.TrafficSamples:
			decoded = new(loadstate.TrafficSample)
		case topics.CPUReadings:
			decoded = new(loadstate.CPUReadings)
		case topics.DelayProbes:
			decoded = new(brokerwatch.DelayReadings)
		case topics.History:
			must(t, loads.Unpack(m.Key, m.Deflated))
			continue
		default:
			continue
		}
		must(t, json.Unmarshal(m.Payload, decoded))
		again, err := json.Marshal(decoded)
		var want, got map[string]any
		must(t, errors.Join(err, json.Unmarshal(m.Payload, &want), json.Unmarshal(again, &got)))
		maps.DeleteFunc(got, func(key string, _ any) bool { return want[key] == nil }) // defaults of absent fields
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s, %s (-stored +read):\n%s", m.Topic, m.Key, diff)
		}
	}
	g := loads.Grid("throughput", 0, 1<<62)
	if len(g.Rows) != 3 || len(g.Cells) == 0 || g.Values[g.Cells[0]] < 7.5e6 || g.Values[g.Cells[0]] > 8.5e6 {
		t.Errorf("load history of %v has cells %v, want three brokers at 8 MB/s", g.Rows, g.Cells)
	}
}

// The fixtures' brokers and bundles are gone, so a leader that understands the records removes them.
func TestLeadsOnTopicsOfEarlierReleases(t *testing.T) {
	for _, commit := range []string{"d50bb4f", "bab1f17", "26515f0", "e9ddb15a", "e93bf04b", "fc058520", "489eabfd"} {
		synctest.Test(t, func(t *testing.T) {
			m, stored := newMock(3, 3, 3), storedBy(t, commit)
			for _, x := range stored {
				m.publish(t, x.Topic, x.Key, append(x.Deflated, x.Payload...))
			}
			p := m.govern(t, "leader")
			time.Sleep(4 * time.Minute)
			for _, x := range stored {
				if slices.Contains([]string{topics.Reported, topics.BundleData, topics.BrokerAverages}, x.Topic) &&
					len(m.latest(t, x.Topic, x.Key)) > 0 {
					t.Errorf("%s: %s still has %s", commit, x.Topic, x.Key)
				}
			}
			if strings.Contains(p.logged(), "level=WARN") {
				t.Errorf("%s: warnings:\n%s", commit, p.logged())
			}
			if own := m.latest(t, topics.Reported, m.brokers[0]); !bytes.Contains(own, []byte(`"version":1`)) {
				t.Errorf("a new record has no version: %s", own)
			}
		})
	}
}

func (m *mockCluster) latest(t *testing.T, topic, key string) (payload []byte) {
	t.Helper()
	sub, err := m.log.Subscribe(t.Context(), topic, topics.SubscribeOptions{From: topics.Earliest})
	must(t, err)
	defer sub.Close()
	must(t, topics.Drain(t.Context(), sub, func(m topics.Message) error {
		if m.Key == key {
			payload = m.Payload
		}
		return nil
	}))
	return payload
}

func TestNewerFormatPreventsLeading(t *testing.T) {
	newer := []byte(`{"version":2}`)
	for topic, payload := range map[string][]byte{topics.Reported: newer, topics.Reporter: newer, topics.Speaker: newer,
		topics.TemporaryPolicies: newer, topics.History: history.Kept{Payload: newer}.Packed().Payload} {
		synctest.Test(t, func(t *testing.T) {
			m := fanOut()
			m.publish(t, topic, "acquired", payload)
			p := m.govern(t, "leader")
			time.Sleep(time.Minute)
			want := (&cluster.NewerFormatError{Topic: topic, Version: 2, Supported: 1}).Error()
			if said := fmt.Sprint(p.stop(), p.logged()); !strings.Contains(said, want) || p.take()["unload"] > 0 {
				t.Errorf("want no move and %q, got: %s", want, said)
			}
		})
	}
}
