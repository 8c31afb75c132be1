package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/kube"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// slowRestarts takes a minute for a restart, and a second more for each further broker of a zone.
type slowRestarts struct{ *fake }

func (s slowRestarts) Restart(ctx context.Context, id string) error {
	select {
	case <-time.After(time.Minute + time.Duration(id[1]-'1')*time.Second):
		return s.fake.Restart(ctx, id)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// batched restarts brokers whose zone is the first letter of their id. It needs a fake clock.
func (f *fake) batched(ids ...string) *Rollout {
	r := f.rollout()
	r.Plan, r.Now = &Plan{Batched: true, Restarter: slowRestarts{f}}, time.Now
	for _, id := range ids {
		r.Brokers = append(r.Brokers, Broker{ID: id, Batch: int(id[0])})
	}
	r.Batch = func(_ context.Context, left []string) ([]string, error) {
		return slices.DeleteFunc(slices.Clone(left), func(id string) bool { return id[0] != left[0][0] }), nil
	}
	r.Drain = func(_ context.Context, ids, restarted []string, more int) error {
		return f.do(fmt.Sprintf("drain %v to %v before %d", ids, restarted, more))
	}
	return r
}

func TestBatchesRestartTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fake
		begun := time.Now()
		err := f.batched("a1", "a2", "a3", "b1", "b2").Run(t.Context())
		want := "gate 1 a1, drain [a1] to [] before 4, gate 2, restart a1, gate 3, undrain a1, " +
			"gate 4 a2, drain [a2 a3] to [a1] before 2, gate 5, restart a2, restart a3, gate 6, undrain a2, undrain a3, " +
			"gate 7 b1, drain [b1 b2] to [a1 a2 a3] before 0, gate 8, restart b1, restart b2, gate 9, undrain b1, undrain b2"
		if got := strings.Join(f.done, ", "); err != nil || got != want || time.Since(begun) != 183*time.Second {
			t.Errorf("after %v (%v):\ngot  %s\nwant %s", time.Since(begun), err, got, want)
		}
	})
}

func TestABatchStopsAtTheFirstFailure(t *testing.T) {
	for fails, want := range map[string]string{
		"gate 5":     "last gate 5, left [a2 a3 b1], drained [a2 a3], restarting []",
		"restart a2": "last restart a3, left [a2 b1], drained [a2 a3], restarting [a2]", // a3 had begun
		"gate 6":     "last gate 6, left [b1], drained [a2 a3], restarting []",
		"undrain a3": "last undrain a3, left [b1], drained [a3], restarting []",
	} {
		synctest.Test(t, func(t *testing.T) {
			f := fake{fails: fails}
			s, stopped := errors.AsType[*Stopped](f.batched("a1", "a2", "a3", "b1").Run(t.Context()))
			if !stopped {
				t.Fatalf("%s: the rollout did not stop: %v", fails, f.done)
			}
			got := fmt.Sprintf("last %s, left %v, drained %v, restarting %v", f.done[len(f.done)-1], s.Left, s.Drained,
				s.Restarting)
			if got != want {
				t.Errorf("%s:\ngot  %s\nwant %s", fails, got, want)
			}
		})
	}
}

// Of the batch a2 to a4, only a3 has restarted. The others stay drained if they are still in the next batch.
func TestResumeOfABatch(t *testing.T) {
	for unreadable, want := range map[error]string{
		nil:              "gate 1, undrain a3, gate 2 a2, drain [a2 a4] to [a1 a3] before 1,",
		errors.New("no"): "gate 1, undrain a3, gate 2 a2, undrain a4, drain [a2] to [a1 a3] before 2,",
	} {
		synctest.Test(t, func(t *testing.T) {
			var f fake
			r := f.batched("a2", "a4", "b1")
			if r.Unfinished, r.others = []string{"a2", "a3", "a4"}, []string{"a1", "a3"}; unreadable != nil {
				r.Batch = func(context.Context, []string) ([]string, error) { return nil, unreadable }
			}
			if err, got := r.Run(t.Context()), strings.Join(f.done, ", "); err != nil || !strings.HasPrefix(got, want) {
				t.Errorf("got  %s (%v)\nwant %s", got, err, want)
			}
		})
	}
}

func TestArrangeByZone(t *testing.T) {
	for want, unfinished := range map[string][]string{
		"1:1 2:4 3:2 3:5 4:3 4:0": nil,
		"1:2 2:5 3:1 3:4 4:3 4:0": {loadtest.ID(2)},
	} {
		c := loadtest.New(8, 8, 8, 8, 8, 8)
		p := Plan{Batched: true, Unfinished: unfinished}
		for i := range 6 {
			c.Add("t/n", i, 10, 1)
			p.Brokers = append(p.Brokers, Broker{ID: loadtest.ID((i + 1) % 6), Leads: i == 5})
		}
		snap := c.Snapshot()
		for i := range snap.Brokers {
			snap.Brokers[i].Zone = fmt.Sprint("z", i%3)
		}
		p.arrange(&drain.Facts{Snapshot: snap})
		var got []string
		for _, b := range p.Brokers {
			got = append(got, fmt.Sprintf("%d:%c", b.Batch, b.ID[2]))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("batches and brokers are %v, want %s", got, want)
		}
	}
}

// At 60%, six brokers can replace one of them, but not two.
func TestABatchFitsTheLoadAtTheStartAndNow(t *testing.T) {
	at := func(percent float64) *drain.Facts {
		c := loadtest.New(8, 8, 8, 8, 8, 8)
		for i := range 60 {
			c.Add("t/n", i%6, percent/5, 1)
		}
		return &drain.Facts{Snapshot: c.Snapshot()}
	}
	for _, tc := range []struct {
		start, now float64
		want       int
	}{{30, 30, 3}, {60, 30, 1}, {30, 60, 1}} {
		p := Plan{start: at(tc.start)}
		if got := p.batch(at(tc.now), p.start.Snapshot.BrokerIDs()); len(got) != tc.want {
			t.Errorf("%+v: the batch is %v", tc, got)
		}
	}
}

// budgetOfOne lets one pod be away at a time, for 10s.
type budgetOfOne struct {
	mu      sync.Mutex
	evicted []string
	back    time.Time
	denied  string // a pod whose eviction is forbidden once another is away
}

func (b *budgetOfOne) Read(context.Context, []kube.Ref) (kube.Sets, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	set := kube.Set{Ref: kube.Ref{Namespace: "pulsar", Name: "b"}, Replicas: 3, Observed: true}
	for _, name := range []string{"b-0", "b-1", "b-2"} {
		set.Pods = append(set.Pods, kube.Pod{Ref: kube.Ref{Namespace: "pulsar", Name: name}, Ready: true,
			UID: fmt.Sprint(slices.Contains(b.evicted, name))})
	}
	return kube.Sets{set}, nil
}

func (b *budgetOfOne) CanEvict(context.Context, *kube.Pod) error { return nil }

func (b *budgetOfOne) Evict(_ context.Context, pod *kube.Pod) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch away := time.Now().Before(b.back); {
	case away && pod.Name == b.denied:
		return errors.New("forbidden")
	case away || pod.Name == b.denied:
		return kube.ErrEvictionBlocked
	}
	b.evicted, b.back = append(b.evicted, pod.Name), time.Now().Add(10*time.Second)
	return nil
}

func TestABatchHonorsTheDisruptionBudget(t *testing.T) {
	for denied, evictions := range map[string]int{"": 3, "b-2": 1} {
		synctest.Test(t, func(t *testing.T) {
			pods, begun := &budgetOfOne{denied: denied}, time.Now()
			r := new(fake).batched("b-0:80", "b-1:80", "b-2:80")
			r.Restarter, r.others = &statefulSets{api: pods, limit: time.Minute}, []string{"a:80"}
			err := r.Run(t.Context())
			if len(pods.evicted) != evictions || (err != nil) != (denied != "") ||
				err == nil && time.Since(begun) != 20*time.Second {
				t.Errorf("evicted %v in %v, want %d: %v", pods.evicted, time.Since(begun), evictions, err)
			}
		})
	}
}

// The drain hangs, as it does when the leader cannot write to the decision log.
func TestAWaitingRolloutPrintsTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var said []string
		r, begun := new(fake).batched("a1"), time.Now()
		r.Say = func(format string, args ...any) {
			mu.Lock()
			defer mu.Unlock()
			said = append(said, time.Since(begun).String()+" "+fmt.Sprintf(format, args...))
		}
		r.Outage = func(context.Context) (why plan.Reason) {
			if time.Since(begun) < 15*time.Second {
				why = plan.Reason{Code: placement.AllFailHealthCheck.ID, Text: "check BookKeeper"}
			}
			return why
		}
		r.Drain = func(context.Context, []string, []string, int) error {
			time.Sleep(25 * time.Second)
			r.Waiting(plan.LeftOut{Broker: "a2", Why: drain.GateNotReady.Because(plan.S("error", "no"))})
			time.Sleep(10 * time.Second)
			return nil
		}
		r.Restarter = restarterFunc(func() { time.Sleep(10 * time.Second) })
		r.Now, r.Takes = time.Now, 165_000
		want := []string{"0s [1 broker and about 3m left] starting",
			"10s [1 broker and about 3m left] draining a1 (ALL_BROKERS_UNHEALTHY): check BookKeeper",
			"20s [1 broker and about 2m left] draining a1",
			"30s [1 broker and about 2m left] draining a1 (GATE_BROKER_NOT_READY): a2: the broker is not ready: no",
			"40s [1 broker and about 2m left] restarting a1", "45s 1 of 1: a1 restarted in 45s"}
		if err := r.Run(t.Context()); err != nil || !slices.Equal(said, want) {
			t.Errorf("got  %q (%v)\nwant %q", said, err, want)
		}
	})
}

type restarterFunc func()

func (restarterFunc) Ready(context.Context, string) error { return nil }

func (f restarterFunc) Restart(context.Context, string) error {
	f()
	return nil
}

func TestEstimateCountsEachBatchOnce(t *testing.T) {
	brokers := []Broker{{Bundles: 40, Batch: 1}, {Bundles: 40, Batch: 2}, {Bundles: 40, Batch: 2}}
	for batched, want := range map[bool]int64{false: 300_000, true: 210_000} {
		p := Plan{Brokers: brokers, Batched: batched}
		if p.estimate(); p.Takes != want {
			t.Errorf("batched %t: %d ms, want %d", batched, p.Takes, want)
		}
	}
}
