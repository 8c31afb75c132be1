package leader_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// clients are those of the town's brokers, as a look tells them: they open rate connections a second once bundles move.
type clients struct {
	cluster.Viewer
	*town
	rate float64
}

func (c clients) Look(ctx context.Context, now time.Time) (*cluster.Look, error) {
	l, err := c.Viewer.Look(ctx, now)
	if err == nil {
		l.Clients = &guard.Harm{At: now.UnixMilli()}
		rate := 1.0
		if len(c.requests) > 0 { // before the first move nobody has to reconnect
			rate = c.rate
		}
		for _, id := range c.brokers {
			l.Clients.Brokers = append(l.Clients.Brokers, guard.Clients{Broker: id, Latency: 7, Reconnects: rate})
		}
	}
	return l, err
}

// harmTown is a town whose leaders are told what clients see.
func harmTown(seed uint64, rate float64) *town {
	w := newTown(seed, 12)
	w.options = func(s *leader.Service) {
		s.Lock.Lease = time.Second
		s.Viewer = clients{s.Viewer, w, rate}
		s.Engine.Limits = guard.Limits{BundleCoolDown: 35_000, MovesAtOnce: 4, MaxLatency: 500, MaxReconnects: 50}
	}
	return w
}

// Clients that reconnect after moves keep the number of moves at once low; what was seen is on record.
func TestClientsHarmSlowsALeader(t *testing.T) {
	for _, test := range []struct {
		rate float64
		hurt bool
	}{{rate: 10}, {rate: 200, hurt: true}} {
		w := harmTown(5, test.rate)
		w.start()
		w.run(100 * time.Second)
		rates, slowed, wide := 0, 0, 0
		for _, r := range w.since(time.UnixMilli(town0), engine.KindPlan) {
			if r.Harm != nil {
				for _, c := range r.Harm.Brokers {
					if c.Latency != 7 {
						t.Errorf("cycle %d: clients are %+v", r.Cycle, c)
					}
					if c.Reconnects > test.rate*0.99 && c.Reconnects < test.rate*1.01 {
						rates++
					}
				}
			}
			if r.Verdict != nil {
				for _, l := range r.Verdict.Slowed {
					if l.Why.Code == guard.Slower.ID && strings.Contains(l.Why.Text, "connections a second") {
						slowed++
					}
				}
				wide = max(wide, r.Verdict.AtOnce)
			}
		}
		w.stop()
		if rates < 5 || test.hurt != (slowed > 3) || test.hurt != (wide < 3) {
			t.Errorf("at %v connections a second: %d rates on record, %d cycles slowed, at most %d moves at once", test.rate,
				rates, slowed, wide)
		}
	}
}

// The leader is changed at every point at which it calls the outside (every 37th in short): what it sees of clients,
// and what the guard makes of it, is the same as without a change.
func TestANewLeaderSeesTheSameHarm(t *testing.T) {
	scripted := func(killAt int) (w *town, points int) {
		w = harmTown(7, 200)
		// No broker is empty, because a canary that a failover interrupts is followed by an additional cycle.
		for i, bundle := range w.bundles() {
			w.owners[bundle] = w.brokers[i%len(w.brokers)]
		}
		w.dieAt(killAt, &points)
		w.start()
		for w.planned() < 10 {
			w.step()
		}
		w.run(5 * time.Second)
		w.stop()
		return w, points
	}
	tell := func(w *town) []string {
		out := w.told()
		for _, e := range w.records() {
			if e.Kind == engine.KindPlan {
				line := fmt.Sprintf("cycle %d: at once %d", e.Cycle, e.Verdict.AtOnce)
				for _, c := range e.Harm.Brokers {
					line += fmt.Sprintf(" %s %.0f", c.Broker, c.Reconnects)
				}
				for _, l := range e.Verdict.Slowed {
					line += " " + l.Why.Code
				}
				out = append(out, line)
			}
		}
		out = upTo(out, 10)
		slices.Sort(out) // moves that are under way together end in any order
		return out
	}
	plain, points := scripted(0)
	want := tell(plain)
	if text := strings.Join(want, "\n"); !strings.Contains(text, guard.Slower.ID) || !strings.Contains(text, " 200") {
		t.Fatalf("nobody is hurt in the run without a change:\n%s", text)
	}
	every := 37
	if os.Getenv("BALLAST_FULL") != "" {
		every = 1
	}
	for at := 1; at <= points; at += every {
		w, _ := scripted(at)
		if diff := cmp.Diff(want, tell(w)); diff != "" {
			t.Fatalf("the leader was changed at point %d of %d (-want +got):\n%s\n%s", at, points, diff, w.dump())
		}
	}
	t.Logf("%d points", points)
}
