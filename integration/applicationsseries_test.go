//go:build integration

package integration

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// The phases of a scenario.
const (
	restPhase  = "rest"
	faultPhase = "fault"
	afterPhase = "after"
)

// applicationSeries is what an applicationRig has measured. It keeps a row for every second in truth.csv.
type applicationSeries struct {
	file *os.File

	scenario string
	phase    string
	affected int // the scenario's broker, or -1

	last     time.Time // of the last step
	printed  time.Time
	cpu      harness.HostCPU
	counters [][2]int64 // bytes received and sent by each broker

	sending  []float64       // the fraction of its link that each broker used in the last step
	waits    []time.Duration // the longest of each broker's clients in the last step
	metrics  exposition      // of Ballast in the last step
	moved    int             // how often a partition has changed its broker
	recovery traffic.Recovery
	observe  func() // called after each step of a scenario; nil = nothing
}

func (s *applicationSeries) begin(scenario string, affected int) {
	s.scenario, s.phase, s.affected, s.observe = scenario, restPhase, affected, nil
}

// startSeries creates truth.csv. Waits belong to the broker that the partition's producer is connected to.
func (r *applicationRig) startSeries(t *testing.T) {
	file, err := os.Create(filepath.Join(r.dir, "truth.csv"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	r.series = applicationSeries{file: file, last: time.Now(), cpu: harness.ReadHostCPU(t),
		sending: make([]float64, len(r.links)), waits: make([]time.Duration, len(r.links))}
	r.series.begin("start", -1)
	header := "unix_ms,scenario,phase,affected,idle_cpu_pct,topics_moved"
	for i, link := range r.links {
		header += fmt.Sprintf(",broker%[1]d,link%[1]d_bps,offered%[1]d_pct,tx%[1]d_pct,rx%[1]d_pct,wait%[1]d_ms", i+1)
		received, sent := link.Bytes(t)
		r.series.counters = append(r.series.counters, [2]int64{received, sent})
	}
	for _, a := range r.apps {
		for i := range r.links {
			header += fmt.Sprintf(",%s%d_wait_ms", a.name, i+1)
		}
	}
	r.series.write(t, header)
	for _, p := range r.partitions {
		p.broker = p.home
	}
}

func (s *applicationSeries) write(t *testing.T, row string) {
	if _, err := fmt.Fprintln(s.file, row); err != nil {
		t.Fatal(err)
	}
}

// step waits for the next second, measures it, and gives the oracle its turn.
func (r *applicationRig) step(t *testing.T) {
	s := &r.series
	time.Sleep(time.Until(s.last.Add(time.Second)))
	now, cpu := time.Now(), harness.ReadHostCPU(t)
	r.readClients(t, now)
	affected, offered, idle := "", r.offered(), cpu.IdleSince(s.cpu)
	if s.affected >= 0 {
		affected = r.c.Brokers()[s.affected].ID
	}
	row := fmt.Sprintf("%d,%s,%s,%s,%.0f,%d", now.UnixMilli(), s.scenario, s.phase, affected, 100*idle, s.moved)
	for i, link := range r.links {
		received, sent := link.Bytes(t)
		capacity := r.bits[i] / 8 * now.Sub(s.last).Seconds()
		receiving := float64(received-s.counters[i][0]) / capacity
		s.sending[i] = float64(sent-s.counters[i][1]) / capacity
		s.counters[i], s.waits[i] = [2]int64{received, sent}, longestWait(r.partitions, i)
		row += fmt.Sprintf(",%s,%.0f,%.0f,%.0f,%.0f,%d", r.c.Brokers()[i].ID, r.bits[i], 100*offered[i],
			100*s.sending[i], 100*receiving, s.waits[i].Milliseconds())
	}
	for _, a := range r.apps {
		for i := range r.links {
			row += fmt.Sprint(",", longestWait(r.of(a.name), i).Milliseconds())
		}
	}
	s.write(t, row)
	if now.Sub(s.printed) >= 5*time.Second {
		s.printed = now
		t.Logf("%s %s, %s: offered %s%%; sent %s%%; waits %v; late: %s; %d topics moved; %.0f%% idle",
			now.Format(time.TimeOnly), s.scenario, s.phase, percents(offered), percents(s.sending), s.waits,
			r.lateApplications(), s.moved, 100*idle)
	}
	if r.oracle != nil {
		r.oracle.play(t, r.c, s.last, r.bundles(), r.bits)
	}
	s.last, s.cpu = now, cpu
	if r.address != "" {
		s.metrics = scrapeBallast(t, r.address)
	}
	if s.observe != nil {
		s.observe()
	}
}

// readClients updates the partitions. Recovery is judged by the longest wait of each.
func (r *applicationRig) readClients(t *testing.T, now time.Time) {
	var waits traffic.Waits
	for i, report := range r.clients.report(t) {
		p := r.partitions[i]
		p.partitionReport = report
		waits.Delivery.Done = append(waits.Delivery.Done, p.wait())
		broker := slices.IndexFunc(r.c.Brokers(), func(b *harness.Broker) bool { return b.IP.String() == report.Broker })
		if broker >= 0 && broker != p.broker {
			p.broker = broker
			r.series.moved++
		}
	}
	r.series.recovery.Observe(now, waits)
}

func longestWait(partitions []*partition, broker int) (longest time.Duration) {
	for _, p := range partitions {
		if p.broker == broker {
			longest = max(longest, p.wait())
		}
	}
	return longest
}

func (r *applicationRig) lateApplications() string {
	late := map[string]bool{}
	for _, p := range r.partitions {
		if p.wait() >= traffic.Late {
			late[p.app.name] = true
		}
	}
	if len(late) == 0 {
		return "none"
	}
	return strings.Join(slices.Sorted(maps.Keys(late)), ", ")
}
