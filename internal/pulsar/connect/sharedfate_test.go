package connect_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

var ownTopics = append([]string{topics.Leader, topics.Decisions, topics.Commands, topics.Takeover}, loadTopics...)

// sharedFate puts Ballast's topics on a broker of a mock. While that broker is starved they stall, its health check
// hangs, and it executes unloads late, whether their senders still wait or not.
type sharedFate struct {
	*mockCluster
	t      *testing.T
	system *mockNamespace
	late   sync.WaitGroup

	fate     sync.Mutex
	rnd      *rand.Rand
	starved  int // index of a broker; -1 = none
	paused   bool
	unloaded []string // "bundle from broker"
}

func newSharedFate(t *testing.T, seed uint64) *sharedFate {
	f := &sharedFate{mockCluster: newMock(3, 30, 30), t: t, rnd: rand.New(rand.NewPCG(seed, 0)), starved: -1}
	f.system = &mockNamespace{name: event.SystemNamespace, owner: f.rnd.IntN(3)}
	f.byName[f.system.name], f.around = f.system, f.handle
	return f
}

func (f *sharedFate) ownerOf(ns *mockNamespace) (owner int) {
	f.with(func() { owner = ns.owner })
	return owner
}

func (f *sharedFate) starve(broker int) {
	f.fate.Lock()
	defer f.fate.Unlock()
	f.starved = broker
	f.with(func() { f.faults = map[int]map[string]int{broker: {"health": -1}} })
	f.followOwner()
}

func (f *sharedFate) followOwner() {
	if f.ownerOf(f.system) == f.starved {
		f.stall(ownTopics...)
	} else {
		f.stall()
	}
}

// handle routes an unload as Modular does: through Pulsar's leader, which keeps the destination, to the owner.
func (f *sharedFate) handle(r *http.Request, next http.RoundTripper) (*http.Response, error) {
	if path.Base(r.URL.Path) != "unload" {
		return next.RoundTrip(r)
	}
	parts, w := strings.Split(r.URL.Path, "/"), httptest.NewRecorder()
	ns, at := f.byName[parts[4]+"/"+parts[5]], slices.Index(f.brokers, r.URL.Host)
	redirect := func() {
		query := fmt.Sprint("?hint=", r.FormValue("hint"), r.FormValue("destinationBroker"))
		http.Redirect(w, r, "http://"+f.brokers[f.ownerOf(ns)]+r.URL.Path+query, http.StatusTemporaryRedirect)
	}
	if r.URL.Query().Has("destinationBroker") {
		f.checkSender(ns)
		redirect()
	} else if executed, err := f.unload(r.Context(), ns, at, slices.Index(f.brokers, r.FormValue("hint"))); err != nil {
		return nil, err
	} else if !executed {
		redirect()
	}
	response := w.Result()
	response.Request, response.Body = r, io.NopCloser(strings.NewReader(""))
	return response, nil
}

// checkSender fails unless a client bundle's unload has an intent of the latest epoch, and balancing is not paused.
func (f *sharedFate) checkSender(ns *mockNamespace) {
	f.fate.Lock()
	defer f.fate.Unlock()
	if f.paused {
		f.t.Errorf("%s is unloaded during a pause", ns.name)
	}
	var epoch, intent int64
	for _, r := range f.records() {
		if epoch = max(epoch, r.Epoch); r.Kind == engine.KindIntent && r.Decision.Bundle == ns.name+wholeRange {
			intent = r.Epoch
		}
	}
	if ns != f.system && intent != epoch {
		f.t.Errorf("%s is unloaded in epoch %d with an intent of epoch %d", ns.name, epoch, intent)
	}
}

// unload reports whether a broker still owned the bundle when it came to the request.
func (f *sharedFate) unload(ctx context.Context, ns *mockNamespace, at, to int) (bool, error) {
	var wait time.Duration
	f.fate.Lock()
	if at == f.starved {
		wait = time.Duration(1+f.rnd.IntN(25)) * time.Second
	}
	f.fate.Unlock()
	executed := make(chan bool, 1)
	f.late.Go(func() {
		time.Sleep(wait)
		f.fate.Lock()
		defer f.fate.Unlock()
		owns := f.ownerOf(ns) == at
		if owns {
			f.with(func() { ns.owner = to })
			f.unloaded = append(f.unloaded, ns.name+wholeRange+" from "+f.brokers[at])
		}
		if owns && ns == f.system {
			f.log.Fence(topics.Leader)
			f.followOwner()
		}
		executed <- owns
	})
	select {
	case owns := <-executed:
		return owns, nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

// records reads the decision log as it is stored, whether it is stalled or not.
func (f *sharedFate) records() (records []engine.Record) {
	sub, err := f.log.Subscribe(f.t.Context(), topics.Decisions, topics.SubscribeOptions{From: topics.Earliest})
	must(f.t, err)
	defer sub.Close()
	must(f.t, topics.CatchUp(f.t.Context(), sub, func(m topics.Message) {
		if r, err := engine.DecodeRecord(m.Payload); err == nil {
			records = append(records, r)
		}
	}))
	return records
}

// A broker is starved around the time of a surge, beside a leader and a standby. It owns Ballast's topics in most
// cases. Every move is in the log, with the broker that executed it.
func TestTwoInstancesWithStalledTopicsAndLateRequests(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { playSharedFate(t, seed) })
		})
	}
}

func playSharedFate(t *testing.T, seed uint64) {
	f, rnd := newSharedFate(t, seed), rand.New(rand.NewPCG(seed, 1))
	defer f.late.Wait()
	first := f.govern(t, "first")
	time.Sleep(time.Second)
	second := f.govern(t, "second")
	time.Sleep(2 * time.Minute)
	if seed%4 == 0 {
		_, err := leader.Send(t.Context(), f.log, first.conn.Admin,
			engine.NewCommand(engine.CommandPause, "operator", time.Now(), time.Minute))
		must(t, err)
		f.fate.Lock()
		f.paused = true
		f.fate.Unlock()
	}
	victim := f.ownerOf(f.system)
	if seed%4 == 1 {
		victim = (victim + 1) % 3
	}
	f.multiplyTraffic(rnd.IntN(3), 7)
	time.Sleep(time.Duration(rnd.IntN(20_000)) * time.Millisecond)
	f.starve(victim)
	starved := time.Now()
	time.Sleep(time.Minute)
	cycles := slices.Concat(first.cycleTimes(), second.cycleTimes())
	if !f.paused && f.ownerOf(f.system) == victim {
		t.Error("Ballast's topics are still on the starved broker after a minute")
	}
	time.Sleep(2 * time.Minute)
	if now := slices.Concat(first.cycleTimes(), second.cycleTimes()); !f.paused && len(now) == len(cycles) {
		t.Errorf("no instance has led since %v after the fault", slices.MaxFunc(now, time.Time.Compare).Sub(starved))
	}
	f.starve(-1)
	time.Sleep(2 * time.Minute)
	_, _ = first.stop(), second.stop() // their errors are the cancellations
	f.late.Wait()

	var logged []string
	for _, r := range f.records() {
		if r.Kind == engine.KindIntent {
			logged = append(logged, r.Decision.Bundle+" from "+r.Decision.Source)
		} else if r.Kind == engine.KindOutcome && r.Epoch == 0 {
			logged = append(logged, r.Outcome.Decision.Bundle+" from "+r.Outcome.Decision.Source)
		}
	}
	for _, move := range f.unloaded {
		if i := slices.Index(logged, move); i < 0 {
			t.Errorf("the log lacks the move of %s", move)
		} else {
			logged = slices.Delete(logged, i, i+1)
		}
	}
	if !f.paused && !slices.ContainsFunc(f.unloaded, func(move string) bool { return strings.HasPrefix(move, "team") }) {
		t.Error("the surge was not relieved")
	}
}
