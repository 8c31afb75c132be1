package pulsar

import (
	"context"
	"log/slog"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

func atOnce() time.Duration { return 0 }

func (b *fakeBroker) host() string { return strings.TrimPrefix(b.service, "pulsar://") }

// steered opens a log at the first broker. Whichever broker responsive holds is the responsive one.
func steered(t *testing.T, first *fakeBroker, responsive *atomic.Pointer[fakeBroker], direct bool) *Log {
	l, err := Open(Options{ServiceURL: first.service, AdminURL: first.admin, Logger: slog.New(slog.DiscardHandler),
		Responsive: func(context.Context) (Broker, error) {
			b := responsive.Load()
			admin, err := url.Parse(b.admin)
			return Broker{Admin: admin, Service: b.host(), Direct: direct}, err
		}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestLookupsFollowTheResponsiveBroker(t *testing.T) {
	first, second, third := newFakeBroker(t, atOnce), newFakeBroker(t, atOnce), newFakeBroker(t, atOnce)
	var responsive atomic.Pointer[fakeBroker]
	l := steered(t, first, &responsive, true)
	for _, step := range [][2]*fakeBroker{{first, second}, {second, third}} {
		step[0].frozen.Store(true)
		responsive.Store(step[1])
		time.Sleep(steerFresh)
		lock, err := l.Publisher(t.Context(), topics.Leader, topics.PublishOptions{Exclusive: true})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := lock.Publish(t.Context(), "k", nil); err != nil || step[1].messages.Load() != 1 {
			t.Fatalf("the responsive broker has %d messages: %v", step[1].messages.Load(), err)
		}
		_ = lock.Close() // it never fails
	}
	if len(first.conns) > 0 {
		t.Error("a lookup went to the frozen broker")
	}
}

func TestLookupsStayWithAProxyUntilItFails(t *testing.T) {
	proxy, broker := newFakeBroker(t, atOnce), newFakeBroker(t, atOnce)
	var responsive atomic.Pointer[fakeBroker]
	responsive.Store(broker)
	l := steered(t, proxy, &responsive, false)
	l.steer(t.Context())
	hosts := &l.taps.hosts
	for _, step := range []struct {
		event string
		do    func()
		want  *fakeBroker
	}{
		{"the proxy connects", func() { hosts.connected(proxy.host()) }, proxy},
		{"the proxy fails", func() { hosts.failed(proxy.host()) }, broker},
		{"the broker fails too", func() { hosts.failed(broker.host()) }, proxy},
		{"a direct connection works", func() { hosts.connected(broker.host()) }, broker},
	} {
		step.do()
		if got := resolverOf(l.client).GetAddressList(); len(got) != 1 || got[0].Host != step.want.host() {
			t.Errorf("%s: lookups go to %v, want %s", step.event, got, step.want.host())
		}
	}
}
