// Package harness runs a real Pulsar cluster in containers for tests: one container with ZooKeeper and a bookie, and
// one per broker, each with an address and a network interface of its own, which the host reaches directly (on Linux).
// Brokers can be killed, stopped, paused, cut off, starved of CPU, started again and added. The bookie and ZooKeeper
// can be frozen, the bookie made read-only, and topic loads slowed. Further bookies get a container each. See package
// integration for how a test looks.
//
// Helpers that take a testing.TB fail the test when they cannot do their work. A
// Cluster may be used by several goroutines.
package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	tc "github.com/testcontainers/testcontainers-go"
)

// Options say what cluster is wanted. The zero value is three brokers with the Extensible load manager.
type Options struct {
	Manager Manager
	Brokers int               // how many; 0 = 3
	Bookies int               // how many; 0 = 1. Several have Pulsar's default ensemble size and quorums of 2
	Conf    map[string]string // keys of broker.conf, before the harness's own and the manager's
	Secure  *Secure           // authentication, authorization and TLS; nil = none of them

	NICs    []float64 // Gbit/s that each of the first brokers reports as its NIC speed
	HeapMiB int       // heap and direct memory of each broker; 0 = 256
	Faults  bool      // prepares for ReadOnlyBookie and SlowLoads

	Stuck      bool // prepares for Stick instead of SlowLoads; the cluster must come from Pool.Fresh
	Supervised bool // prepares for Crash and Revive; the cluster must come from Pool.Fresh
}

func (o Options) withDefaults() Options {
	if o.Brokers == 0 {
		o.Brokers = 3
	}
	o.Bookies = max(o.Bookies, 1)
	return o
}

func (o Options) equal(p Options) bool {
	o, p = o.withDefaults(), p.withDefaults()
	return o.Manager == p.Manager && o.Brokers == p.Brokers && maps.Equal(o.Conf, p.Conf) && o.Secure == p.Secure &&
		slices.Equal(o.NICs, p.NICs) && o.HeapMiB == p.HeapMiB && o.Faults == p.Faults && o.Bookies == p.Bookies
}

// The limits of waiting. They only bound what hangs; nothing is expected to take that long.
const (
	startLimit    = 10 * time.Minute // of a container, on a machine that is busy
	registryLimit = 2 * time.Minute  // of the registry to follow what happened to a broker
)

const (
	manyBrokers = 7    // from this count on, the bookie and ZooKeeper get more memory and a larger share of the CPU
	usualShares = 1024 // of a container
)

// Addresses within the cluster's subnet; .1 is the host.
const (
	metaAddress   = 2
	bookieAddress = 220 // of the second bookie
	brokerAddress = 11  // of the first broker
)

// Cluster is a running Pulsar cluster.
type Cluster struct {
	options Options
	image   string
	docker  *tc.DockerClient
	network *tc.DockerNetwork
	subnet  netip.Prefix
	meta    *tc.DockerContainer
	metaIP  string
	bookies []*tc.DockerContainer // all but the first, which runs in meta
	plugin  map[string][]byte     // class files for the brokers, by path

	topicFactory string       // the plugin's class
	tools        atomic.Int32 // ever started

	mu         sync.Mutex
	brokers    []*Broker
	added      int // brokers ever added: names and addresses are not used twice
	namespaces []string
	dynamic    map[string]string // dynamic configuration of the fresh cluster
}

// Start brings a cluster up. It has all its brokers registered and a leader when Start returns; Close ends it. The
// error is ErrNoJDK when the image cannot be made on this machine. Tests usually take one from a Pool instead.
func Start(ctx context.Context, options Options) (*Cluster, error) {
	options = options.withDefaults()
	docker, err := newDocker(ctx)
	if err != nil {
		return nil, err
	}
	c := &Cluster{options: options, docker: docker}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("starting a cluster of Pulsar %s: %w", Version(), err),
			c.Close(context.WithoutCancel(ctx)))
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context) (err error) {
	if err = sweep(ctx, c.docker); err != nil {
		return err
	}
	if c.image, err = image(ctx); err != nil {
		return err
	}
	if c.network, c.subnet, err = newNetwork(ctx); err != nil {
		return err
	}
	metaIP := address(c.subnet, metaAddress)
	c.metaIP = metaIP.String()
	first := address(c.subnet, brokerAddress).String()
	env := metaEnv(c.metaIP, first)
	if c.options.Faults {
		maps.Copy(env, bookieAdminEnv)
	}
	// Many brokers that start or catch up together starve the bookie and ZooKeeper. The bookie then queues writes until
	// it runs out of memory, and exits. So it does when it thaws, and receives all that clients have resent.
	large := c.options.Brokers >= manyBrokers
	if large || c.options.Faults {
		env["BOOKIE_MEM"] = "-Xms32m -Xmx1g -XX:MaxDirectMemorySize=4g"
		env["PULSAR_MEM"] = env["BOOKIE_MEM"]
	}
	c.meta, err = tc.Run(ctx, c.image, request(c.network, "meta", metaIP, env, metaScript)...)
	if err == nil && large {
		_, err = c.docker.ContainerUpdate(ctx, c.meta.GetContainerID(),
			client.ContainerUpdateOptions{Resources: &container.Resources{CPUShares: 16 * usualShares}})
	}
	if err == nil && c.options.Stuck {
		c.plugin, err = c.compileStuckPlugin(ctx)
	} else if err == nil && c.options.Faults {
		c.plugin, err = c.compilePlugin(ctx, "SlowTopics", slowTopicsSource, "$1")
	}
	if err == nil { // a broker that finds no bookie exits, so it is not enough that the metadata is there
		err = awaitUp(ctx, c.meta, c.bookieRegistered)
	}
	if err != nil {
		return fmt.Errorf("ZooKeeper and bookie: %w\n%s", err, tail(c.containerLog(ctx, c.meta), 20))
	}
	if err := c.startBookies(ctx, env); err != nil {
		return err
	}
	brokers := make([]*Broker, c.options.Brokers)
	for i := range brokers {
		brokers[i] = c.newBroker(nil)
	}
	if err := c.startBrokers(ctx, brokers...); err != nil {
		return err
	}
	c.dynamic, err = c.DynamicConfig(ctx)
	return err
}

// awaitUp waits until what runs in a container says that it is ready. One that has exited is not waited for.
func awaitUp(ctx context.Context, container *tc.DockerContainer, ready func(context.Context) error) error {
	return poll(ctx, startLimit, func(ctx context.Context) error {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		if state, serr := container.State(ctx); serr == nil && !state.Running {
			return permanent{fmt.Errorf("it exited with code %d", state.ExitCode)}
		}
		return err
	})
}

// bookieRegistered asks ZooKeeper whether one of its ephemeral nodes is a bookie's.
func (c *Cluster) bookieRegistered(ctx context.Context) error {
	return c.registered(ctx, "/ledgers/available/")
}

// registered asks ZooKeeper whether it has a bookie's ephemeral node whose path begins with a prefix.
func (c *Cluster) registered(ctx context.Context, prefix string) error {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", c.ZooKeeper())
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, "dump"); err != nil {
		return err
	}
	nodes, err := io.ReadAll(conn)
	if err == nil && !strings.Contains(string(nodes), prefix) {
		err = errors.New("no bookie is registered")
	}
	return err
}

// startBrokers starts new brokers at once and waits until they are registered.
func (c *Cluster) startBrokers(ctx context.Context, brokers ...*Broker) error {
	errs := make([]error, len(brokers))
	var wg sync.WaitGroup
	for i, b := range brokers {
		wg.Go(func() {
			if err := b.create(ctx); err != nil {
				errs[i] = fmt.Errorf("%s: %w", b.Name, err)
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return c.awaitRegistry(ctx)
}

func (c *Cluster) newBroker(conf map[string]string) *Broker {
	c.mu.Lock()
	defer c.mu.Unlock()
	ip := address(c.subnet, brokerAddress+c.added)
	c.added++
	layers := []map[string]string{c.options.Manager.conf(), quorumConf(c.options.Bookies), c.options.Conf, conf}
	if c.added <= len(c.options.NICs) {
		speed := fmt.Sprint(c.options.NICs[c.added-1])
		layers = append(layers, map[string]string{"loadBalancerOverrideBrokerNicSpeedGbps": speed})
	}
	if c.options.Secure != nil {
		layers = append(layers, c.options.Secure.conf())
		tokens.Store(ip.String(), c.options.Secure.Token(Super))
	}
	b := &Broker{Name: fmt.Sprintf("broker-%d", c.added), IP: ip, ID: ip.String() + ":8080", cluster: c,
		conf: brokerConf(c.metaIP, ip.String(), layers...)}
	c.brokers = append(c.brokers, b)
	return b
}

// Close ends the cluster and removes its containers and network. Clients of it should be closed before.
func (c *Cluster) Close(ctx context.Context) error {
	var errs []error
	for _, b := range c.Brokers() {
		errs = append(errs, b.remove(ctx))
		tokens.Delete(b.IP.String())
	}
	for _, bookie := range c.bookies {
		errs = append(errs, bookie.Terminate(ctx, tc.StopTimeout(0)))
	}
	if c.meta != nil {
		errs = append(errs, c.meta.Terminate(ctx, tc.StopTimeout(0)))
	}
	if c.network != nil {
		errs = append(errs, c.network.Remove(ctx))
	}
	errs = append(errs, c.docker.Close())
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("ending the cluster: %w", err)
	}
	return nil
}

// Manager is the load manager that the cluster was started with.
func (c *Cluster) Manager() Manager { return c.options.Manager }

// Name is the name of the cluster in Pulsar.
func (c *Cluster) Name() string { return clusterName }

// Brokers are the brokers of the cluster, dead or alive, in the order in which they were added.
func (c *Cluster) Brokers() []*Broker {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.brokers)
}

// Live are the brokers that are up and reachable as far as the harness knows.
func (c *Cluster) Live() []*Broker {
	return slices.DeleteFunc(c.Brokers(), func(b *Broker) bool { return b.State() != Running })
}

// Broker is the broker of an id (host:port); it is nil if there is none.
func (c *Cluster) Broker(id string) *Broker {
	for _, b := range c.Brokers() {
		if b.ID == id {
			return b
		}
	}
	return nil
}

// ServiceURL is the pulsar:// URL with the addresses of all brokers.
func (c *Cluster) ServiceURL() string {
	var hosts []string
	for _, b := range c.Brokers() {
		hosts = append(hosts, b.IP.String()+":6650")
	}
	return "pulsar://" + strings.Join(hosts, ",")
}

// AdminURL is the http:// URL of the first broker that is up.
func (c *Cluster) AdminURL() string {
	if live := c.Live(); len(live) > 0 {
		return live[0].AdminURL()
	}
	return c.Brokers()[0].AdminURL()
}

// AddBroker starts one more broker and waits until it is registered. conf is added to the configuration of the others.
func (c *Cluster) AddBroker(t testing.TB, conf map[string]string) *Broker {
	t.Helper()
	b := c.newBroker(conf)
	b.extra = true
	if err := c.startBrokers(t.Context(), b); err != nil {
		t.Fatalf("adding a broker: %v", err)
	}
	return b
}

// Registry are the ids of the brokers that the cluster holds for alive, sorted.
func (c *Cluster) Registry(ctx context.Context) ([]string, error) {
	var ids []string
	if err := c.Get(ctx, "/admin/v2/brokers/"+clusterName, &ids); err != nil {
		return nil, fmt.Errorf("reading the registry: %w", err)
	}
	slices.Sort(ids)
	return ids, nil
}

// Leader is the id of the load manager's leader.
func (c *Cluster) Leader(ctx context.Context) (string, error) {
	var leader struct {
		BrokerID   string `json:"brokerId"`
		ServiceURL string `json:"serviceUrl"`
	}
	if err := c.Get(ctx, "/admin/v2/brokers/leaderBroker", &leader); err != nil {
		return "", fmt.Errorf("asking for the leader: %w", err)
	}
	if leader.BrokerID == "" { // before 3.0
		return strings.TrimPrefix(leader.ServiceURL, "http://"), nil
	}
	return leader.BrokerID, nil
}

// awaitRegistry waits until exactly the brokers that are up are registered, every one of them says so, and there is a
// leader among them.
func (c *Cluster) awaitRegistry(ctx context.Context) error {
	return poll(ctx, registryLimit, func(ctx context.Context) error {
		live := c.Live()
		var want []string
		for _, b := range live {
			want = append(want, b.ID)
		}
		slices.Sort(want)
		for _, b := range live {
			var ids []string
			if err := call(ctx, "GET", b.AdminURL()+"/admin/v2/brokers/"+clusterName, nil, &ids); err != nil {
				return fmt.Errorf("%s: %w", b.Name, err)
			}
			slices.Sort(ids)
			if !slices.Equal(ids, want) {
				return fmt.Errorf("%s knows the brokers %v, not %v", b.Name, ids, want)
			}
		}
		leader, err := c.Leader(ctx)
		if err == nil && !slices.Contains(want, leader) {
			err = fmt.Errorf("the leader is %q, not one of %v", leader, want)
		}
		return err
	})
}

// ZooKeeper is the address of the cluster's metadata store, host:port.
func (c *Cluster) ZooKeeper() string { return c.metaIP + ":2181" }
