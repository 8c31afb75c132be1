package brokerwatch_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/topics"
)

// sweptBrokers update their statistics every minute. From faultAt, the last topic of b0 has a fault.
type sweptBrokers struct {
	began, faultAt time.Time
	fault          loadstate.StuckKind
	throttled      int  // topics of each broker whose dispatch is limited
	healthy        int  // further topics of each broker
	quiet          bool // the faulty topic gets a message every 20s, the next one just after its fault
	patient        bool // the fault is of the form that must last longest

	repaired, refusing    atomic.Bool
	unreadable            atomic.Value // the name of a topic whose statistics are too large
	requests, lists, hung atomic.Int64
}

const faultyTopic = "persistent://shop/b0-0/z"

func (c *sweptBrokers) faulty(at time.Time) bool {
	return c.fault != "" && at.After(c.faultAt) && !c.repaired.Load()
}

func (c *sweptBrokers) ListTopics(_ context.Context, broker string, _ time.Duration) (all []stuck.Listed, _ error) {
	if c.requests.Add(1); c.refusing.Load() {
		return nil, errors.New("HTTP 403")
	}
	c.lists.Add(1)
	updated := c.began.Add(time.Since(c.began).Truncate(time.Minute))
	subscriptions := make([]stuck.ListedSubscription, c.throttled+c.healthy+2)
	for i := range subscriptions {
		subscriptions[i] = stuck.ListedSubscription{Name: "s", Ready: true, RateOut: 2}
		t := stuck.Listed{Topic: sweptTopics(broker)[i], Bundle: bundleOf(broker, 0), Received: updated.Unix(), RateIn: 2,
			Producers: 1, Subscriptions: subscriptions[i : i+1]}
		if i > 0 && i <= c.throttled {
			subscriptions[i].Unread, subscriptions[i].RateOut = 1000, 0.5
		}
		if broker == "b0" && i == len(subscriptions)-1 {
			if t.Topic = faultyTopic; !c.listFault(&t, updated) {
				continue
			}
		}
		all = append(all, t)
	}
	return all, nil
}

var sweptNames sync.Map

// sweptTopics returns enough names for a broker's topics, in order.
func sweptTopics(broker string) []string {
	if names, ok := sweptNames.Load(broker); ok {
		return names.([]string)
	}
	var names []string
	for i := range 2002 {
		names = append(names, fmt.Sprintf("persistent://shop/%s-0/t%04d", broker, i))
	}
	sweptNames.Store(broker, names)
	return names
}

// listFault changes the faulty topic to what statistics of a time show, and reports whether they have it.
func (c *sweptBrokers) listFault(t *stuck.Listed, updated time.Time) bool {
	s := &t.Subscriptions[0]
	if c.quiet {
		t.RateIn, s.RateOut = 0.05, 0.05
	}
	if !c.faulty(updated) {
		return true
	}
	stalled := updated.Sub(c.faultAt).Seconds()
	waiting, rate := math.Ceil(stalled*t.RateIn), t.RateIn*max(0, 1-stalled/60)
	switch c.fault {
	case loadstate.StuckSubscription:
		s.Unread, s.RateOut = waiting, rate
	case loadstate.StuckWrites:
		t.Pending, t.RateIn = int64(waiting), rate
	case loadstate.StuckFenced:
		t.Producers, t.RateIn = 0, rate
	case loadstate.StuckClosed: // it keeps its producers
		t.RateIn = rate
	}
	return c.fault != loadstate.StuckLoading
}

func (c *sweptBrokers) ReadTopic(_ context.Context, _, topic string) (*stuck.Reading, error) {
	if c.requests.Add(2); c.refusing.Load() {
		return nil, errors.New("HTTP 403")
	}
	if topic == c.unreadable.Load() {
		return nil, errors.New("the answer is too large")
	}
	now := time.Now().Unix()
	r := &stuck.Reading{Stored: now, LedgerState: "LedgerOpened", Producers: []stuck.Connection{{Rate: 1}},
		Subscriptions: []stuck.Subscription{{Name: "s", Type: "Shared", Backlog: 9, Delivered: now, Throttled: now,
			Consumers: []stuck.Consumer{{Ready: true}}}},
		Evidence: func(string) (string, string) { return "{}", "{}" }}
	if topic != faultyTopic || !c.faulty(time.Now()) {
		return r, nil
	}
	switch r.Stored = 0; c.fault {
	case loadstate.StuckSubscription:
		r.Subscriptions[0].Delivered, r.Subscriptions[0].Throttled, r.Subscriptions[0].ExpectsRead = 0, 0, !c.patient
	case loadstate.StuckWrites:
		if r.Pending = 9; !c.patient {
			r.LedgerState = "ClosingLedger"
		}
	case loadstate.StuckFenced:
		r.Producers = nil
	case loadstate.StuckClosed:
		r.LedgerState = "Closed"
	default:
		c.hung.Add(1)
		time.Sleep(4 * time.Second)
		return nil, stuck.ErrNotLoaded
	}
	return r, nil
}

func (c *sweptBrokers) Refuses(context.Context, string) (bool, error) { return true, nil }

func (c *sweptBrokers) PausedConnections(context.Context, string) (int, error) { return 0, nil }

func (c *sweptBrokers) watcher(t *testing.T, log topics.Log) *brokerwatch.Watcher {
	return c.watcherOf(t, c, log)
}

func (c *sweptBrokers) watcherOf(t *testing.T, source stuck.Source, log topics.Log) *brokerwatch.Watcher {
	p := brokerwatch.New(brokerwatch.Options{Probes: &brokers{began: c.began}, Topics: source, DelayLog: log,
		Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(p.Close)
	return p
}

func faultAfter(d time.Duration, kind loadstate.StuckKind) *sweptBrokers {
	return &sweptBrokers{began: time.Now(), faultAt: time.Now().Add(d), fault: kind}
}

// sweepUntil observes three brokers until the sweep of b0 meets a condition or a time has passed, and returns it.
func sweepUntil(t *testing.T, p *brokerwatch.Watcher, limit time.Duration,
	done func(loadstate.Sweep) bool) (x loadstate.Sweep) {
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(5 * time.Second) {
		if s := observe(t, p, 3, true).Brokers[0].Sweep; s != nil {
			if x = *s; done(x) {
				break
			}
		}
	}
	return x
}

func anyStuck(x loadstate.Sweep) bool  { return len(x.Stuck) > 0 }
func noneStuck(x loadstate.Sweep) bool { return len(x.Stuck) == 0 }

func TestStuckTopicIsFoundAndCleared(t *testing.T) {
	for kind, limit := range map[loadstate.StuckKind]time.Duration{loadstate.StuckSubscription: 110 * time.Second,
		loadstate.StuckWrites: 2 * time.Minute, loadstate.StuckFenced: 2 * time.Minute,
		loadstate.StuckLoading: 2 * time.Minute} {
		for _, second := range []time.Duration{1, 30, 57} {
			synctest.Test(t, func(t *testing.T) {
				c := faultAfter(3*time.Minute+second*time.Second, kind)
				p := c.watcher(t, nil)
				x := sweepUntil(t, p, 10*time.Minute, anyStuck)
				if took := time.Since(c.faultAt); len(x.Stuck) != 1 || x.Stuck[0].Kind != kind || took > limit {
					t.Fatalf("%s at second %d: got %+v after %v", kind, second, x, took)
				}
				if x = sweepUntil(t, p, 5*time.Minute, noneStuck); noneStuck(x) || c.hung.Load() > 6 {
					t.Fatalf("%s: got %+v while the fault lasts, with %d requests left hanging", kind, x, c.hung.Load())
				}
				c.repaired.Store(true)
				if x = sweepUntil(t, p, 100*time.Second, noneStuck); anyStuck(x) {
					t.Errorf("%s: got %+v after the repair", kind, x)
				}
			})
		}
	}
}

// The worst times for a fault are just after a renewal of the statistics, and too shortly before one to show in it.
func TestEachKindIsReportedWithinTwoMinutesAmong6000Topics(t *testing.T) {
	for name, c := range map[string]*sweptBrokers{
		"lost read":             {fault: loadstate.StuckSubscription},
		"lost read, quiet":      {fault: loadstate.StuckSubscription, quiet: true},
		"idle dispatcher":       {fault: loadstate.StuckSubscription, patient: true},
		"idle dispatcher quiet": {fault: loadstate.StuckSubscription, patient: true, quiet: true},
		"rollover, quiet":       {fault: loadstate.StuckWrites, quiet: true},
		"open ledger":           {fault: loadstate.StuckWrites, patient: true},
		"open ledger, quiet":    {fault: loadstate.StuckWrites, patient: true, quiet: true},
		"fenced, quiet":         {fault: loadstate.StuckFenced, quiet: true},
		"closed":                {fault: loadstate.StuckClosed},
		"never loads, quiet":    {fault: loadstate.StuckLoading, quiet: true},
		"among slow ones":       {fault: loadstate.StuckWrites, throttled: 300},
	} {
		for i, after := range []time.Duration{10 * time.Millisecond, 30 * time.Second, 52 * time.Second, 59 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				c.began = time.Now().Add(-time.Duration(1+14*i)*time.Second + 900*time.Millisecond)
				c.faultAt, c.healthy = c.began.Add(4*time.Minute+after), 2000-c.throttled
				x := sweepUntil(t, c.watcher(t, nil), 10*time.Minute, anyStuck)
				if took := time.Since(c.faultAt); len(x.Stuck) != 1 || x.Stuck[0].Kind != c.fault || took > 2*time.Minute {
					t.Errorf("%s, %v after a renewal: got %+v after %v", name, after, x, took)
				}
			})
		}
	}
}

// pausedBrokers have one connection for the first two topics of b0. It is paused from 30s after the fault, for good.
type pausedBrokers struct{ *sweptBrokers }

const pausedClient = "10.0.0.9:4711"

func (c pausedBrokers) silent(topic string, at time.Time) bool {
	return slices.Contains(sweptTopics("b0")[:2], topic) && at.Sub(c.faultAt) > 30*time.Second
}

func (c pausedBrokers) ListTopics(ctx context.Context, broker string, age time.Duration) ([]stuck.Listed, error) {
	all, err := c.sweptBrokers.ListTopics(ctx, broker, age)
	for i := range all[:2] {
		if c.silent(all[i].Topic, c.began.Add(time.Since(c.began).Truncate(time.Minute))) {
			all[i].RateIn = 0
		}
		all[i].Publishers = []stuck.Connection{{Address: pausedClient, Rate: all[i].RateIn}}
	}
	return all, err
}

func (c pausedBrokers) ReadTopic(ctx context.Context, broker, topic string) (*stuck.Reading, error) {
	if c.silent(topic, time.Now()) {
		return &stuck.Reading{LedgerState: "LedgerOpened", Producers: []stuck.Connection{{Address: pausedClient}}}, nil
	}
	return c.sweptBrokers.ReadTopic(ctx, broker, topic)
}

func (pausedBrokers) PausedConnections(context.Context, string) (int, error) { return 1, nil }

// The broker's count of paused connections stays raised after one has closed, so silence alone proves nothing.
func TestConnectionThatStuckWritesHavePausedIsReportedAfterTheirUnload(t *testing.T) {
	for fault, want := range map[loadstate.StuckKind]bool{loadstate.StuckWrites: true,
		loadstate.StuckSubscription: false} {
		synctest.Test(t, func(t *testing.T) {
			c := faultAfter(3*time.Minute+time.Second, fault)
			c.healthy = 4
			p := c.watcherOf(t, pausedBrokers{c}, nil)
			sweepUntil(t, p, 10*time.Minute, anyStuck)
			c.repaired.Store(true)
			names := func(x loadstate.Sweep) bool { return len(x.Stuck) == 1 && x.Stuck[0].Client == pausedClient }
			if x := sweepUntil(t, p, 2*time.Minute, names); names(x) != want {
				t.Errorf("after a stuck %s: got %+v", fault, x)
			}
		})
	}
}

// throttledFlows shows the probes the pause of pausedBrokers, on the first topic that they follow on b0.
type throttledFlows struct {
	*brokers
	pausedAt time.Time
}

const followedTopic = "persistent://shop/b0-0/t"

func (c throttledFlows) TopicFlow(ctx context.Context, broker, topic string) (*cluster.TopicFlow, error) {
	if topic != followedTopic || time.Now().Before(c.pausedAt) {
		return c.brokers.TopicFlow(ctx, broker, topic)
	}
	received := 100 * c.pausedAt.Sub(c.began).Seconds()
	return &cluster.TopicFlow{Received: received, Producers: 1, Pauses: 1,
		Subscriptions: map[string]cluster.SubscriptionFlow{"s": {Delivered: received, Ready: true}}}, nil
}

// stoppedTopic is followedTopic from its pause on. No list shows that.
type stoppedTopic struct{ pausedBrokers }

func (c stoppedTopic) ListTopics(ctx context.Context, broker string, age time.Duration) ([]stuck.Listed, error) {
	return c.sweptBrokers.ListTopics(ctx, broker, age)
}

func (c stoppedTopic) ReadTopic(ctx context.Context, broker, topic string) (*stuck.Reading, error) {
	if topic == followedTopic {
		return &stuck.Reading{LedgerState: "LedgerOpened", Producers: []stuck.Connection{{Address: pausedClient}}}, nil
	}
	return c.sweptBrokers.ReadTopic(ctx, broker, topic)
}

func TestProbesShowAPausedConnectionBeforeAnyList(t *testing.T) {
	for fault, want := range map[loadstate.StuckKind]bool{loadstate.StuckWrites: true,
		loadstate.StuckSubscription: false} {
		synctest.Test(t, func(t *testing.T) {
			c := faultAfter(time.Minute+time.Second, fault)
			probes := throttledFlows{&brokers{began: c.began}, c.began.Add(4 * time.Minute)}
			p := brokerwatch.New(brokerwatch.Options{Probes: probes, Topics: stoppedTopic{pausedBrokers{c}},
				Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
			defer p.Close()
			sweepUntil(t, p, time.Until(probes.pausedAt), func(loadstate.Sweep) bool { return false })
			c.repaired.Store(true)
			names := func(x loadstate.Sweep) bool { return len(x.Stuck) == 1 && x.Stuck[0].Client == pausedClient }
			if x := sweepUntil(t, p, time.Minute, names); names(x) != want {
				t.Errorf("after a stuck %s: got %+v", fault, x)
			}
		})
	}
}

// backedUpBrokers have one connection for all topics of b0, which the writes of the faulty topic pause at once.
type backedUpBrokers struct {
	pausedBrokers
	othersPending int64
}

func (c backedUpBrokers) ReadTopic(ctx context.Context, broker, topic string) (*stuck.Reading, error) {
	r, err := c.sweptBrokers.ReadTopic(ctx, broker, topic)
	if broker == "b0" && c.faulty(time.Now()) {
		r.Stored, r.Pending, r.Producers = 0, c.othersPending, []stuck.Connection{{Address: pausedClient}}
		if topic == faultyTopic {
			r.Pending = 1000
		}
	}
	return r, err
}

func TestStuckWritesAreFoundAlthoughTheyHavePausedEveryWitness(t *testing.T) {
	for othersPending, want := range map[int64]string{0: "connection writes ", 3: ""} {
		synctest.Test(t, func(t *testing.T) {
			c := faultAfter(3*time.Minute+time.Second, loadstate.StuckWrites)
			p := c.watcherOf(t, backedUpBrokers{pausedBrokers{c}, othersPending}, nil)
			got := ""
			for _, x := range sweepUntil(t, p, 6*time.Minute, func(x loadstate.Sweep) bool { return len(x.Stuck) > 1 }).Stuck {
				got += string(x.Kind) + " "
			}
			if got != want {
				t.Errorf("with %d writes pending on the other topics: got %q, want %q", othersPending, got, want)
			}
		})
	}
}

func TestBrokerIsListedOnceJustAfterEachRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &sweptBrokers{began: time.Now().Add(-37 * time.Second)}
		p := c.watcher(t, nil)
		sweepUntil(t, p, 5*time.Minute, anyStuck)
		c.lists.Store(0)
		sweepUntil(t, p, 30*time.Minute, func(x loadstate.Sweep) bool {
			if age := time.Since(time.UnixMilli(x.Checked)); age > 80*time.Second {
				t.Fatalf("the topics were last checked %v ago", age)
			}
			return false
		})
		if n := c.lists.Load(); n > 3*33 {
			t.Errorf("%d lists of three brokers in 30m", n)
		}
	})
}

func TestUnreadableSuspectStaysAGapAndHidesNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := faultAfter(2*time.Minute, loadstate.StuckSubscription)
		c.throttled = 1
		c.unreadable.Store(sweptTopics("b0")[1])
		x := sweepUntil(t, c.watcher(t, nil), 7*time.Minute, func(loadstate.Sweep) bool { return false })
		lasted := time.Since(time.UnixMilli(x.GapSince))
		if len(x.Stuck) != 1 || !strings.Contains(x.Gap, "too large") || lasted < 6*time.Minute {
			t.Errorf("got %+v, want the finding, and a gap from the start", x)
		}
	})
}

func TestACommandSweepsByItself(t *testing.T) {
	for kind, limit := range map[loadstate.StuckKind]time.Duration{"": time.Second,
		loadstate.StuckSubscription: 25 * time.Second,
		loadstate.StuckWrites:       40 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c := faultAfter(time.Second, kind)
			c.throttled = 20
			time.Sleep(150 * time.Second)
			snap, began := observe(t, nil, 3, false), time.Now()
			x := brokerwatch.SweepOnce(t.Context(), c, snap)["b0"]
			if anyStuck(x) != (kind != "") || x.Gap != "" || time.Since(began) > limit {
				t.Errorf("%q: got %+v after %v", kind, x, time.Since(began))
			}
			c.refusing.Store(true)
			if x := brokerwatch.SweepOnce(t.Context(), c, snap)["b0"]; anyStuck(x) || !strings.Contains(x.Gap, "403") {
				t.Errorf("%q: got %+v, want only a gap", kind, x)
			}
		})
	}
}

func TestSlowApplicationsNeitherHideAStuckTopicNorExceedTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := faultAfter(10*time.Minute+time.Second, loadstate.StuckSubscription)
		c.throttled = 300
		p := c.watcher(t, nil)
		sweepUntil(t, p, 5*time.Minute, anyStuck)
		c.requests.Store(0)
		if x := sweepUntil(t, p, 5*time.Minute, anyStuck); anyStuck(x) || c.requests.Load() > 5*3*25 {
			t.Errorf("got %+v, and %d requests in 5m; want at most 25 a minute to a broker", x, c.requests.Load())
		}
		if x := sweepUntil(t, p, 3*time.Minute, anyStuck); len(x.Stuck) != 1 || x.Stuck[0].Topic != faultyTopic {
			t.Errorf("got %+v", x)
		}
	})
}

func TestRefusedRequestsAreAGapAndKeepAFinding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := faultAfter(time.Second, loadstate.StuckWrites)
		c.refusing.Store(true)
		p := c.watcher(t, nil)
		if x := sweepUntil(t, p, 5*time.Minute, anyStuck); anyStuck(x) || !strings.Contains(x.Gap, "403") {
			t.Fatalf("got %+v, want only a gap", x)
		}
		c.refusing.Store(false)
		if x := sweepUntil(t, p, 2*time.Minute, anyStuck); noneStuck(x) || x.Gap != "" {
			t.Fatalf("got %+v, want only a finding", x)
		}
		c.refusing.Store(true)
		if x := sweepUntil(t, p, 5*time.Minute, noneStuck); noneStuck(x) || x.Gap == "" {
			t.Errorf("got %+v, want both", x)
		}
	})
}

func TestNextLeaderContinuesAFinding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, log := faultAfter(3*time.Minute, loadstate.StuckFenced), topics.NewMemory(topics.MemoryOptions{})
		first, next := c.watcher(t, log), c.watcher(t, log)
		observe(t, next, 3, false)
		found := sweepUntil(t, first, 10*time.Minute, anyStuck)
		observe(t, first, 3, false)
		synctest.Wait()
		x := sweepUntil(t, next, 5*time.Minute, noneStuck)
		if len(x.Stuck) != 1 || x.Stuck[0].Since != found.Stuck[0].Since || x.Stuck[0].Stats == "" ||
			time.Since(time.UnixMilli(x.Stuck[0].Seen)) > time.Minute {
			t.Errorf("got %+v after %+v", x, found)
		}
	})
}
