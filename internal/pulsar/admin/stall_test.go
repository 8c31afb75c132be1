package admin_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
	"github.com/ballast-lb/ballast/topics/access"
)

// A real broker's answer to the frame of a PING.
var ping, pong = []byte("\x00\x00\x00\x09\x00\x00\x00\x05\x08\x12\x92\x01\x00"),
	[]byte("\x00\x00\x00\x09\x00\x00\x00\x05\x08\x13\x9a\x01\x00")

func TestStallIsTheTimeUntilTheClientPortAnswers(t *testing.T) {
	const pause = 300 * time.Millisecond
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()
	for key, answer := range map[string]func(net.Conn) error{
		"brokerServicePort": func(conn net.Conn) error {
			got := make([]byte, len(ping))
			if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, ping) {
				return fmt.Errorf("got %x: %w", got, err)
			}
			_, err := conn.Write(pong)
			return err
		},
		"brokerServicePortTls": func(conn net.Conn) error { return tls.Server(conn, certified.TLS).Handshake() },
	} {
		t.Run(key, func(t *testing.T) {
			service, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer service.Close()
			answered := make(chan error, 1)
			go func() {
				conn, err := service.Accept()
				if err == nil {
					defer conn.Close()
					time.Sleep(pause)
					err = answer(conn)
				}
				answered <- err
			}()
			f := fake.New(t)
			port := func(a net.Addr) int { return a.(*net.TCPAddr).Port }
			f.On("GET /admin/v2/brokers/configuration/runtime", fake.Text(200, fmt.Sprintf(
				`{"clusterName":"c","webServicePort":"Optional[%d]",%q:"Optional[%d]"}`,
				port(f.Listener.Addr()), key, port(service.Addr()))))
			c := newClient(t, webclient.Options{TLS: access.TLS{AllowInsecure: true}}, f.URL)
			if took, err := c.ProbePort(t.Context(), f.ID()); err != nil || took.Stall < pause/2 || took.RoundTrip <= 0 {
				t.Fatalf("it stalled for %v: %v", took, err)
			}
			if err := <-answered; err != nil {
				t.Error(err)
			}
			if _, err := c.ProbePort(t.Context(), "127.0.0.1:1"); err == nil {
				t.Error("a broker with another web service port was taken to have the same client port")
			}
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
