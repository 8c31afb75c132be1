//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/ui/incidentreport"
)

// A surge, a failover, a killed broker and a canary that is taken back leave exactly three incidents, whose times are
// compared with what the clients saw. BALLAST_SURGE_DIR keeps the recordings, the logs and the exported incidents.
func TestIncidentsMatchWhatClientsSaw(t *testing.T) {
	full(t)
	t.Setenv("BALLAST_NO_JAVA", "1") // the firewall closes a broker to this process only
	for _, manager := range []harness.Manager{harness.Extensible, harness.Modular} {
		t.Run(manager.String(), func(t *testing.T) { playIncidents(t, manager) })
	}
}

func playIncidents(t *testing.T, manager harness.Manager) {
	r := startLinkRig(t, linkCase{manager, "true", "Ballast"})
	c, standby, dir := r.base.c, controlplane.FreeAddress(t), filepath.Join(r.dir, "standby")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	r.instances = append(r.instances, governRecorded(t, c, dir, standby, loggingReadings...))
	r.base.calmRate *= starvedLevel / calmLevel
	victim := r.cast(t, role{follower: true})
	surging := (slices.Index(c.Brokers(), victim) + 1) % len(r.links)
	clients := watchClients(t, r.base.load, r.dir)

	surge := clients.during(t, "the surge", func() { r.offer(surging, 1.4) })
	r.offer(-1, 0)
	lead := leads(decisions(t, c, time.Time{}))
	r.killLeader(t, lead)
	newLeader(t, c, lead.Epoch, 2*time.Minute)
	crash := clients.during(t, "the crash", func() { victim.Kill(t) })

	open := firewall(t, closedToClients(victim.IP))
	victim.Start(t)
	canary := clients.during(t, "the canary", func() { sendCanary(t, r, victim) })
	got := exportIncidents(t, standby, r.dir)
	open()
	clients.stop()

	harness.Require(t, "incidents", len(got), "exactly 3", len(got) == 3)
	for _, want := range []struct {
		kind   incident.Kind
		broker string
		saw    waitingTime
	}{
		{incident.Delay, c.Brokers()[surging].ID, surge},
		{incident.Lost, victim.ID, crash},
		{incident.TakenBack, victim.ID, canary},
	} {
		i := slices.IndexFunc(got, func(x incident.Incident) bool { return x.Kind == want.kind && x.Broker == want.broker })
		if i < 0 || got[i].End == 0 {
			t.Errorf("%s has no incident of kind %s that has ended", want.broker, want.kind)
			continue
		}
		x := got[i]
		want.saw.compare(t, x, 15*time.Second)
		if x.Kind == incident.Delay && (x.Cause != "link" || x.Outcome != incident.Relieved || x.Failovers == 0) {
			t.Errorf("the surge has the cause %s, and is %s after %d failovers; want a relieved link, handed over", x.Cause,
				x.Outcome, x.Failovers)
		}
	}
	r.finish(t)
}

// sendCanary orders a move to a broker without clients, which Ballast may not refill for minutes by itself.
func sendCanary(t *testing.T, r *linkRig, to *harness.Broker) {
	move := launchAs(t, firstGroup, append([]string{"move", r.base.layout[0].Bundle, "--to", to.ID, "--execute",
		"--reason", "refill"}, everywhere(r.base.c)...)...)
	code := move.wait(t)
	stdout, stderr := move.text()
	if t.Log(stdout, tail(stderr)); code == 0 {
		t.Error("the move to an unreachable broker succeeded")
	}
}

// exportIncidents returns the incidents that an instance lists, and keeps each as JSON and as HTML.
func exportIncidents(t *testing.T, address, dir string) []incident.Incident {
	keep := func(path, file string, into any) {
		answer, err := http.Get("http://" + address + "/api/v1/incidents" + path)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		if err == nil && into != nil {
			err = json.Unmarshal(body, into)
		}
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, file), body, 0o644))
		if err != nil || answer.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, %v", file, answer.Status, err)
		}
	}
	var list struct{ Incidents []incident.Incident }
	keep("", "incidents.json", &list)
	for _, x := range list.Incidents {
		keep("/"+x.ID+"/report", x.ID+".html", nil)
		keep("/"+x.ID, x.ID+".json", &x)
		t.Log(strings.Join(incidentreport.Story(&x), "\n"))
	}
	return list.Incidents
}

// waitingTime is a period in which clients were late, with no break of five seconds.
type waitingTime struct{ from, until time.Time }

func (w waitingTime) length() time.Duration { return w.until.Sub(w.from) }

// compare reports how far an incident's start and end are from those of the period.
func (w waitingTime) compare(t *testing.T, x incident.Incident, tolerance time.Duration) {
	report := func(what string, at int64, saw time.Time) {
		off := time.UnixMilli(at).Sub(saw)
		harness.Target(t, fmt.Sprintf("%s: %s after the clients', s", x.Kind, what), seconds(off),
			fmt.Sprint("within ", tolerance.Seconds()), off.Abs() <= tolerance)
	}
	report("start", x.Start, w.from)
	report("end", x.End, w.until)
}

// clientWatch follows the clients in place of linkRig.step, which needs every broker's link.
type clientWatch struct {
	stop func()

	mu      sync.Mutex
	periods []waitingTime
}

func watchClients(t *testing.T, load *traffic.Run, dir string) *clientWatch {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &clientWatch{stop: func() {
		cancel()
		running.Wait()
	}}
	t.Cleanup(w.stop)
	running.Go(func() {
		rows := []byte("unix_ms,p99_ms\n")
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			var all traffic.Waits
			for _, waits := range load.TakeWaits() {
				all.Add(waits)
			}
			rows = fmt.Appendf(rows, "%d,%d\n", time.Now().UnixMilli(), all.P99().Milliseconds())
			if all.P99() >= traffic.Late {
				w.late(time.Now())
			}
		}
		if err := os.WriteFile(filepath.Join(dir, "clients.csv"), rows, 0o644); err != nil {
			t.Error(err)
		}
	})
	return w
}

func (w *clientWatch) late(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(w.periods); n == 0 || now.Sub(w.periods[n-1].until) >= 5*time.Second {
		w.periods = append(w.periods, waitingTime{from: now.Add(-traffic.Late)})
	}
	w.periods[len(w.periods)-1].until = now
}

// during injects a fault, and returns the clients' longest wait once they have been well again for linkWell.
func (w *clientWatch) during(t *testing.T, name string, inject func()) (longest waitingTime) {
	begun := time.Now()
	inject()
	harness.Eventually(t, linkPatience, "clients wait and recover in "+name, func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, p := range w.periods {
			if p.until.After(begun) && p.length() > longest.length() {
				longest = p
			}
		}
		if longest.length() == 0 || time.Since(w.periods[len(w.periods)-1].until) < linkWell {
			return fmt.Errorf("they have waited for %v", longest.length())
		}
		return nil
	})
	t.Logf("%s began at %s, and clients waited from %s to %s", name, begun.Format(time.TimeOnly),
		longest.from.Format(time.TimeOnly), longest.until.Format(time.TimeOnly))
	return longest
}
