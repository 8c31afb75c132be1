//go:build integration

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/traffic"
)

// startTimeLog creates truth.csv, which gets a row for every step. Rates are offered, not served, and latencies are
// those of the topics whose producers are connected to the broker.
func (r *linkRig) startTimeLog(t *testing.T, dir string) {
	file, err := os.Create(filepath.Join(dir, "truth.csv"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	header := "unix_ms,phase,topics_moved,recv_per_s,publish_p99_ms,delivery_p99_ms,go_p99_ms,java_p99_ms"
	for i, link := range r.links {
		header += fmt.Sprintf(",topics%[1]d,rate%[1]d,offered%[1]d_pct,link%[1]d_kBps,rx%[1]d_kBps,tx%[1]d_kBps"+
			",publish%[1]d_p99_ms,delivery%[1]d_p99_ms", i+1)
		received, sent := link.Bytes(t)
		r.counters = append(r.counters, [2]int64{received, sent})
	}
	r.timeLog, r.last, r.sending = file, time.Now(), make([]float64, len(r.links))
	r.writeRow(t, header)
}

func (r *linkRig) writeRow(t *testing.T, row string) {
	if _, err := fmt.Fprintln(r.timeLog, row); err != nil {
		t.Fatal(err)
	}
}

// step waits for the next second, measures it, and gives the oracle its turn. Every fifth step is printed.
func (r *linkRig) step(t *testing.T) {
	time.Sleep(time.Until(r.last.Add(time.Second)))
	now := time.Now()
	elapsed := now.Sub(r.last).Seconds()
	var all traffic.Waits
	byBroker, topics := make([]traffic.Waits, len(r.links)), make([]int, len(r.links))
	byRelayed := map[bool]*traffic.Waits{false: {}, true: {}}
	r.waiting = nil
	for i, waits := range r.base.load.TakeWaits() {
		topic := r.base.layout[i]
		broker := r.base.owner(topic)
		all.Add(waits)
		byBroker[broker].Add(waits)
		byRelayed[topic.Relayed].Add(waits)
		topics[broker]++
		if waits.P99() >= traffic.Late {
			r.waiting = append(r.waiting, topic.Name)
		}
	}
	r.recovery.Observe(now, all)
	r.waits.Extend(all)

	moved, offered := r.base.owners.Moves(), r.offered()
	if moved != r.moved {
		r.moved, r.movedAt = moved, now
	}
	publish, delivery := all.Publish.P99().Milliseconds(), all.Delivery.P99().Milliseconds()
	row := fmt.Sprintf("%d,%s,%d,%.0f,%d,%d,%d,%d", now.UnixMilli(), r.phase, moved,
		float64(len(all.Delivery.Done))/elapsed, publish, delivery,
		byRelayed[false].P99().Milliseconds(), byRelayed[true].P99().Milliseconds())
	for i, link := range r.links {
		received, sent := link.Bytes(t)
		rx, tx := float64(received-r.counters[i][0])/elapsed, float64(sent-r.counters[i][1])/elapsed
		r.counters[i], r.sending[i] = [2]int64{received, sent}, 8*tx/r.bits[i]
		row += fmt.Sprintf(",%d,%.0f,%.0f,%.0f,%.0f,%.0f,%d,%d", topics[i], offered[i]*r.bits[i]/linkCost,
			100*offered[i], r.bits[i]/8000, rx/1000, tx/1000,
			byBroker[i].Publish.P99().Milliseconds(), byBroker[i].Delivery.P99().Milliseconds())
	}
	r.writeRow(t, row)
	r.steps++
	if r.steps%5 == 0 {
		t.Logf("%s %s: offered %s%%; sent %s%%; p99 %dms, delivery %dms; topics %v, %d moved", now.Format(time.TimeOnly),
			r.phase, percents(offered), percents(r.sending), publish, delivery, topics, moved)
	}
	if r.balancer == "oracle" {
		r.oracle.play(t, r.base.c, r.last, r.bundles(), r.bits)
	}
	r.last = now
}
