package admin_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
	"github.com/ballast-lb/ballast/topics/access"
)

// A real broker's answer to the frame of a PING.
var ping, pong = []byte("\x00\x00\x00\x09\x00\x00\x00\x05\x08\x12\x92\x01\x00"),
	[]byte("\x00\x00\x00\x09\x00\x00\x00\x05\x08\x13\x9a\x01\x00")

// onePort is a network in memory with one open port beside the web service. Connecting takes a millisecond.
type onePort struct {
	http.RoundTripper
	address string
	serve   func(net.Conn)
}

func (p onePort) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	time.Sleep(time.Millisecond)
	if address != p.address {
		return nil, fmt.Errorf("nobody listens at %s", address)
	}
	client, server := net.Pipe()
	go p.serve(server)
	return client, nil
}

func TestStallIsTheTimeUntilTheClientPortAnswers(t *testing.T) {
	const pause = 300 * time.Millisecond
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()
	certificate := certified.TLS.Clone()
	certificate.SessionTicketsDisabled = true // nobody would read them, and a pipe has no buffer
	for key, answer := range map[string]func(net.Conn) error{
		"brokerServicePort": func(conn net.Conn) error {
			got := make([]byte, len(ping))
			if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, ping) {
				return fmt.Errorf("got %x: %w", got, err)
			}
			_, err := conn.Write(pong)
			return err
		},
		"brokerServicePortTls": func(conn net.Conn) error { return tls.Server(conn, certificate).Handshake() },
	} {
		t.Run(key, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				answered := make(chan error, 2)
				serve := func(conn net.Conn) {
					defer conn.Close()
					time.Sleep(pause)
					answered <- answer(conn)
				}
				web := inMemory(t, fake.Text(200, fmt.Sprintf(
					`{"clusterName":"c","webServicePort":"Optional[8080]",%q:"Optional[6650]"}`, key)))
				c := newClient(t, webclient.Options{Transport: onePort{web, "a:6650", serve}}, "http://a:8080")
				c.Options.TLS = access.TLS{AllowInsecure: true} // New refuses it beside a transport
				if took, err := c.ProbePort(t.Context(), "a:8080"); err != nil || took.Stall < pause/2 || took.RoundTrip <= 0 {
					t.Fatalf("it stalled for %v: %v", took, err)
				}
				if err := <-answered; err != nil {
					t.Error(err)
				}
				if _, err := c.ProbePort(t.Context(), "a:1"); err == nil {
					t.Error("a broker with another web service port was taken to have the same client port")
				}
			})
		})
	}
}

func TestABrokerWithOtherPortsThanItsPeersIsProbed(t *testing.T) {
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts, and nothing answers
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	peer, starved := broker(t), fake.New(t)
	starved.On("GET /admin/v2/brokers/configuration/runtime", fake.Text(200, fmt.Sprintf(
		`{"clusterName":"c","webServicePort":"Optional[%d]","brokerServicePort":"Optional[%d]"}`,
		starved.Listener.Addr().(*net.TCPAddr).Port, frozen.Addr().(*net.TCPAddr).Port)))
	c := newClient(t, webclient.Options{}, peer.URL)
	if _, err := c.RuntimeConfigOf(t.Context(), starved.ID()); err != nil {
		t.Fatal(err)
	}
	if took, err := c.ProbePort(t.Context(), starved.ID()); err != nil || took.Stall < time.Second {
		t.Errorf("it stalled for %v: %v", took.Stall, err)
	}
}
