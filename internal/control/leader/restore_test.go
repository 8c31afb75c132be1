package leader_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/topics"
)

// oldBrokers apply a dynamic value a second later, if it is still set then, and ignore its deletion, as Pulsar 3.0.4.
type oldBrokers struct {
	named
	version    string
	dynamic    map[string]string
	written    time.Time
	runtime    map[string]map[string]string // by broker; nil = it is dead
	deaf       string                       // a broker that applies nothing
	failDelete error
	failSet    error
}

func newOldBrokers(t *testing.T) (*oldBrokers, *leader.TakeOvers, topics.Log) {
	log := topics.NewMemory(topics.MemoryOptions{})
	t.Cleanup(func() { _ = log.Close() })
	c := &oldBrokers{version: "3.0.4", dynamic: map[string]string{}, runtime: map[string]map[string]string{
		"b1": {shedding: "true", interval: "15"}, "b2": {shedding: "true", interval: "15"}, "dead": nil}}
	takeOvers := leader.NewTakeOvers(log, c, "one", time.Now)
	takeOvers.RuntimeOf = func(_ context.Context, id string) (map[string]string, error) {
		if c.runtime[id] == nil {
			return nil, errors.New("connection refused")
		}
		return maps.Clone(c.runtime[id]), nil
	}
	return c, takeOvers, log
}

func (c *oldBrokers) apply() {
	for id, config := range c.runtime {
		if config != nil && id != c.deaf && time.Since(c.written) >= time.Second {
			maps.Copy(config, c.dynamic)
		}
	}
}

func (c *oldBrokers) settle() {
	time.Sleep(time.Second)
	c.apply()
}

func (c *oldBrokers) BrokerIDs(context.Context) ([]string, error) {
	c.apply()
	return slices.Sorted(maps.Keys(c.runtime)), nil
}

func (c *oldBrokers) Brokers(context.Context) ([]balance.Broker, error) {
	return []balance.Broker{{ID: "b1", Version: c.version}}, nil
}

func (c *oldBrokers) DynamicConfig(context.Context) (map[string]string, error) {
	return maps.Clone(c.dynamic), nil
}

func (c *oldBrokers) SetDynamicConfig(_ context.Context, key, value string) error {
	if c.failSet == nil {
		c.dynamic[key], c.written = value, time.Now()
	}
	return c.failSet
}

func (c *oldBrokers) DeleteDynamicConfig(_ context.Context, key string) error {
	if c.failDelete == nil {
		delete(c.dynamic, key)
	}
	return c.failDelete
}

func TestRestoreOnBrokersThatIgnoreDeletion(t *testing.T) {
	type step func(*testing.T, *oldBrokers, *leader.TakeOvers)
	begin := func(t *testing.T, c *oldBrokers, takeOvers *leader.TakeOvers) {
		if _, err := takeOvers.Begin(t.Context()); err != nil {
			t.Fatal(err)
		}
		if c.settle(); c.runtime["b2"][shedding] != "false" {
			t.Fatalf("after the take-over: %v", c.runtime)
		}
	}
	crash := func(t *testing.T, c *oldBrokers, takeOvers *leader.TakeOvers) {
		c.failDelete = errors.New("connection reset")
		if _, err := takeOvers.Undo(t.Context()); !errors.Is(err, c.failDelete) {
			t.Fatalf("error %v", err)
		}
		c.failDelete = nil
	}
	cutShort := func(t *testing.T, c *oldBrokers, takeOvers *leader.TakeOvers) {
		c.failSet = errors.New("connection reset")
		if _, err := takeOvers.Begin(t.Context()); !errors.Is(err, c.failSet) {
			t.Fatalf("error %v", err)
		}
		c.failSet = nil
	}
	deaf := func(t *testing.T, c *oldBrokers, takeOvers *leader.TakeOvers) {
		c.deaf = "b2"
		if _, err := takeOvers.Undo(t.Context()); err == nil || !strings.Contains(err.Error(), " on b2: restart") {
			t.Fatalf("error %v, want b2 named", err)
		}
		c.deaf = ""
	}
	for name, steps := range map[string][]step{
		"stop":                         {begin},
		"failover":                     {begin, begin},
		"crash before the deletion":    {begin, crash},
		"crash, then another leader":   {begin, crash, begin},
		"the next leader crashes too":  {begin, crash, cutShort},
		"and a third one takes over":   {begin, crash, cutShort, begin},
		"a broker does not follow":     {begin, deaf},
		"an operator deleted the keys": {begin, func(_ *testing.T, c *oldBrokers, _ *leader.TakeOvers) { clear(c.dynamic) }},
		"brokers disagree": {func(_ *testing.T, c *oldBrokers, _ *leader.TakeOvers) {
			c.runtime["b1"][shedding] = "false"
		}, begin},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, takeOvers, _ := newOldBrokers(t)
				for _, step := range steps {
					step(t, c, takeOvers)
				}
				_, err := takeOvers.Undo(t.Context())
				if b2 := c.runtime["b2"]; err != nil || len(c.dynamic) > 0 || b2[shedding] != "true" || b2[interval] != "15" {
					t.Errorf("error %v, dynamic %v, runtime %v", err, c.dynamic, c.runtime)
				}
			})
		})
	}
}

func TestRestoreFromRecordWithoutEffectiveValues(t *testing.T) {
	for version, stuck := range map[string]bool{"3.0.4": true, "3.0.4.2": true, "3.1.3": true, "3.2.2": true,
		"3.0.5": false, "3.0.10": false, "3.2.3": false, "4.2.4": false} {
		c, takeOvers, log := newOldBrokers(t)
		c.version, c.dynamic[shedding] = version, "false"
		pub, err := log.Publisher(t.Context(), topics.Takeover, topics.PublishOptions{})
		if err != nil {
			t.Fatal(err)
		}
		_, err = pub.Publish(t.Context(), "town",
			[]byte(`{"version":1,"found":{"`+shedding+`":null},"set":{"`+shedding+`":"false"},"released":false}`))
		if err = errors.Join(err, pub.Close()); err != nil {
			t.Fatal(err)
		}
		_, err = takeOvers.Undo(t.Context())
		if len(c.dynamic) > 0 || (err != nil) != stuck || stuck && !strings.Contains(err.Error(), "update-dynamic-config") {
			t.Errorf("%s: error %v, dynamic %v", version, err, c.dynamic)
		}
	}
}

// A topic below its compaction threshold keeps superseded records.
func TestOnlyTheLatestTakeOverCounts(t *testing.T) {
	const record = `{"version":1,"found":{"` + shedding + `":"true"},"set":{"` + shedding + `":"false"}}`
	for want, payloads := range map[string][]string{"true": {`{"version":3}`, `[`, record}, "false": {record, ""}} {
		c, takeOvers, log := newOldBrokers(t)
		c.dynamic[shedding] = "false"
		pub, err := log.Publisher(t.Context(), topics.Takeover, topics.PublishOptions{})
		for i := 0; i < len(payloads) && err == nil; i++ {
			_, err = pub.Publish(t.Context(), "town", []byte(payloads[i]))
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := takeOvers.Undo(t.Context()); errors.Join(err, pub.Close()) != nil || c.dynamic[shedding] != want {
			t.Errorf("after %q: error %v, dynamic %v", payloads, err, c.dynamic)
		}
	}
}
