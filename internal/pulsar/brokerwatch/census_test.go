package brokerwatch_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
)

// movedTopics are busy topics that a broker lists until they have moved. Each reading passes through a fault.
type movedTopics struct {
	stuck.Source
	count int
	moved bool
	fault func(r *stuck.Reading) error
}

func (m *movedTopics) ListTopics(context.Context, string, time.Duration) (all []stuck.Listed, _ error) {
	for i := 0; i < m.count && !m.moved; i++ {
		all = append(all, stuck.Listed{Topic: fmt.Sprint("t", i), Bundle: "b", Producers: 1, RateIn: 5,
			Subscriptions: []stuck.ListedSubscription{{Name: "s", Consumers: make([]stuck.Connection, 1)}}})
	}
	return all, nil
}

func (m *movedTopics) ReadTopic(context.Context, string, string) (*stuck.Reading, error) {
	n := time.Now().Unix()
	r := &stuck.Reading{Stored: n, Last: stuck.Position{Ledger: 1, Entry: n}, LedgerState: "LedgerOpened",
		Producers: []stuck.Connection{{Address: "a:1"}},
		Subscriptions: []stuck.Subscription{{Name: "s", Type: "Shared", Consumers: []stuck.Consumer{{Ready: true}},
			Backlog: 1, Delivered: n, Read: stuck.Position{Ledger: 1, Entry: n}}}}
	if err := m.fault(r); err != nil {
		return nil, err
	}
	return r, nil
}

func TestCensusPassesOnlyTopicsThatWork(t *testing.T) {
	with := func(change func(r *stuck.Reading)) func(*stuck.Reading) error {
		return func(r *stuck.Reading) error {
			change(r)
			return nil
		}
	}
	const stands = "did not show progress"
	for name, c := range map[string]struct {
		count int
		fault func(*stuck.Reading) error
		doubt string
	}{
		"healthy":          {3, with(func(*stuck.Reading) {}), ""},
		"nothing stored":   {3, with(func(r *stuck.Reading) { r.Stored = 7 }), stands},
		"no producers":     {3, with(func(r *stuck.Reading) { r.Producers = nil }), stands},
		"does not load":    {3, func(*stuck.Reading) error { return stuck.ErrNotLoaded }, stands},
		"cannot be read":   {3, func(*stuck.Reading) error { return errors.New("403") }, stands},
		"too many to read": {brokerwatch.MaxCensus + 1, nil, "over 1000 topics"},
		"no consumers": {3, with(func(r *stuck.Reading) { r.Subscriptions[0] = stuck.Subscription{Name: "s"} }),
			stands},
		"nothing dispatched": {3, with(func(r *stuck.Reading) {
			r.Subscriptions[0].Delivered, r.Subscriptions[0].Read = 0, stuck.Position{Ledger: 1}
		}), stands},
		"a pause would be hidden": {3, with(func(r *stuck.Reading) {
			r.Producers = append(r.Producers, stuck.Connection{Address: "b:1"})
		}), "share all their topics"},
	} {
		synctest.Test(t, func(t *testing.T) {
			source, began := &movedTopics{count: c.count, fault: c.fault}, time.Now()
			census := brokerwatch.Census{Source: source,
				OwnerOf: func(context.Context, string) (string, error) { return "new", nil }}
			census.Take(t.Context(), []string{"old"})
			source.moved = true
			err := census.Verify(t.Context(), []string{"old", "new"})
			if (err == nil) != (c.doubt == "") || !strings.Contains(fmt.Sprint(err), c.doubt) ||
				err == nil && time.Since(began) != 2*time.Second {
				t.Errorf("%s: %v after %v, want %q", name, err, time.Since(began), c.doubt)
			}
		})
	}
}
