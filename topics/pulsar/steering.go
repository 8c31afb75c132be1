package pulsar

import (
	"context"
	"net/url"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"
)

// Broker is where one broker is reached.
type Broker struct {
	Admin   *url.URL // its web address
	Service string   // host:port of its binary protocol, with TLS if Options.ServiceURL has it; "" = none
	// Direct reports that Options.ServiceURL is known to name brokers, not a proxy. Otherwise Service is used only after
	// a connection to a broker has shown this, or when Options.ServiceURL fails.
	Direct bool
}

const (
	steerEvery = 2 * time.Second        // for the lookups that the library makes by itself, to reconnect
	steerFresh = 500 * time.Millisecond // how long an answer is reused
	steerWait  = 2 * time.Second        // how long opening a topic waits for an answer
)

// steering shares the calls of Options.Responsive.
type steering struct {
	calls singleflight.Group
	ended atomic.Pointer[time.Time] // the last call
}

// steer points lookups and admin requests at a broker that answers now. If there is none, they stay as they are.
func (l *Log) steer(ctx context.Context) {
	ended := l.steering.ended.Load()
	if l.options.Responsive == nil || ended != nil && time.Since(*ended) < steerFresh {
		return
	}
	done := make(chan struct{})
	l.work.Go(func() {
		defer close(done)
		_, _, _ = l.steering.calls.Do("", l.findResponsive) // it logs its error
	})
	select {
	case <-done:
	case <-time.After(steerWait):
	case <-ctx.Done():
	}
}

func (l *Log) findResponsive() (any, error) {
	b, err := l.options.Responsive(l.ctx)
	now := time.Now()
	defer l.steering.ended.Store(&now)
	if err != nil {
		l.logger.Debug("cannot find a responsive broker for lookups", "error", err)
		return nil, err
	}
	if l.options.ListenerName != "" { // the broker's default port may be out of reach
		b.Service = ""
	}
	l.taps.hosts.prefer(b)
	l.admin.Prefer(b.Admin)
	return nil, nil
}

func (l *Log) keepSteering() {
	for elapse(l.ctx, steerEvery) {
		l.steer(l.ctx)
	}
}
