package source_test

import (
	"encoding/json"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// TestReplayedLoad: what another producer sends again, or dates ahead, is refused and
// counted; a broker that restarted counts.
func TestReplayedLoad(t *testing.T) {
	w := followed(t, nil)
	e := w.Embedded
	report := func(at time.Time, usage float64) []byte {
		d := event.NewBrokerLoadData()
		d.CPU, d.ReportedAt, d.UpdatedAt = event.ResourceUsage{Usage: usage, Limit: 100}, at.UnixMilli(), at.UnixMilli()
		payload, err := json.Marshal(d)
		if err != nil {
			t.Fatal(err)
		}
		return payload
	}
	usage := func() float64 {
		l := look(t, w)
		return l.Snapshot.Load[l.Snapshot.LoadIndex(b)].Data.CPU.Usage
	}
	send := func(payload []byte) {
		pub, err := e.Log().Publisher(t.Context(), topics.BrokerLoadData, topics.PublishOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer pub.Close()
		if _, err := pub.Publish(t.Context(), b, payload); err != nil {
			t.Fatal(err)
		}
	}
	honest := usage()
	for name, at := range map[string]time.Time{"from yesterday": e.Now().Add(-24 * time.Hour),
		"from ten minutes ago": e.Now().Add(-10 * time.Minute),
		"dated ahead":          e.Now().Add(time.Hour), "at the end of time": time.UnixMilli(1 << 62),
		"at the beginning": time.UnixMilli(0)} {
		if send(report(at, 77)); usage() != honest {
			t.Errorf("a report %s counts", name)
		}
	}
	if n := skipped(t, w)[topics.BrokerLoadData]; n != 5 {
		t.Errorf("%v reports are counted as skipped, want 5", n)
	}
	if send(report(e.Now(), 55)); usage() != 55 {
		t.Error("a report of the broker's next life does not count")
	}
}

// skipped is how many events of each topic the metrics say could not be used.
func skipped(t *testing.T, w *world) map[string]float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(source.NewCollector(w.views, "test"))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		if f.GetName() != "ballast_events_skipped_total" {
			continue
		}
		for _, m := range f.GetMetric() {
			for _, label := range m.GetLabel() {
				if label.GetName() == "topic" {
					got[label.GetValue()] = m.GetCounter().GetValue()
				}
			}
		}
	}
	return got
}

// TestManyKeysTakeBoundedMemory: keys that nobody registered do not fill the memory, and the brokers go on.
func TestManyKeysTakeBoundedMemory(t *testing.T) {
	w := followed(t, nil)
	e := w.Embedded
	d := event.NewBrokerLoadData()
	d.ReportedAt = e.Now().UnixMilli()
	payload, err := json.Marshal(d)
	if err != nil {
		t.Fatal(err)
	}
	pub, err := e.Log().Publisher(t.Context(), topics.BrokerLoadData, topics.PublishOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer pub.Close()
	heap := func() int64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	flood := func(from, to int) {
		for i := from; i < to; i++ {
			key := fmt.Sprintf("10.%d.%d.%d:8080", i>>16, i>>8&255, i&255)
			for _, p := range [][]byte{payload, nil} { // and taken back, which is remembered too
				if _, err := pub.Publish(t.Context(), key, p); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := pub.Publish(t.Context(), key, payload); err != nil {
				t.Fatal(err)
			}
			if i%1000 == 0 {
				look(t, w)
			}
		}
		look(t, w)
	}
	flood(0, 12_000)
	before := heap()
	flood(12_000, 26_000)
	if grown := heap() - before; grown > 8<<20 {
		t.Errorf("14,000 more keys took %d KiB", grown>>10)
	}
	if err := e.Sleep(t.Context(), 2*time.Minute); err != nil { // the brokers report again
		t.Fatal(err)
	}
	if l := look(t, w); len(l.Missing) > 0 || len(l.Frozen) > 0 {
		t.Errorf("missing %v, frozen %v", l.Missing, l.Frozen)
	}
}
