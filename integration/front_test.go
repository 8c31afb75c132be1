//go:build integration

package integration

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"

	"github.com/ballast-lb/ballast/integration/harness"
)

// frontOf returns a local address that stands in for the brokers' Service: it relays each connection to a port of the
// next running broker.
func frontOf(t *testing.T, c *harness.Cluster, port uint16) string {
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background()) // clients close after the test's own context has ended
	var serving sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		listener.Close()
		serving.Wait()
	})
	serving.Go(func() {
		for turn := 0; ; turn++ {
			in, err := listener.AcceptTCP()
			if err != nil {
				return
			}
			live := c.Live() // the tests always leave one
			serving.Go(func() { relayTo(ctx, in, netip.AddrPortFrom(live[turn%len(live)].IP, port)) })
		}
	})
	return listener.Addr().String()
}
