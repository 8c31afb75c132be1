//go:build integration

package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// witnessRig is a cluster with Go clients under one instance.
type witnessRig struct {
	c        *harness.Cluster
	ns       string
	load     *traffic.Run
	instance *program
	address  string // of its metrics
	leader   *harness.Broker
	victim   *harness.Broker
	other    *harness.Broker
}

// One cluster sees the faults that can mislead the two witnesses of a death. Any subtest can be selected.
func TestWitnesses(t *testing.T) {
	full(t)
	r := &witnessRig{c: pool.Fresh(t, crashOptions()), address: controlplane.FreeAddress(t)}
	r.ns = r.c.CreateNamespace(t, 6)
	r.c.Place(t, r.ns, r.c.Brokers()...)
	leader, followers := pulsarRoles(t, r.c)
	r.leader, r.victim, r.other = leader, followers[0], followers[1]
	placeSystemBundles(t, r.c, leader)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: r.c.Bundles(t, r.ns), TopicsPerBundle: 1, Rate: 12})
	r.load = traffic.Start(t, r.c.ServiceURL(), layout, traffic.Options{Size: 32 << 10, Scheduled: true})
	r.load.AwaitFlow(t)
	r.instance = launchAs(t, firstGroup, slices.Concat([]string{"run", "--mode", "govern", "--take-over"},
		everywhere(r.c), settings("ballastHttpListenAddress="+r.address))...)
	keepLogOf(t, r.instance)
	r.instance.says(t, "took over", 3*time.Minute)
	awaitCycles(t, r.address, 1)
	t.Run("cut-off", r.cutOff)
	t.Run("proxy", r.behindAProxy)
	t.Run("stopping", r.crashWhileStopping)
	requireNoLoss(t, r.load)
}

// cutOff separates a broker with a full link from Pulsar's leader. Once its producer is gone, it also misses
// handshakes. Nothing takes its bundles while it is registered. Ballast learns the limit of that link and
// empties the broker afterwards, so the victim of the crash is another one.
func (r *witnessRig) cutOff(t *testing.T) {
	r.c.Place(t, r.ns, r.c.Brokers()...)
	awaitDelivery(t, r.load)
	channel, err := connect(t, r.c).Subscribe(t.Context(), topics.ServiceUnitState, topics.SubscribeOptions{})
	if err != nil {
		t.Fatal(err)
	}
	link, mark := r.other.Link(t), len(r.instance.logFrom(0))
	undo := r.other.Separate(t, r.leader)
	link.Limit(t, 1.5e6, harness.ShortQueue) // its clients send 1 Mbit/s, which it stores and delivers
	defer link.Limit(t, 10e9, harness.DeepQueue)
	harness.Eventually(t, 3*time.Minute, "Pulsar's leader drops the producer", func(ctx context.Context) error {
		if has, err := r.hasProducer(ctx, r.other); err != nil || !has {
			return err
		}
		return errors.New("it is connected")
	})
	for _, silence := range []time.Duration{3 * time.Second, 4 * time.Second, 10 * time.Second} {
		back := firewall(t, fmt.Sprintf("-p tcp --syn -d %s -m owner --gid-owner %d -j DROP", r.other.IP, firstGroup))
		time.Sleep(silence)
		back()
		time.Sleep(3 * time.Second)
	}
	if ids, err := r.c.Registry(t.Context()); err != nil || !slices.Contains(ids, r.other.ID) || link.Drops(t) == 0 {
		t.Fatalf("%s should be among %v, with a full link: %v", r.other.ID, ids, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	for m, err := channel.Receive(ctx); err == nil; m, err = channel.Receive(ctx) {
		if d, err := event.Decode[event.ServiceUnitStateData](m.Payload); err == nil && d.SourceBroker == r.other.ID {
			t.Errorf("%s is taken from a live broker: %+v", m.Key, d)
		}
	}
	if strings.Contains(string(r.instance.logFrom(mark)), "a broker is dead") {
		t.Fatalf("%s counted as dead", r.other.ID)
	}
	r.instance.saysAfter(t, mark, "not reassigning", r.other.ID, "kept running")
	undo()
	link.Limit(t, 10e9, harness.DeepQueue)
	r.awaitProducer(t, r.other)
	requireOneOwner(t, r.c, r.ns)
}

// behindAProxy puts a transparent proxy between Ballast and a broker, while all brokers are well.
func (r *witnessRig) behindAProxy(t *testing.T) {
	reports := func(want float64, words ...string) {
		t.Helper()
		doctor := launchAs(t, firstGroup, append([]string{"doctor", "-o", "json"}, everywhere(r.c)...)...)
		doctor.wait(t)
		out, _ := doctor.text()
		if slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(out, word) }) {
			t.Errorf("doctor does not say %q:\n%s", words, out)
		}
		harness.Eventually(t, 150*time.Second, "the metric follows", func(context.Context) error {
			if got, found := scrapeBallast(t, r.address).value("ballast_reassignment_ready", ""); !found || got != want {
				return fmt.Errorf("it is %v, want %v", got, want)
			}
			return nil
		})
	}
	reports(1, "CRASH_REASSIGNED")
	back := firewall(t, fmt.Sprintf("-t nat -p tcp -d %s -m owner --gid-owner %d -j REDIRECT --to-ports %d",
		r.victim.IP, firstGroup, transparentProxy(t)))
	reports(0, "CRASH_LEFT_TO_PULSAR", "a proxy accepts")
	back()
	reports(1, "CRASH_REASSIGNED")
}

// crashWhileStopping crashes a broker while another has left the registry, but not yet the channel.
func (r *witnessRig) crashWhileStopping(t *testing.T) {
	r.c.Place(t, r.ns, r.leader, r.victim)
	r.awaitProducer(t, r.victim)
	awaitDelivery(t, r.load)
	time.Sleep(6 * time.Second) // Ballast sees the producers
	orphans := bundlesOf(t, r.c, r.ns, r.victim)
	r.other.StopUnnoticed(t, r.leader)
	r.load.TakeStalls()
	begun := time.Now()
	r.victim.Crash(t)
	r.instance.saysAfter(t, 0, "a broker is dead", r.victim.ID)
	if has, err := r.hasProducer(t.Context(), r.other); !has || len(orphans) == 0 {
		t.Errorf("the stopping broker should still have a producer, and the crashed one bundles %v: %v", orphans, err)
	}
	awaitDelivery(t, r.load)
	var gap time.Duration
	for _, stall := range r.load.TakeStalls() {
		gap = max(gap, stall.Round(100*time.Millisecond))
	}
	harness.Target(t, "interruption", gap, "at most 15s", gap <= 15*time.Second)
	requireReassigned(t, r.c, begun, orphans)
	requireOneOwner(t, r.c, r.ns)
}

// hasProducer asks Pulsar's leader whether a broker is connected to the channel.
func (r *witnessRig) hasProducer(ctx context.Context, b *harness.Broker) (bool, error) {
	type producer struct{ Address string }
	var stats struct{ Publishers []producer }
	err := r.leader.Get(ctx, "/admin/v2/"+strings.Replace(topics.ServiceUnitState, "://", "/", 1)+"/stats", &stats)
	return slices.ContainsFunc(stats.Publishers, func(p producer) bool {
		return strings.Contains(p.Address, "/"+b.IP.String()+":")
	}), err
}

func (r *witnessRig) awaitProducer(t *testing.T, b *harness.Broker) {
	harness.Eventually(t, 3*time.Minute, b.Name+" has a producer on the channel", func(ctx context.Context) error {
		if has, err := r.hasProducer(ctx, b); !has {
			return errors.Join(errors.New("it has none"), err)
		}
		return nil
	})
}

// transparentProxy returns a local port for iptables to redirect to. Like a service mesh, it accepts each connection
// before it connects to the original destination.
func transparentProxy(t *testing.T) int {
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		serving.Wait()
	})
	serving.Go(func() {
		for in, err := listener.AcceptTCP(); err == nil; in, err = listener.AcceptTCP() {
			serving.Go(func() { forward(t.Context(), in) })
		}
	})
	return listener.Addr().(*net.TCPAddr).Port
}

// forward relays a redirected connection until either side or ctx ends.
func forward(ctx context.Context, in *net.TCPConn) {
	defer in.Close()
	const originalDestination = 80 // SO_ORIGINAL_DST, whose sockaddr_in has the size of an IPv6Mreq's address
	var to netip.AddrPort
	raw, err := in.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) { // without a destination, the dial fails
		if m, err := syscall.GetsockoptIPv6Mreq(int(fd), syscall.IPPROTO_IP, originalDestination); err == nil {
			a := m.Multiaddr
			to = netip.AddrPortFrom(netip.AddrFrom4([4]byte(a[4:8])), uint16(a[2])<<8|uint16(a[3]))
		}
	})
	relayTo(ctx, in, to)
}

// relayTo copies between a connection and an address until either side or ctx ends.
func relayTo(ctx context.Context, in *net.TCPConn, to netip.AddrPort) {
	defer in.Close()
	out, err := new(net.Dialer).DialContext(ctx, "tcp", to.String())
	if err != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { out.Close() })()
	var copying sync.WaitGroup
	copying.Go(func() {
		_, _ = io.Copy(out, in)
		out.Close()
	})
	_, _ = io.Copy(in, out)
	in.Close()
	copying.Wait()
}
