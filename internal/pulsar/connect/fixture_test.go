package connect_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/history"
	"github.com/ballast-lb/ballast/topics"
)

var fixture = flag.String("fixture", "", "write what this code stores to `FILE`, in the format of testdata/stored")

// surgeAfter makes the brokers' CPU time advance, and the counters of the first broker's topic surge after a time.
func (m *mockCluster) surgeAfter(calm time.Duration) {
	begun := time.Now()
	m.around = func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		sent := 2e7 * time.Since(begun).Seconds()
		if r.URL.Host == m.brokers[0] {
			sent += 1.2e9 * max(0, time.Since(begun)-calm).Seconds()
		}
		var answer any
		switch path.Base(r.URL.Path) {
		case "mbeans":
			answer = []object{{"metrics": object{"ProcessCpuTime": 1e9 + 1.5*float64(time.Since(begun))}}}
		case "stats":
			answer = object{"publishers": []object{{}}, "bytesInCounter": int64(sent), "bytesOutCounter": int64(sent),
				"msgInCounter": int64(sent / 1000), "msgOutCounter": int64(sent / 1000)}
		default:
			return next.RoundTrip(r)
		}
		w := httptest.NewRecorder()
		err := json.NewEncoder(w).Encode(answer)
		return w.Result(), err
	}
}

// A leader with the default strategy sees a surge. The latest message of each key makes a fixture for testdata/stored.
// `make compat` also gives these messages to the last release.
func TestOwnRecordsDecodeWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(3, 3, 3)
		for i, ns := range m.namespaces { // so that they are gone when another mock reads the fixture
			m.brokers[i] = "old-" + m.brokers[i]
			ns.name += "-old"
			m.byName[ns.name] = ns
		}
		m.surgeAfter(150 * time.Second)
		kept := []string{topics.LocalBrokerData, topics.BrokerAverages, topics.BundleData, topics.Reported,
			topics.Reporter, topics.TrafficSamples, topics.CPUReadings, topics.DelayProbes, topics.Decisions}
		subscriptions := map[string]topics.Subscription{}
		for _, topic := range kept {
			sub, err := m.log.Subscribe(t.Context(), topic, topics.SubscribeOptions{})
			must(t, err)
			defer sub.Close()
			subscriptions[topic] = sub
		}
		m.govern(t, "ballast-0")
		time.Sleep(3 * time.Minute)

		messages := loadHistory(m.brokers)
		for _, topic := range kept {
			messages = append(messages, latestByKey(t, topic, subscriptions[topic].(*topics.MemorySubscription))...)
		}
		decodeWhole(t, messages)
		if *fixture == "" {
			return
		}
		var file bytes.Buffer
		for _, message := range messages {
			must(t, json.NewEncoder(&file).Encode(message))
		}
		must(t, os.WriteFile(*fixture, file.Bytes(), 0o644))
	})
}

// loadHistory returns what a dashboard stores after two minutes of brokers at 8 MB/s.
func loadHistory(brokers []string) (messages []storedMessage) {
	var loads []history.Load
	for _, broker := range brokers {
		loads = append(loads, history.Load{Broker: broker, Usage: 0.4, Throughput: 8e6, Messages: 8000})
	}
	var h history.History
	for minute := range int64(3) {
		for _, kept := range h.Add(60_000*minute, loads) {
			messages = append(messages, storedMessage{Topic: topics.History, Key: kept.Key, Deflated: kept.Packed().Payload})
		}
	}
	return messages
}

// latestByKey returns what a compaction would keep of the messages that have arrived.
func latestByKey(t *testing.T, topic string, sub *topics.MemorySubscription) (latest []storedMessage) {
	t.Helper()
	for {
		m, ok, err := sub.TryReceive()
		must(t, err)
		if !ok {
			break
		}
		latest = slices.DeleteFunc(latest, func(x storedMessage) bool { return x.Key == m.Key })
		if len(m.Payload) > 0 {
			latest = append(latest, storedMessage{Topic: topic, Key: m.Key, Payload: m.Payload})
		}
	}
	if len(latest) == 0 {
		t.Errorf("nothing was published on %s", topic)
	}
	return latest
}
