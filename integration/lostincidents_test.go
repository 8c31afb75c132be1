//go:build integration

package integration

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/model/incident"
)

var addBrokers = regexp.MustCompile(`.*add (a|\d+) broker.*`)

// A host is lost with Ballast's topics, and later all brokers stop. Each leaves one incident that lasts as long as the
// clients waited. The demand is 45% of the brokers' NICs, so their catch-up is no reason to add a broker.
func TestIncidentsOfLostBrokers(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Extensible, harness.Modular} {
		t.Run(manager.String(), func(t *testing.T) {
			r := startLossRig(t, pulsarDefaults(manager))
			t.Run("host", r.loseHost)
			t.Run("all", r.stopAll)
			t.Run("all-light", func(t *testing.T) { // the first broker to return can carry all bundles
				r.load.SetLoad(0.25)
				r.stopAll(t)
			})
			r.finish(t)
		})
	}
}

type lossRig struct {
	c            *harness.Cluster
	ns           string
	layout       traffic.Layout
	load         *traffic.Run
	clients      *clientWatch
	leader       *program
	address, dir string // of its API and its recording
}

func startLossRig(t *testing.T, o harness.Options) *lossRig {
	const size, capacity = 8 << 10, 50 // bytes, and the messages per second that fill a NIC
	o.Supervised, o.Conf[sessionKey] = true, "30000"
	o.Conf["loadBalancerOverrideBrokerNicSpeedGbps"] = fmt.Sprint(capacity * size * 2 * 8 / 1e9)
	r := &lossRig{c: pool.Fresh(t, o), address: controlplane.FreeAddress(t), dir: surgeDir(t)}
	r.ns = r.c.CreateNamespace(t, 12)
	r.c.Place(t, r.ns, r.c.Brokers()...)
	r.layout = traffic.MustLayout(t, traffic.Shape{Bundles: r.c.Bundles(t, r.ns), TopicsPerBundle: 4,
		Rate: 0.45 * capacity * float64(len(r.c.Brokers()))})
	// Without a connection timeout, Go clients can go on dialing the lost host for over four minutes.
	r.load = traffic.Start(t, r.c.ServiceURL(), r.layout,
		traffic.Options{Size: size, Scheduled: true, ConnectionTimeout: recommendedClient.connectionTimeout})
	r.load.AwaitFlow(t)
	r.leader = governRecorded(t, r.c, r.dir, r.address, everywhere(r.c)...)
	r.leader.says(t, "took over", 2*time.Minute)
	r.clients = watchClients(t, r.load, r.dir)
	return r
}

func (r *lossRig) finish(t *testing.T) {
	advice := addBrokers.FindString(string(r.leader.logFrom(0)))
	harness.Require(t, "advice to add brokers", advice, "none", advice == "")
	requireNoLoss(t, r.load)
}

func (r *lossRig) loseHost(t *testing.T) {
	_, followers := pulsarRoles(t, r.c)
	victim := followers[len(followers)-1]
	placeSystemBundles(t, r.c, victim)
	time.Sleep(150 * time.Second) // until the brokers' reports show their clients
	var reconnect func()
	r.compare(t, victim, func() {
		reconnect = victim.Isolate(t)
		victim.Crash(t)
	})
	reconnect()
	victim.Revive(t)
}

func (r *lossRig) stopAll(t *testing.T) {
	time.Sleep(150 * time.Second) // until earlier incidents are closed
	r.compare(t, r.c.Brokers()[0], func() {
		for _, b := range r.c.Brokers() {
			b.Stop(t)
		}
		time.Sleep(20 * time.Second)
		for _, b := range r.c.Brokers() {
			b.Start(t)
		}
	})
}

// compare injects a fault, and compares the incident of a lost broker with what the clients saw.
func (r *lossRig) compare(t *testing.T, lost *harness.Broker, inject func()) {
	begun := time.Now()
	saw := r.clients.during(t, t.Name(), inject)
	var got []incident.Incident
	defer exportIncidents(t, r.address, r.dir)
	harness.Eventually(t, 4*time.Minute, "the incidents have ended", func(context.Context) error {
		time.Sleep(2 * time.Second)
		var list struct{ Incidents []incident.Incident }
		ask(t, r.address, "incidents", &list)
		got = slices.DeleteFunc(list.Incidents, func(x incident.Incident) bool { return x.Until() < begun.UnixMilli() })
		if len(got) == 0 || slices.ContainsFunc(got, func(x incident.Incident) bool { return x.End == 0 }) {
			return fmt.Errorf("not all of %d have", len(got))
		}
		return nil
	})
	x := got[0]
	if len(got) > 1 || x.Kind != incident.Lost || !slices.Contains(x.LostBrokers(), lost.ID) {
		t.Fatalf("there are %d incidents, want only the loss of %s", len(got), lost.ID)
	}
	harness.Figure(t, "clients waited, s", seconds(saw.length()))
	harness.Figure(t, "end of the waiting after the clients', s", seconds(time.UnixMilli(x.Served).Sub(saw.until)))
	saw.compare(t, x, 20*time.Second)
}
