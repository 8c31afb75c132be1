package chaos

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const (
	// serviceAddress is the cluster's own address, which leads to a registered broker.
	serviceAddress = "pulsar:8080"
	// everyBroker stands for all brokers in network.cut.
	everyBroker = "*"

	calmRoundTrip  = 400 * time.Microsecond
	connectTimeout = 5 * time.Second
	// The threads of a broker that has all its CPU take so long to react, when it has some to spare and when it is full.
	calmStall, fullStall = 2 * time.Millisecond, 80 * time.Millisecond
)

// network connects one process to the cluster, without sockets. It carries the requests of the admin client, the
// connections to the brokers' ports, and the event log.
type network struct {
	run   *run
	name  string // of the process
	admin http.Handler

	mu         sync.Mutex
	killed     bool
	cut        string    // the broker that it cannot reach, everyBroker, or ""
	cutAt      time.Time // since when
	publishers map[*publisher]bool
}

var errKilled = errors.New("the process was killed")

func newNetwork(r *run, name string) *network {
	n := &network{run: r, name: name, publishers: map[*publisher]bool{}}
	n.admin = n.adminAPI()
	return n
}

// cutOff drops all packets to a broker or to everyBroker. "" ends that.
func (n *network) cutOff(broker string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut, n.cutAt = broker, time.Now()
}

// kill closes all connections, as the kernel does for a killed process. Nothing that the process does has any effect
// afterwards.
func (n *network) kill() {
	n.mu.Lock()
	n.killed = true
	n.mu.Unlock()
	n.dropPublishers()
}

func (n *network) isKilled() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.killed
}

// reaches reports whether packets get to a broker's host.
func (n *network) reaches(c *conditions, broker string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.killed && n.cut != everyBroker && n.cut != broker && !c.lostHosts[broker]
}

// await waits until the conditions are as wanted, and returns them.
func (n *network) await(ctx context.Context, wanted func(*conditions) bool) (*conditions, error) {
	for !n.isKilled() {
		if c := n.run.conditions.Load(); wanted(c) {
			return c, nil
		}
		if err := sleep(ctx, tick); err != nil {
			return nil, err
		}
	}
	return nil, errKilled
}

func sleep(ctx context.Context, d time.Duration) error { return cluster.SystemClock{}.Sleep(ctx, d) }

// latency returns how long a packet takes to a broker and back, and how long the broker's threads take to react. Both
// vary by a fifth with the seed, the time and the purpose, so that hardly any two things happen at the same instant.
func (n *network) latency(b simulate.BrokerTruth, purpose string) (roundTrip, stall time.Duration) {
	roundTrip, stall = calmRoundTrip, calmStall
	switch b.Full {
	case simulate.Link:
		roundTrip += n.run.schedule.Cluster.LinkQueue
	case simulate.CPU:
		stall = fullStall
	}
	h := fnv.New64a()
	for _, part := range [...]string{n.name, b.ID, purpose} {
		h.Write([]byte(part))
	}
	jitter := 0.8 + 0.4*simulate.NewRand(n.run.schedule.drawSeed()^h.Sum64(), uint64(time.Now().UnixNano())).Float64()
	return time.Duration(jitter * float64(roundTrip)), time.Duration(jitter * float64(stall) / (1 - b.Starved))
}

// connect waits for the kernel of a broker's host to accept a connection, which it does even for a frozen process.
func (n *network) connect(ctx context.Context, broker string) (b simulate.BrokerTruth, err error) {
	c := n.run.conditions.Load()
	if !n.reaches(c, broker) {
		ctx, cancel := context.WithTimeout(ctx, connectTimeout)
		defer cancel()
		c, err = n.await(ctx, func(c *conditions) bool { return n.reaches(c, broker) })
	}
	if err == nil {
		if b = c.broker(broker); !b.Up {
			err = syscall.ECONNREFUSED
		}
	}
	if err != nil {
		return b, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	return b, nil
}

// ask waits until a broker has received a request and has time for it.
func (n *network) ask(ctx context.Context, broker, purpose string) error {
	b, err := n.connect(ctx, broker)
	if err != nil {
		return err
	}
	roundTrip, stall := n.latency(b, purpose)
	if err := sleep(ctx, roundTrip+2*stall); err != nil {
		return err
	}
	c, err := n.await(ctx, func(c *conditions) bool {
		b := c.broker(broker)
		return n.reaches(c, broker) && (b.Running || !b.Up)
	})
	if err == nil && !c.broker(broker).Up {
		return syscall.ECONNRESET
	}
	return err
}

// sentKey is that of the time in a request's context at which it was sent. A frozen broker can hold it for minutes.
type sentKey struct{}

func sentAt(r *http.Request) time.Duration { return r.Context().Value(sentKey{}).(time.Duration) }

// RoundTrip implements http.RoundTripper.
func (n *network) RoundTrip(r *http.Request) (response *http.Response, err error) {
	defer func() {
		if p := recover(); p == any(http.ErrAbortHandler) {
			err = io.EOF
		} else if p != nil {
			panic(p)
		}
	}()
	served := r.WithContext(context.WithValue(r.Context(), sentKey{}, now()))
	if served.Host = r.URL.Host; served.Host == serviceAddress {
		served.Host = findBroker(n.run.conditions.Load().brokers, func(b simulate.BrokerTruth) bool {
			return b.Registered
		}).ID
	}
	purpose, _, _ := strings.Cut(r.URL.Path, metadataProbe) // the rest is not seeded
	if err := errors.Join(n.ask(r.Context(), served.Host, purpose), n.run.catchUp()); err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	n.handlerOf(served).ServeHTTP(w, served)
	if _, err := n.await(r.Context(), func(c *conditions) bool { return n.reaches(c, served.Host) }); err != nil {
		return nil, err
	}
	response = w.Result()
	response.Request = r
	return response, r.Context().Err()
}

// DialContext connects to a port of a broker.
func (n *network) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", address, err)
	}
	b, err := n.connect(ctx, host+":8080")
	if err != nil {
		return nil, err
	}
	roundTrip, stall := n.latency(b, address)
	return &port{broker: b, answersIn: roundTrip + stall}, sleep(ctx, roundTrip)
}

// port is a connection on which a broker answers a PING. It has only the methods that the admin client uses.
type port struct {
	net.Conn
	broker    simulate.BrokerTruth
	answersIn time.Duration
	deadline  time.Time
}

func (p *port) Read(b []byte) (int, error) {
	if left := time.Until(p.deadline); !p.broker.Running || left < p.answersIn {
		time.Sleep(left)
		return 0, os.ErrDeadlineExceeded
	}
	time.Sleep(p.answersIn)
	return len(b), nil
}

func (p *port) SetDeadline(t time.Time) error {
	p.deadline = t
	return nil
}

func (p *port) Write(b []byte) (int, error) { return len(b), nil }
func (p *port) Close() error                { return nil }
func (p *port) RemoteAddr() net.Addr        { return &net.UnixAddr{Name: p.broker.ID} } // any address that keeps a name
