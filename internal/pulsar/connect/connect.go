// Package connect connects to a cluster and follows it, whichever load manager it runs: for the library and for the
// program.
package connect

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/reporter"
	"github.com/ballast-lb/ballast/internal/pulsar/retention"
	"github.com/ballast-lb/ballast/internal/pulsar/rollcall"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/pulsar"
)

// Options say which cluster it is, and how it is looked at.
type Options struct {
	Layers []settings.Layer // over the cluster's own configuration: addresses, authentication, what Ballast does
	Logger *slog.Logger
	// Embedded reaches a simulated cluster at simulated://HOST:PORT; nil = there are only real ones
	Embedded func(address string) (http.RoundTripper, topics.Log)
	// NodeZones reads the brokers' zones from Kubernetes; nil = it is not asked.
	NodeZones NodeZones
	// Unlimited reads from Kubernetes which brokers lack a CPU limit; nil = it is not asked.
	Unlimited Unlimited
	// Patience is for a command that reads once: a broker that takes longer to answer a trivial request, while the others
	// are prompt, is not waited for again, nor are its topics. 0 = every read has its own timeout.
	// It also shortens the reads that remain once the brokers' health checks show an outage.
	Patience time.Duration
}

// CommandPatience is the usual Options.Patience.
const CommandPatience = rollcall.CommandPatience

// NodeZones returns zones by broker id. After an error that is fs.ErrPermission, they are valid but can be incomplete.
type NodeZones func(ctx context.Context, own *settings.Ballast, brokers []string) (map[string]string, error)

// Cluster is a connection to a cluster: its admin REST, its topics and the settings as it has them.
type Cluster struct {
	Admin    *admin.Client
	Topics   topics.Log
	Settings *settings.Layered
	Limits   guard.Limits      // as the settings give them
	Runtime  map[string]string // the cluster's own configuration
	Version  string            // of Pulsar
	Class    string            // of the load manager that the cluster runs
	Instance string            // tells this process from others in the logs and in the decision log
	Outside  error             // why no broker can be asked, though the cluster's own address answers; nil = they can
	Logger   *slog.Logger
	Reported *reporter.Metrics    // nil = none
	Sampled  *brokerwatch.Metrics // nil = none

	layers    []settings.Layer // of its settings
	followers sync.Map         // source.View to *follower

	transactions atomic.Bool // a leader's read has found them enabled, which can be later than Runtime

	retentionOnce sync.Once
	retention     *retention.Keeper

	background fetch.Group // of ledgers and cpuLimits
	ledgers    ledgerCheck
	cpuLimits  cpuLimits

	nodeZones NodeZones
	roll      *rollcall.RollCall // nil without Options.Patience
	fences    fences             // nil = the log is in memory
}

// To connects to a cluster on which something can be planned.
func To(ctx context.Context, o Options) (*Cluster, error) {
	c, err := Reach(ctx, o)
	if err != nil {
		return nil, err
	}
	if c.Outside != nil {
		c.Close()
		return nil, c.Outside
	}
	c.PreparePlans(ctx)
	return c, nil
}

// PreparePlans gives a cluster from Reach the settings with which a leader plans.
func (c *Cluster) PreparePlans(ctx context.Context) {
	if err := c.ignoreTakeOver(ctx); err != nil {
		c.Logger.Warn("cannot read the settings from before the take-over, so its values apply to plans", "error", err)
	}
	planAnyway(c.Settings)
}

// ignoreTakeOver keeps the values that Ballast has written for Pulsar's balancer out of Ballast's own settings.
func (c *Cluster) ignoreTakeOver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	own := c.Settings.Ballast
	splits := !c.Extensible() && c.Runtime["loadBalancerAutoBundleSplitEnabled"] == "false" &&
		slices.Contains([]engine.Splitting{engine.SplitOn, engine.SplitAuto}, engine.Splitting(own.BallastSplit))
	values, err := c.TakeOvers(c.Admin).OwnValues(ctx, c.Runtime, splits)
	if maps.Equal(values, c.Runtime) {
		return err
	}
	c.layers[0] = settings.ClusterLayer(own.WebServiceURL, values)
	resolved, failed := Resolve(c.Version, c.layers...)
	if failed == nil {
		c.Settings = resolved
	}
	return errors.Join(err, failed)
}

// Reach asks a cluster for its version and runtime configuration, and lays the given settings over them. It takes a
// cluster none of whose brokers can be asked, too.
func Reach(ctx context.Context, o Options) (*Cluster, error) {
	c := &Cluster{Logger: o.Logger, Instance: instance(), nodeZones: o.NodeZones}
	c.cpuLimits.read = o.Unlimited
	if err := c.open(ctx, o); err != nil {
		c.Close()
		return nil, err
	}
	c.fences, _ = c.Topics.(fences) // the wrappers below hide it
	c.Topics = newSparingLog(c.Topics, c.Admin)
	if c.roll != nil {
		c.Topics = c.roll.Log(c.Topics, c.Admin)
		if c.Outside == nil {
			c.roll.WatchOutage(c.Admin.BrokerIDs, c.healthy)
		}
	}
	return c, nil
}

func (c *Cluster) open(ctx context.Context, o Options) error {
	given, err := Resolve("", o.Layers...)
	if err != nil {
		return err
	}
	own := given.Ballast
	options, err := AdminOptions(own)
	if err != nil {
		return err
	}
	if address, is := strings.CutPrefix(own.ServiceURL, simulated); is && o.Embedded != nil {
		options = webclient.Options{URLs: []string{"http://" + address}, WriteTimeout: own.BallastUnloadTimeout}
		options.Transport, c.Topics = o.Embedded(address) // all of it is at one address
	}
	options.Logger = o.Logger
	if o.Patience > 0 {
		c.roll = rollcall.New(o.Patience)
		options.Intercept = c.roll.Intercept
	}
	if c.Admin, err = admin.New(options); err != nil {
		return UnusableSetting(err)
	}
	if c.Runtime, err = c.Admin.RuntimeConfig(ctx); err != nil {
		return firstContact(own.WebServiceURL, err)
	}
	if c.Class = c.Runtime["loadManagerClassName"]; strings.HasSuffix(c.Class, noopManager) {
		return ErrStandalone
	}
	if all := admin.WithTLSPorts(options.Addresses, c.Runtime); c.Admin.Given[0].Scheme == "https" &&
		len(all) > len(options.Addresses) {
		options.Addresses = all
		_ = c.Admin.Close() // nothing is in flight
		if c.Admin, err = admin.New(options); err != nil {
			return err
		}
	}
	if c.roll != nil {
		c.roll.Start(c.Admin)
	}
	if c.Version, err = version(ctx, c.Admin); errors.Is(err, webclient.Unreachable) || errors.Is(err, webclient.Timeout) {
		c.Outside = outside(ctx, c.Admin, err)
		c.Version, err = c.Admin.Version(ctx, "")
	}
	if err != nil {
		return err
	}
	c.layers = append([]settings.Layer{settings.ClusterLayer(own.WebServiceURL, c.Runtime)}, o.Layers...)
	if c.Settings, err = Resolve(c.Version, c.layers...); err != nil {
		return err
	}
	if c.Limits, err = guardLimits(c.Settings); err != nil || c.Topics != nil {
		return err
	}
	topicOptions := pulsarOptions(own, o.Logger)
	topicOptions.Addresses = options.Addresses
	if c.Outside == nil {
		topicOptions.Responsive = (&brokerFinder{admin: c.Admin, serviceURL: own.ServiceURL}).find
	}
	log, err := pulsar.Open(topicOptions)
	if err == nil {
		c.Topics = log
	}
	return err
}

// Incident returns why a command has stopped waiting for slow reads, or "" if it has not. See Options.Patience.
func (c *Cluster) Incident() string { return c.roll.Incident() }

// Close ends the connections. With Options.Patience, it does not wait for pending requests of the Pulsar client, which
// last until their timeouts if a broker, the storage or the metadata store hangs.
func (c *Cluster) Close() {
	if c.roll != nil {
		c.CloseWithin(200 * time.Millisecond)
	} else {
		c.close()
	}
}

// CloseWithin is Close for a process that is about to exit. After the limit, closing goes on in the background: the
// Pulsar client waits up to 45s for a broker that does not answer.
func (c *Cluster) CloseWithin(limit time.Duration) {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		c.close()
	}()
	fetch.Wait(context.Background(), limit, closed)
}

func (c *Cluster) close() {
	var errs []error
	if c.background.Close(); c.roll != nil {
		c.roll.Stop()
	}
	if c.Topics != nil {
		errs = append(errs, c.Topics.Close())
	}
	if c.Admin != nil {
		errs = append(errs, c.Admin.Close())
	}
	if err := errors.Join(errs...); err != nil {
		c.Logger.Warn("close the connection", "error", err)
	}
}

// lockTimeout bounds one send through a lock; after it the lock counts as lost. It is below the lease, and
// outlasts a write on a broker whose link has just filled: a new election would need several of those.
const lockTimeout = 10 * time.Second

// Lock is that of the process that acts on the cluster, not taken yet.
func (c *Cluster) Lock() *leader.Lock { return c.lockOn(topics.Leader) }

// TakeOvers are those of the cluster's settings. They change it through changer.
func (c *Cluster) TakeOvers(changer cluster.Cluster) *leader.TakeOvers {
	t := leader.NewTakeOvers(c.Topics, changer, c.Instance, time.Now)
	t.RuntimeOf, t.Namespaces, t.CheckEvery = c.Admin.RuntimeConfigOf, c.Admin.Namespaces, leader.RecordCheckEvery
	return t
}

// Retention protects readers during unloads. It is the same for all callers.
func (c *Cluster) Retention() *retention.Keeper {
	c.retentionOnce.Do(func() { c.retention = retention.New(c.Admin, c.Topics, c.Instance, c.Logger) })
	return c.retention
}

// Speaker gives the turn to post what needs a person where nobody leads to one process, for as long as it runs.
func (c *Cluster) Speaker() func(context.Context) error {
	lock := c.lockOn(topics.Speaker)
	return func(ctx context.Context) error {
		if err := c.Admin.CreateTopic(ctx, topics.Speaker); err != nil { // automatic creation may be off
			return err
		}
		held := lock.Held() == nil
		err := lock.Acquire(ctx, false)
		if err != nil && held { // it was lost meanwhile, and may be free
			err = lock.Acquire(ctx, false)
		}
		return err
	}
}

func (c *Cluster) lockOn(topic string) *leader.Lock {
	return leader.NewLock(c.Topics, topic, c.Instance, lockTimeout, time.Now)
}

// noopManager is what a broker runs that was started with loadBalancerEnabled=false as the only one, as Pulsar
// standalone is.
const noopManager = "NoopLoadManager"

// ErrStandalone is returned for a cluster of one broker that has no load manager.
var ErrStandalone = errors.New("this is Pulsar standalone: one broker, nothing to balance; " +
	"ballast demo shows a cluster that Ballast balances")

// outside says that no broker can be reached at the address by which it is registered.
func outside(ctx context.Context, c *admin.Client, err error) error {
	ids, _ := c.BrokerIDs(ctx) // it has just answered
	first := strings.SplitN(err.Error(), "\n", 2)[0]
	return fmt.Errorf("brokers must be reachable directly, and none of %s can be reached from here: "+
		"run ballast inside the brokers' network, or set ballastBrokerAddresses, as %s=HOST:PORT for each (%s)",
		strings.Join(ids, ", "), slices.Concat(ids, []string{"BROKER"})[0], first)
}

// versionPatience is how long one broker is asked for its version before another is asked too.
const versionPatience = 750 * time.Millisecond

// version is the Pulsar version of the leader, whose decisions are the cluster's; of another broker where there
// is no leader, or it does not answer: one that has died stays registered for a while.
func version(ctx context.Context, c *admin.Client) (string, error) {
	ids, err := c.BrokerIDs(ctx)
	if err != nil {
		return "", explainOldVersion(ctx, c, err)
	}
	if leader, err := c.Leader(ctx); err == nil && leader != "" {
		ids = append([]string{leader}, slices.DeleteFunc(ids, func(id string) bool { return id == leader })...)
	}
	if len(ids) == 0 {
		return "", errors.New("the cluster has no registered broker")
	}
	versions, failed := make([]string, len(ids)), make([]error, len(ids))
	first := fetch.Hedge(ctx, len(ids), func(int) time.Duration { return versionPatience },
		func(ctx context.Context, i int) bool {
			versions[i], failed[i] = c.Version(ctx, ids[i])
			return failed[i] == nil
		})
	if first < 0 {
		return "", errors.Join(failed...)
	}
	return versions[first], nil
}

// explainOldVersion replaces the error of a request that Pulsar 2 does not know with one that says so.
func explainOldVersion(ctx context.Context, c *admin.Client, err error) error {
	found, failed := c.Version(ctx, "")
	if failed != nil || !strings.HasPrefix(found, "2.") || errors.Is(err, webclient.Unauthorized) {
		return err
	}
	return fmt.Errorf("the cluster runs Pulsar %s, but Ballast needs Pulsar 3.0 or later: upgrade the brokers", found)
}

// instance names this process.
func instance() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return fmt.Sprintf("%s-%d", host, os.Getpid())
}
