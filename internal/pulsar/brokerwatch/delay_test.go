package brokerwatch_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/topics"
)

// brokers have four topics of 100 messages a second. The one named b0 can have a slow probe, and deliver only half.
type brokers struct {
	began        time.Time
	slow, behind bool
	allSlow      bool // so are the probes of the others
	stall        time.Duration
	erratic      bool      // every other probe of b0 takes a second
	listedAt     time.Time // before which the statistics list no topics
	rateless     bool      // they show no traffic
	starvedAt    time.Time // from when the client port stalls; reads of topics then hang from the start
	pings        atomic.Int64
	requests     atomic.Int64
}

func (c *brokers) Ping(_ context.Context, broker string) (time.Duration, error) {
	c.requests.Add(1)
	if c.erratic && broker == "b0" && c.pings.Add(1)%2 == 1 {
		return time.Second, nil
	}
	if c.slow && broker == "b0" || c.allSlow {
		return 90 * time.Millisecond, nil
	}
	return 5 * time.Millisecond, nil
}

func (c *brokers) ProbePort(_ context.Context, broker string) (took cluster.PortTimes, _ error) {
	if took.RoundTrip = time.Millisecond; c.slow && broker == "b0" {
		took.RoundTrip = 86 * time.Millisecond
	}
	if !time.Now().Before(c.starvedAt) {
		time.Sleep(c.stall)
		took.Stall = c.stall
	}
	return took, nil
}

func bundleOf(broker string, i int) string {
	return fmt.Sprintf("shop/%s-%d/0x00000000_0xffffffff", broker, i)
}

func (c *brokers) ActiveTopics(_ context.Context, broker string) (all []cluster.ActiveTopic, _ error) {
	c.requests.Add(1)
	if time.Now().Before(c.listedAt) {
		return nil, nil
	}
	rates := cluster.Rates{1e5, 1e5, 200}
	if c.rateless {
		rates = cluster.Rates{}
	}
	for i := range 4 {
		all = append(all, cluster.ActiveTopic{Topic: fmt.Sprintf("persistent://shop/%s-%d/t", broker, i),
			Bundle: bundleOf(broker, i), Rates: rates, Clients: 2})
	}
	return all, nil
}

func (c *brokers) TopicFlow(ctx context.Context, broker, _ string) (*cluster.TopicFlow, error) {
	c.requests.Add(1)
	if !c.starvedAt.IsZero() && broker == "b0" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	received := 100 * time.Since(c.began).Seconds()
	s := cluster.SubscriptionFlow{Delivered: received, Ready: true}
	if c.behind && broker == "b0" {
		s.Delivered, s.Backlog = received/2, received/2
	}
	return &cluster.TopicFlow{Received: received, Producers: 1,
		Subscriptions: map[string]cluster.SubscriptionFlow{"s": s}}, nil
}

func (c *brokers) TopicWrites(context.Context, string, string) (*cluster.TopicWrites, error) {
	c.requests.Add(1)
	return &cluster.TopicWrites{Stored: 100 * time.Since(c.began).Seconds()}, nil
}

var defaults = loadtest.New(1).Snapshot().Settings

func observe(t *testing.T, p *brokerwatch.Watcher, n int, leads bool) *balance.Snapshot {
	snap := &balance.Snapshot{Now: time.Now().UnixMilli(), Settings: defaults}
	for i := range n {
		id := fmt.Sprint("b", i)
		snap.Brokers = append(snap.Brokers, balance.Broker{ID: id, Bundles: []int{4 * i, 4*i + 1, 4*i + 2, 4*i + 3}})
		for k := range 4 {
			snap.Bundles = append(snap.Bundles, balance.Bundle{Name: bundleOf(id, k), Owner: id})
		}
	}
	p.Observe(t.Context(), snap.Index(), leads)
	return snap
}

func start(t *testing.T, c *brokers, o brokerwatch.Options) *brokerwatch.Watcher {
	c.began = time.Now().Add(-time.Minute)
	o.Probes, o.Now, o.Logger = c, time.Now, slog.New(slog.DiscardHandler)
	p := brokerwatch.New(o)
	t.Cleanup(p.Close)
	return p
}

func TestACommandDoesNotClearABrokerThatItCouldNotCheck(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			all := &brokers{}
			if hangs {
				all.starvedAt = time.Now()
			}
			p := start(t, all, brokerwatch.Options{Once: true})
			p.Suspect("b0")
			snap := observe(t, p, 3, false)
			if a, b := snap.Brokers[0].Delay, snap.Brokers[1].Delay; a.Unchecked != hangs || b.Unchecked {
				t.Errorf("its reads hang: %v; the brokers are %+v and %+v", hangs, a, b)
			}
		})
	}
}

func TestACommandMeasuresDelayItself(t *testing.T) {
	for name, c := range map[string]struct {
		slow, allSlow, behind, hinted, want bool
	}{
		"calm":                        {},
		"a distant broker":            {slow: true},
		"a full link":                 {slow: true, behind: true, want: true},
		"drops that the leader found": {behind: true, hinted: true, want: true},
		"a delay that has ended":      {hinted: true},
		"a distant cluster":           {allSlow: true},
		"a delay among slow brokers":  {slow: true, allSlow: true, behind: true, want: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			all := &brokers{slow: c.slow, allSlow: c.allSlow, behind: c.behind}
			p, began := start(t, all, brokerwatch.Options{Once: true}), time.Now()
			if c.hinted {
				p.Suspect("b0")
			}
			snap := observe(t, p, 3, true)
			if d := snap.Brokers[0].Delay; d.Confirmed() != c.want || snap.Brokers[1].Delay.Suspected() {
				t.Errorf("%s: the brokers are %+v and %+v", name, d, snap.Brokers[1].Delay)
			}
			if took := time.Since(began); !c.slow && !c.allSlow && !c.hinted && took > 0 {
				t.Errorf("%s: it waited %v", name, took)
			}
		})
	}
}

func TestAStandbyJudgesTheLeadersReadings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, unasked := topics.NewMemory(topics.MemoryOptions{}), &brokers{}
		leader := start(t, &brokers{behind: true}, brokerwatch.Options{DelayLog: log})
		standby := start(t, unasked, brokerwatch.Options{DelayLog: log})
		var snap *balance.Snapshot
		for range 5 {
			observe(t, leader, 3, true)
			time.Sleep(5 * time.Second)
			snap = observe(t, standby, 3, false)
		}
		b := snap.Brokers[0]
		if b.Delay.State != balance.DelayWaiting || b.Delay.Shared || len(b.Waits) != 4 || unasked.requests.Load() > 0 {
			t.Errorf("the standby sees %+v after %d requests of its own", b, unasked.requests.Load())
		}
	})
}

func TestOnlyTheClientPortShowsThatABrokerIsStalled(t *testing.T) {
	for _, stall := range []time.Duration{0, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			p := start(t, &brokers{erratic: true, stall: stall}, brokerwatch.Options{})
			var d balance.Delay
			for range 5 {
				d = observe(t, p, 3, true).Brokers[0].Delay
				time.Sleep(5 * time.Second)
			}
			if want := stall > 0; d.Stalled != want || d.Confirmed() != want {
				t.Errorf("with stalls of %v, the broker is %+v", stall, d)
			}
		})
	}
}

func TestAStallIsConfirmedWithoutFurtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &brokers{erratic: true, stall: time.Second}
		p := start(t, c, brokerwatch.Options{})
		observe(t, p, 1, true)
		time.Sleep(6 * time.Second)
		synctest.Wait()
		requests := c.requests.Load()
		if d := observe(t, p, 1, false).Brokers[0].Delay; !d.Stalled || requests != c.pings.Load() {
			t.Errorf("after %d requests, of which %d were probes, the broker is %+v", requests, c.pings.Load(), d)
		}
	})
}

// observeFor observes three brokers every second, and returns the last delay of b0.
func observeFor(t *testing.T, p *brokerwatch.Watcher, d time.Duration) (last balance.Delay) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		last = observe(t, p, 3, true).Brokers[0].Delay
	}
	return last
}

func TestAStallIsFoundWhileReadsHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, &brokers{stall: time.Second, starvedAt: time.Now().Add(time.Second)}, brokerwatch.Options{})
		if d := observeFor(t, p, 15*time.Second); !d.Stalled {
			t.Errorf("the broker is %+v", d)
		}
	})
}

func TestStatisticsFromAnOutageDoNotHideAFullLink(t *testing.T) {
	for name, c := range map[string]struct {
		rateless        bool
		unlisted, after time.Duration
		want            balance.DelayState
	}{
		"topics without traffic": {rateless: true, after: 30 * time.Second, want: balance.DelayWaiting},
		"no topics yet":          {unlisted: time.Minute, after: 55 * time.Second, want: balance.DelaySuspected},
		"the next statistics":    {unlisted: time.Minute, after: 85 * time.Second, want: balance.DelayWaiting},
		"never any topics":       {unlisted: time.Hour, after: 3 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := &brokers{slow: true, behind: true, rateless: c.rateless, listedAt: time.Now().Add(c.unlisted)}
			if d := observeFor(t, start(t, b, brokerwatch.Options{}), c.after); d.State != c.want {
				t.Errorf("%s: the broker is %+v, want %q", name, d, c.want)
			}
		})
	}
}

func TestANewLeaderContinuesAConfirmedDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, c := topics.NewMemory(topics.MemoryOptions{}), &brokers{behind: true, slow: true}
		first, second := start(t, c, brokerwatch.Options{DelayLog: log}), start(t, c, brokerwatch.Options{DelayLog: log})
		for range 5 {
			observe(t, second, 3, false)
			observe(t, first, 3, true)
			time.Sleep(5 * time.Second)
		}
		if d := observe(t, second, 3, true).Brokers[0].Delay; !d.Confirmed() {
			t.Errorf("its first observation has %+v", d)
		}
	})
}

func TestProbingAHundredBrokersStaysWithinItsBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &brokers{}
		p := start(t, c, brokerwatch.Options{})
		for cycle := range 36 {
			if cycle == 12 {
				c.requests.Store(0)
			}
			observe(t, p, 100, true)
			time.Sleep(5 * time.Second)
		}
		if perMinute := c.requests.Load() / 2; perMinute < 1200 || perMinute > 1550 {
			t.Errorf("it makes %d requests a minute, want a probe in each cycle and at most 1,550", perMinute)
		}
	})
}

func TestDecodeDelay(t *testing.T) {
	const stored = `{"version":1,"at":9000,"probe":90.5,"usual":5,"since":1000,` +
		`"queues":[{"at":8000,"wait":3900,"messages":280,"topics":16}],"stalls":[900,1000]}`
	r, err := brokerwatch.DecodeDelay([]byte(stored))
	if got := fmt.Sprint(r.DelayReadings); err != nil ||
		got != "{1 9000 90.5 5 1000 [{8000 3900 280 16 false}] [900 1000] [] 0 [] 0 false}" {
		t.Errorf("version 1 reads as %s, %v", got, err)
	}
	var newer *cluster.NewerFormatError
	if _, err := brokerwatch.DecodeDelay([]byte(`{"version":2}`)); !errors.As(err, &newer) {
		t.Errorf("version 2 gives %v", err)
	}
	for payload, want := range map[string]string{`{"version":1,"probe":-1}`: "probe=-1",
		`{"version":1,"probe":"x"}`: "decode", strings.Repeat(" ", 70_000): "the limit is 65536"} {
		if _, err := brokerwatch.DecodeDelay([]byte(payload)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.30q gives %v, want %q", payload, err, want)
		}
	}
}
