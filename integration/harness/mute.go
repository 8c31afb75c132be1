package harness

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

// Ports that a broker connects to.
const (
	MetadataPort = 2181
	BrokerPort   = 6650
)

// Mute drops what the broker sends to a port of other hosts, until undo is called or the test ends. It needs what Link
// needs.
func (b *Broker) Mute(t testing.TB, port int) (undo func()) {
	t.Helper()
	link := b.Link(t)
	rule := func(action string) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := onHost(ctx, link.inside(fmt.Sprintf("iptables %s OUTPUT -o eth0 -p tcp --dport %d -j DROP", action,
				port))...)
			return err
		}
	}
	return b.cluster.inject(t, fmt.Sprintf("muting %s on port %d", b.Name, port), rule("-I"), rule("-D"))
}

// Isolate drops all IP packets to and from the broker, as for a host that a cloud has lost: no connection is reset or
// refused. That lasts until undo is called or the test ends. It needs what Link needs.
func (b *Broker) Isolate(t testing.TB) (undo func()) {
	t.Helper()
	link := b.Link(t)
	rules := func(action string) func(context.Context) error {
		return func(ctx context.Context) error {
			_, out := onHost(ctx, link.inside("iptables "+action+" OUTPUT -o eth0 -j DROP")...)
			_, in := onHost(ctx, link.inside("iptables "+action+" INPUT -i eth0 -j DROP")...)
			return errors.Join(out, in)
		}
	}
	return b.cluster.inject(t, "the isolation of "+b.Name, rules("-I"), rules("-D"))
}
