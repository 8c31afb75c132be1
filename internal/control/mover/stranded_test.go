package mover_test

import (
	"context"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// choosy is a busy cluster whose clients connect only to some brokers, or only some time after an unload.
type choosy struct {
	*busy
	connects func(broker string, since time.Duration) (producers, consumers bool)
}

func (w choosy) Clients(ctx context.Context, broker, topic string) (*cluster.TopicClients, error) {
	clients, err := w.busy.Clients(ctx, broker, topic)
	if at, moved := w.unloaded[lower]; moved && err == nil {
		producers, consumers := w.connects(broker, time.Since(at))
		if !producers {
			clients.Producers = 0
		}
		if !consumers {
			clients.Consumers = nil
		}
	}
	return clients, err
}

func (w choosy) mover() *mover.Mover {
	return mover.New(mover.Options{Cluster: w, Owners: w, Clock: cluster.SystemClock{}, Request: time.Minute,
		Verify: 30 * time.Second, Poll: 50 * time.Millisecond})
}

func TestABundleReturnsIfItsClientsDoNotArrive(t *testing.T) {
	type connects = func(string, time.Duration) (bool, bool)
	after := func(d time.Duration) connects {
		return func(_ string, since time.Duration) (bool, bool) { return since >= d, since >= d }
	}
	onB := func(producers, consumers bool) connects {
		return func(id string, _ time.Duration) (bool, bool) { return id != b || producers, id != b || consumers }
	}
	fragile := func(string, time.Duration) (bool, bool) { return true, false }
	for name, tc := range map[string]struct {
		connects      connects
		canary        bool
		owner, faulty string
		absent        int
		within        time.Duration
	}{
		"a firewall":                     {onB(false, false), true, a, b, 0, 22 * time.Second},
		"a firewall, without a canary":   {onB(false, false), false, a, b, 0, 22 * time.Second},
		"no listener for the consumers":  {onB(true, false), true, a, b, 0, 22 * time.Second},
		"no listener for the producers":  {onB(false, true), true, a, b, 0, 41 * time.Second},
		"prompt clients":                 {after(0), true, b, "", 0, 0},
		"slow clients":                   {after(18 * time.Second), true, b, "", 0, 19 * time.Second},
		"slower clients":                 {after(25 * time.Second), true, a, "", 4, 43 * time.Second},
		"fragile consumers":              {fragile, true, a, "", 3, 43 * time.Second},
		"fragile consumers, on a proven": {fragile, false, b, "", 3, 5 * time.Second},
	} {
		bubble(t, name, func(t *testing.T, w *busy) {
			d := transfer(lower, a, b)
			if tc.canary {
				d.Why.Numbers = []plan.Number{plan.N("canary", 1)}
			}
			out := choosy{w, tc.connects}.mover().Run(t.Context(), d)
			if stays := tc.owner == b; out.Owner != tc.owner || w.owners[lower] != tc.owner || out.Faulty != tc.faulty ||
				out.Unreachable != (tc.faulty != "") || out.Moved() != stays || (out.Arrived > 0) != stays || out.Unserved ||
				engine.CountAbsent(out.Absent) != tc.absent || out.Millis > tc.within.Milliseconds() {
				t.Errorf("%+v", out)
			}
		})
	}
	bubble(t, "an earlier leader's canary", func(t *testing.T, w *busy) {
		w.owners[lower], w.unloaded[lower] = b, time.Now()
		d := transfer(lower, a, b)
		d.Why.Numbers = []plan.Number{plan.N("canary", 1)}
		out := (choosy{w, onB(false, false)}).mover().Follow(t.Context(), d, time.Now(), time.Now())
		if !out.Unreachable {
			t.Errorf("%+v", out)
		}
	})
	bubble(t, "no broker loads it", func(t *testing.T, w *busy) {
		w.broken = []string{a, b}
		if out := w.mover().Run(t.Context(), transfer(lower, a, b)); !out.Unloadable || out.Faulty != "" {
			t.Errorf("%+v", out)
		}
	})
}

func canary() plan.Decision {
	d := transfer(lower, a, b)
	d.MsgRate, d.Why.Numbers = 100, []plan.Number{plan.N("canary", 1)}
	return d
}

func TestClientsThatAFailingSourceHasKeptBlameNoDestination(t *testing.T) {
	bubble(t, "an evacuation", func(t *testing.T, w *busy) {
		d := transfer(lower, a, b)
		d.Why.Code = outcome.Evacuates.ID
		onSource := func(id string, _ time.Duration) (bool, bool) { return id == a, id == a }
		out := choosy{w, onSource}.mover().Run(t.Context(), d)
		if out.Owner != a || out.Faulty != "" || out.Unreachable {
			t.Errorf("%+v", out)
		}
	})
}

func TestClientsThatAreConnectedNeedNoRescue(t *testing.T) {
	for connected, want := range map[bool]engine.Result{true: engine.Skipped, false: engine.Done} {
		bubble(t, string(want), func(t *testing.T, w *busy) {
			d := transfer(lower, a, b)
			d.Why.Code, w.unloaded[lower] = outcome.Rescues.ID, time.Now()
			reach := func(id string, _ time.Duration) (bool, bool) { return connected || id == b, connected || id == b }
			if out := (choosy{w, reach}).mover().Run(t.Context(), d); out.Result != want {
				t.Errorf("%+v", out)
			}
		})
	}
}

func TestAnInterruptedCanaryIsUnverified(t *testing.T) {
	for _, after := range []time.Duration{2 * time.Second, 15 * time.Second, 30 * time.Second} {
		bubble(t, after.String(), func(t *testing.T, w *busy) {
			ctx, cancel := context.WithTimeout(t.Context(), after)
			defer cancel()
			out := choosy{w, func(string, time.Duration) (bool, bool) { return false, false }}.mover().Run(ctx, canary())
			if !out.Unverified || out.Arrived > 0 || out.Faulty != "" {
				t.Errorf("%+v", out)
			}
		})
	}
}

func TestAPauseLetsAFailedMoveReturn(t *testing.T) {
	bubble(t, "unserved", func(t *testing.T, w *busy) {
		w.broken = []string{b}
		ctx, halt := cluster.WithHalt(t.Context())
		time.AfterFunc(2*time.Second, func() { halt(nil) })
		if out := w.mover().Run(ctx, transfer(lower, a, b)); w.owners[lower] != a || out.Faulty != b {
			t.Errorf("it is on %s: %+v", w.owners[lower], out)
		}
	})
	closed := func(id string, _ time.Duration) (bool, bool) { return id != b, id != b }
	for after, unreachable := range map[time.Duration]bool{0: false, 2 * time.Second: true, 15 * time.Second: true} {
		bubble(t, after.String(), func(t *testing.T, w *busy) {
			ctx, halt := cluster.WithHalt(t.Context())
			if after == 0 {
				halt(nil)
			}
			defer time.AfterFunc(after, func() { halt(nil) }).Stop()
			out := choosy{w, closed}.mover().Run(ctx, canary())
			if w.owners[lower] != a || out.Unreachable != unreachable || (out.Attempts > 0) != unreachable {
				t.Errorf("it is on %s: %+v", w.owners[lower], out)
			}
		})
	}
}

func TestACanaryWithoutKnownTopicsIsPostponed(t *testing.T) {
	for name, tc := range map[string]struct {
		hurried bool
		want    time.Duration
	}{"routine": {false, 70 * time.Second}, "its source stops soon": {true, 0}} {
		bubble(t, name, func(t *testing.T, w *busy) {
			w.listed = w.listed[1:]
			m, d, began := w.mover(), canary(), time.Now()
			if tc.hurried {
				d.Why.Numbers = append(d.Why.Numbers, plan.N("hurried", 1))
			}
			for m.Run(t.Context(), d).Result == engine.Skipped && time.Since(began) < time.Hour {
				time.Sleep(10 * time.Second)
			}
			if waited := time.Since(began); w.owners[lower] != b || waited != tc.want {
				t.Errorf("it is on %s after %v, want on b after %v", w.owners[lower], waited, tc.want)
			}
		})
	}
}

// unlisting is a busy cluster whose topic statistics cannot be read.
type unlisting struct{ *busy }

func (unlisting) LiveTopics(context.Context, string, time.Duration) ([]cluster.TopicClients, error) {
	return nil, context.DeadlineExceeded
}

// A bundle without statistics gets a share of its broker's unexplained traffic, which can be that of system topics.
func TestAnEmptyBundleDoesNotWaitToBeACanary(t *testing.T) {
	events := []cluster.TopicClients{withClients("persistent://"+ns+"/__change_events", lower, 3)}
	for name, tc := range map[string]struct {
		topics int64
		bytes  float64
		listed []cluster.TopicClients
		unread bool
		want   engine.Result
	}{
		"estimated traffic":                {bytes: 18_000, want: engine.Done},
		"busy without statistics":          {bytes: 200_000, want: engine.Skipped},
		"only a system topic":              {topics: 1, listed: events, want: engine.Done},
		"a system topic and a missing one": {topics: 2, listed: events, want: engine.Skipped},
		"the list cannot be read":          {unread: true, want: engine.Skipped},
	} {
		bubble(t, name, func(t *testing.T, w *busy) {
			m, d := w.mover(), canary()
			w.listed, d.Topics, d.Throughput = tc.listed, tc.topics, tc.bytes
			if tc.unread {
				m = mover.New(mover.Options{Cluster: unlisting{w}, Owners: w, Clock: cluster.SystemClock{}})
			}
			if out := m.Run(t.Context(), d); out.Result != tc.want || out.Arrived > 0 {
				t.Errorf("got %+v, want %s and no clients that vouch for the destination", out, tc.want)
			}
		})
	}
}
