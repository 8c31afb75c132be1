package reassign_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/reassign"
	"github.com/ballast-lb/ballast/tableview/ownership"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

const dead = "dead:8080"

type record = event.ServiceUnitStateData

// channel is the ownership log together with the brokers' view of it.
type channel struct {
	*topics.Memory
	t *testing.T
}

func newChannel(t *testing.T) channel {
	c := channel{topics.NewMemory(topics.MemoryOptions{}), t}
	t.Cleanup(func() { c.Close() })
	return c
}

// put writes as a broker. nil is a tombstone.
func (c channel) put(bundle string, d *record) {
	var payload []byte
	pub, err := c.Publisher(c.t.Context(), topics.ServiceUnitState, topics.PublishOptions{})
	if err == nil && d != nil {
		payload, err = json.Marshal(d)
	}
	if err == nil {
		_, err = pub.Publish(c.t.Context(), bundle, payload)
	}
	if err != nil {
		c.t.Error(err)
	}
}

// replay folds the log by Pulsar's rules.
func (c channel) replay() (view *ownership.Snapshot, history []ownership.Outcome) {
	fold := ownership.NewFold()
	sub, err := c.Subscribe(c.t.Context(), topics.ServiceUnitState, topics.SubscribeOptions{From: topics.Earliest})
	if err == nil {
		defer sub.Close()
		err = topics.CatchUp(c.t.Context(), sub, func(m topics.Message) {
			in := ownership.Message{Bundle: m.Key}
			if d, err := event.Decode[record](m.Payload); err == nil {
				in.Data = &d
			}
			history = append(history, fold.Apply(in))
		})
	}
	if err != nil {
		c.t.Error(err)
	}
	return fold.Snapshot(), history
}

// faultyLog delays and repeats a writer's events, or reports gaps to its reader.
type faultyLog struct {
	topics.Log
	rnd   *rand.Rand
	lossy bool
}

type slowPublisher struct {
	topics.Publisher
	rnd *rand.Rand
}

type lossySubscription struct{ *topics.MemorySubscription }

func (lossySubscription) Status() topics.Status { return topics.Status{Connected: true, Lost: 1} }

func (l faultyLog) Subscribe(ctx context.Context, topic string, o topics.SubscribeOptions) (topics.Subscription,
	error) {
	sub, err := l.Log.Subscribe(ctx, topic, o)
	if err == nil && l.lossy {
		sub = lossySubscription{sub.(*topics.MemorySubscription)}
	}
	return sub, err
}

func (l faultyLog) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	pub, err := l.Log.Publisher(ctx, topic, o)
	return slowPublisher{pub, l.rnd}, err
}

func (p slowPublisher) Publish(ctx context.Context, key string, payload []byte) (id topics.MessageID, err error) {
	for range 1 + p.rnd.IntN(2) { // a reconnect sends it again
		dawdle(p.rnd)
		id, err = p.Publisher.Publish(ctx, key, payload)
	}
	return id, err
}

func dawdle(rnd *rand.Rand) { time.Sleep(time.Duration(rnd.Int64N(int64(time.Second)))) }

func newWriter(log topics.Log, version string) *reassign.Writer {
	return &reassign.Writer{Log: log, Now: time.Now, Dead: func() []string { return []string{dead} },
		Version: func(context.Context, string) (string, error) { return version, nil }}
}

func refused(err error) bool {
	var no interface{ Refused() bool }
	return errors.As(err, &no)
}

// Two instances and Pulsar's leader reassign the same orphans, each to a broker of its own, with delayed and repeated
// events. Every bundle is taken from the dead broker exactly once, and never from a live one.
func TestRacingWritersAssignEachOrphanOnce(t *testing.T) {
	const orphans = 6
	wins, lost := map[string]int{}, 0
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			c := newChannel(t)
			for i := range orphans {
				d := record{State: event.Owned, DstBroker: dead, VersionID: int64(2 + i)}
				if i%3 == 0 {
					d.State, d.SourceBroker, d.DstBroker = event.Releasing, dead, "planned:8080"
				}
				c.put(fmt.Sprint(i), &d)
			}
			race(c, seed, orphans)
			_, history := c.replay()
			taken := map[string]int{}
			for _, o := range history[orphans:] {
				if o.Keep {
					lost++
					continue
				}
				taken[o.Bundle]++
				wins[o.After.Owner()]++
				if taken[o.Bundle] > 1 || o.Gap != 0 || o.After.Data.SourceBroker != dead {
					t.Errorf("seed %d: %+v follows %+v", seed, o.After.Data, o.Before.Data)
				}
			}
			if len(taken) != orphans {
				t.Errorf("seed %d: only %v have an owner", seed, taken)
			}
		})
	}
	if len(wins) != 3 || lost == 0 {
		t.Errorf("there was no race: the winners are %v, and %d events lost", wins, lost)
	}
}

func race(c channel, seed uint64, orphans int) {
	var writers sync.WaitGroup
	defer writers.Wait()
	for n, to := range []string{"first:8080", "second:8080"} {
		rnd := rand.New(rand.NewPCG(seed, uint64(n)))
		w := newWriter(faultyLog{Log: c, rnd: rnd}, "4.2.4")
		writers.Go(func() {
			for _, i := range rnd.Perm(orphans) {
				if err := w.Force(c.t.Context(), fmt.Sprint(i), dead, to); err != nil && !refused(err) {
					c.t.Errorf("seed %d: %v", seed, err)
				}
			}
		})
	}
	rnd := rand.New(rand.NewPCG(seed, 2))
	dawdle(rnd)
	view, _ := c.replay() // Pulsar's leader reads once, and then writes one event after the other
	for bundle, r := range view.All() {
		if r.Owner() == dead || r.State() == event.Releasing {
			dawdle(rnd)
			c.put(bundle, &record{State: event.Owned, SourceBroker: dead, DstBroker: "pulsar:8080", Force: true,
				VersionID: r.Data.VersionID + 1})
		}
	}
}

func TestABrokerThatReturnsDuringTheReadIsNotForced(t *testing.T) {
	c := newChannel(t)
	c.put("bundle", &record{State: event.Owned, DstBroker: dead, VersionID: 2})
	w := newWriter(c, "")
	w.Version = func(context.Context, string) (string, error) {
		w.Dead = func() []string { return nil }
		return "4.2.4", nil
	}
	err := w.Force(t.Context(), "bundle", dead, "a:8080")
	if _, history := c.replay(); !refused(err) || len(history) != 1 {
		t.Errorf("%d events: %v", len(history), err)
	}
}

func TestNothingIsWrittenInDoubt(t *testing.T) {
	owned := &record{State: event.Owned, DstBroker: dead, VersionID: 9}
	for name, tc := range map[string]struct {
		then    *record // arrives after the writer has first read the channel
		lossy   bool
		version string
	}{
		"a tombstone":     {version: "4.2.4"},
		"another owner":   {&record{State: event.Owned, DstBroker: "b:8080", VersionID: 9}, false, "4.2.4"},
		"a split":         {&record{State: event.Splitting, SourceBroker: dead, VersionID: 9}, false, "4.2.4"},
		"an assignment":   {&record{State: event.Assigning, DstBroker: dead, VersionID: 9}, false, "4.2.4"},
		"lost events":     {owned, true, "4.2.4"},
		"a newer release": {owned, false, "6.0.0"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newChannel(t)
			c.put("bundle", &record{State: event.Owned, DstBroker: dead, VersionID: 2})
			w := newWriter(faultyLog{c, rand.New(rand.NewPCG(1, 1)), tc.lossy}, tc.version)
			unknown := w.Force(t.Context(), "unknown", dead, "a:8080")
			c.put("bundle", tc.then)
			time.Sleep(time.Second)
			forced, released := w.Force(t.Context(), "bundle", dead, "a:8080"), w.Release(t.Context(), "bundle", dead, "a:8080")
			if _, history := c.replay(); !refused(unknown) || !refused(forced) || !refused(released) || len(history) != 2 {
				t.Errorf("%s: %d events, and the errors %v, %v, %v", name, len(history), unknown, forced, released)
			}
		})
	}
}

func TestALiveBrokerIsForcedOnlyInAReleaseWithoutTransactions(t *testing.T) {
	for _, noCoordinators := range []bool{false, true} {
		for _, present := range []record{{State: event.Owned, DstBroker: "live:8080", VersionID: 2},
			{State: event.Releasing, SourceBroker: "live:8080", DstBroker: "b:8080", VersionID: 3},
			{State: event.Releasing, SourceBroker: "live:8080", DstBroker: "a:8080", VersionID: 3}} {
			c := newChannel(t)
			c.put("bundle", &present)
			w := newWriter(c, "4.2.4")
			w.NoCoordinators = func(context.Context, string) bool { return noCoordinators }
			err := w.Force(t.Context(), "bundle", "live:8080", "a:8080")
			if (err == nil) != (noCoordinators && present.DstBroker == "a:8080") {
				t.Errorf("%s, no coordinators %v: %v", present.State, noCoordinators, err)
			}
		}
	}
}

func TestNothingIsTakenFromABrokerThatIsCutOff(t *testing.T) {
	c := newChannel(t)
	c.put("owned", &record{State: event.Owned, DstBroker: "live:8080", VersionID: 2})
	c.put("asked", &record{State: event.Releasing, SourceBroker: "live:8080", DstBroker: "a:8080", VersionID: 3})
	w := newWriter(c, "4.2.4")
	w.NoCoordinators, w.Await = func(context.Context, string) bool { return true }, c.await
	w.CutOff = func(broker string) bool { return broker == "live:8080" }
	for i, err := range []error{w.Release(t.Context(), "owned", "live:8080", "a:8080"),
		w.Force(t.Context(), "asked", "live:8080", "a:8080"),
		w.Disconnect(t.Context(), cluster.Handover{Bundle: "owned", Source: "live:8080", Destination: "a:8080"})} {
		if _, history := c.replay(); !refused(err) || len(history) != 2 {
			t.Errorf("write %d: %d events: %v", i, len(history), err)
		}
	}
}

func TestAFinishedMoveDoesNotRefuseTheNextOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChannel(t)
		c.put("first", &record{State: event.Owned, DstBroker: "live:8080", VersionID: 2})
		c.put("second", &record{State: event.Releasing, SourceBroker: "live:8080", DstBroker: "a:8080", VersionID: 3})
		w := newWriter(c, "4.2.4")
		w.NoCoordinators = func(ctx context.Context, _ string) bool { return ctx.Err() == nil }
		ctx, cancel := context.WithCancel(t.Context())
		released := w.Release(ctx, "first", "live:8080", "a:8080")
		cancel()
		if err := errors.Join(released, w.Force(t.Context(), "second", "live:8080", "a:8080")); err != nil {
			t.Error(err)
		}
	})
}

// flakyLog has publishers that take a second for an event. The first one never delivers the bundle "lost".
type flakyLog struct {
	topics.Log
	opened []*flakyPublisher
	hang   chan struct{} // Subscribe waits until it is closed; nil = it does not wait
}

type flakyPublisher struct {
	topics.Publisher
	broken bool
	closed atomic.Bool
}

func (l *flakyLog) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	pub, err := l.Log.Publisher(ctx, topic, o)
	l.opened = append(l.opened, &flakyPublisher{Publisher: pub, broken: len(l.opened) == 0})
	return l.opened[len(l.opened)-1], err
}

func (l *flakyLog) Subscribe(ctx context.Context, name string, o topics.SubscribeOptions) (topics.Subscription, error) {
	if l.hang != nil {
		<-l.hang
	}
	return l.Log.Subscribe(ctx, name, o)
}

func (p *flakyPublisher) Publish(ctx context.Context, key string, payload []byte) (topics.MessageID, error) {
	if p.broken && key == "lost" {
		<-ctx.Done()
		return topics.MessageID{}, ctx.Err()
	}
	time.Sleep(time.Second)
	return p.Publisher.Publish(ctx, key, payload)
}

func (p *flakyPublisher) Close() error {
	p.closed.Store(true)
	return p.Publisher.Close()
}

func TestAFailedPublisherIsReplacedAfterItsEventsHaveEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChannel(t)
		c.put("lost", &record{State: event.Owned, DstBroker: dead, VersionID: 2})
		c.put("other", &record{State: event.Owned, DstBroker: dead, VersionID: 2})
		log := &flakyLog{Log: c}
		w := newWriter(log, "4.2.4")
		other := make(chan error)
		time.AfterFunc(4500*time.Millisecond, func() { other <- w.Force(t.Context(), "other", dead, "a:8080") })
		if err := w.Force(t.Context(), "lost", dead, "a:8080"); err == nil || refused(err) {
			t.Errorf("an event without a receipt ended with %v", err)
		}
		if err := errors.Join(<-other, w.Force(t.Context(), "lost", dead, "a:8080")); err != nil {
			t.Fatal(err)
		}
		if len(log.opened) != 2 || !log.opened[0].closed.Load() || log.opened[1].closed.Load() {
			t.Errorf("of %d publishers, the first should be closed and the second open", len(log.opened))
		}
	})
}

func TestTheChannelIsOpenedOnlyAfterAnUpgradeToATestedVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, version := newChannel(t), "4.0.6"
		c.put("bundle", &record{State: event.Owned, DstBroker: dead, VersionID: 2})
		log := &flakyLog{Log: c}
		w := newWriter(log, "")
		w.Version = func(context.Context, string) (string, error) { return version, nil }
		if err := w.Force(t.Context(), "bundle", dead, "a:8080"); !refused(err) || len(log.opened) > 0 {
			t.Errorf("%d publishers on %s: %v", len(log.opened), version, err)
		}
		version = "4.0.9.2"
		time.Sleep(time.Second)
		if err := w.Force(t.Context(), "bundle", dead, "a:8080"); err != nil {
			t.Error(err)
		}
	})
}

func TestAWriteThatWaitsForAnotherCanBeCanceled(t *testing.T) {
	for _, slow := range []string{"channel", "version", "coordinators"} {
		synctest.Test(t, func(t *testing.T) {
			c, hang := newChannel(t), make(chan struct{})
			c.put("bundle", &record{State: event.Releasing, SourceBroker: "live:8080", DstBroker: "a:8080", VersionID: 3})
			log := &flakyLog{Log: c}
			w := newWriter(log, "4.2.4")
			w.NoCoordinators = func(context.Context, string) bool { <-hang; return true }
			switch slow {
			case "channel":
				log.hang = hang
			case "version":
				w.Version = func(context.Context, string) (string, error) { <-hang; return "4.2.4", nil }
			}
			first := make(chan error)
			go func() { first <- w.Force(t.Context(), "bundle", "live:8080", "a:8080") }()
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := w.Force(ctx, "bundle", "live:8080", "a:8080"); !refused(err) {
				t.Errorf("behind a slow read of the %s: %v", slow, err)
			}
			close(hang)
			if err := <-first; err != nil {
				t.Errorf("the slow read of the %s: %v", slow, err)
			}
		})
	}
}
