package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/kube"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/topics/event"
)

// Owner marks a rollout's drains in the decision log, so that a later rollout can end them.
const Owner = engine.RolloutOwner

// ErrNoRestarter explains a Plan without a Restarter.
var ErrNoRestarter = errors.New("no restart method is configured: pass --restart-with; on Kubernetes, pass " +
	"--kube-context or --kubeconfig, or run this in a Ballast pod")

// ErrUnhealthyOwner means that NewPlan could not read Ballast's topics while a broker was unhealthy.
var ErrUnhealthyOwner = errors.New("an unhealthy broker may own Ballast's topics")

// UnmatchedZones explains Plan.ZonesUnmatched.
const UnmatchedZones = "each broker restarts alone, because Pulsar's failure domains name no registered broker: " +
	"list brokers there by their full IDs, with the port"

// Options select the brokers and the restart method.
type Options struct {
	Brokers      []string // ids; empty = all
	All          bool     // include pods that are up to date
	Want         int      // brokers that must be registered; 0 = the expected count
	Command      string   // see Command; "" = evict pods
	Kube         kube.Options
	StatefulSets []string      // empty = those configured, else the owners of the brokers' pods
	Limit        time.Duration // of each wait
	Batch        int           // most brokers that restart together; 0 = no limit
	DryRun       bool          // fill Plan.Advice; otherwise each drain warns for itself
	Accept       []plan.Waiver // harms to clients that the operator accepts
}

// Plan is what a rollout would do.
type Plan struct {
	Brokers []Broker `json:"brokers"`           // in restart order
	Current int      `json:"current"`           // brokers that need no restart
	There   int      `json:"there"`             // brokers that are registered
	Want    int      `json:"want"`              // brokers that must be registered before each restart
	Batched bool     `json:"batched,omitempty"` // several brokers of a zone may restart together
	Takes   int64    `json:"takes"`             // estimated duration in ms, with AssumedRestart for each batch

	Skipped     []string `json:"skipped,omitempty"`     // brokers outside the selected StatefulSets
	Unfinished  []string `json:"unfinished,omitempty"`  // brokers that an earlier rollout left drained
	KeepDrained []string `json:"keepDrained,omitempty"` // brokers that an operator drained
	Unavailable []string `json:"unavailable,omitempty"` // why StatefulSets are not ready
	// Unhealthy has the fault of each broker that a restart may fix. It is empty during an Outage.
	Unhealthy map[string]string `json:"unhealthy,omitempty"`
	Outage    plan.Reason       `json:"outage,omitzero"`
	// ZonesUnmatched means that failure domains exist, but name no broker. Each broker then restarts alone.
	ZonesUnmatched bool `json:"zonesUnmatched,omitempty"`

	Advice []plan.LeftOut `json:"advice,omitempty"` // of a dry run: costs to clients that do not stop it
	Harms  []operate.Harm `json:"harms,omitempty"`  // that need consent, so that no broker is restarted
	// Headroom is filled in a dry run: the restarts that lack it at the present load, and what that assumes.
	Headroom []plan.LeftOut `json:"headroom,omitempty"`

	Restarter Restarter `json:"-"` // nil = see ErrNoRestarter

	limit  int          // Options.Batch
	others []string     // registered brokers that are not restarted
	start  *drain.Facts // the load before a batched rollout
	racing string       // Pulsar's leader, if only its restart puts commits at risk

	podZones func(ctx context.Context, brokers []string) (map[string]string, error) // nil without Kubernetes
}

// Broker is one restart in a Plan.
type Broker struct {
	ID      string `json:"broker"`
	Bundles int    `json:"bundles"` // that the drain moves
	Leads   bool   `json:"leads,omitempty"`
	Zone    string `json:"zone,omitempty"`  // in a batched plan
	Batch   int    `json:"batch,omitempty"` // likewise: its batch at the present load, from 1

	Failover   int      `json:"failover,omitempty"`           // of Bundles, those that an isolation policy's secondaries can take over
	Stranded   int      `json:"stranded,omitempty"`           // bundles that no other broker may serve
	Namespaces []string `json:"strandedNamespaces,omitempty"` // of those
}

// Done reports whether there is nothing to restart, finish or wait for.
func (p *Plan) Done() bool { return len(p.Brokers)+len(p.Unfinished)+len(p.Unavailable) == 0 }

// CheckHeadroom sets Headroom. Unreadable load is only logged: the rollout asks the gate before each restart.
func (p *Plan) CheckHeadroom(ctx context.Context, c *connect.Cluster) {
	f, err := inspect.RestartFacts(ctx, c, p.KeepDrained)
	if err != nil {
		c.Logger.Warn("cannot check the headroom for the restarts", "error", err)
		return
	}
	p.Headroom = inspect.Restarts(*f, p.ids())
}

// NewPlan finds the brokers to restart. It changes nothing.
func NewPlan(ctx context.Context, c *connect.Cluster, o Options) (*Plan, error) {
	registered, err := c.Admin.BrokerIDs(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range o.Brokers {
		if !slices.Contains(registered, id) {
			return nil, inspect.NotRegistered("BROKER", id, registered)
		}
	}
	p := &Plan{There: len(registered), Want: o.Want, Brokers: []Broker{}, Batched: o.Batch != 1, limit: o.Batch}
	defer p.estimate()
	ids := o.candidates(registered)
	if o.Command != "" {
		p.Restarter = Command{Line: o.Command, Limit: o.Limit}
	} else if ids, err = p.useKubernetes(ctx, c, o, registered); err != nil {
		return nil, err
	}
	p.Unhealthy, p.Outage = inspect.Unhealthy(ctx, c)
	switch err := p.addOrders(ctx, c); {
	case err == nil:
	case len(p.Unhealthy) == 0:
		return nil, err
	case o.DryRun: // the rollout may be what cures the log's broker
		c.Logger.Warn("the plan may miss drains and absent brokers", "error", err)
		p.Want = cmp.Or(p.Want, p.There)
	default:
		return nil, fmt.Errorf("%w: %w", ErrUnhealthyOwner, err)
	}
	p.others = without(registered, ids...)
	if err := p.addBrokers(ctx, c, ids, o.DryRun); err != nil {
		return p, err
	}
	p.addHarms(ctx, c, o)
	if !p.Batched || len(ids) == 0 {
		return p, nil
	}
	f, err := p.facts(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("read the zones and the load for --batch: %w", err)
	}
	p.arrange(f)
	return p, nil
}

func (o *Options) candidates(registered []string) []string {
	if len(o.Brokers) > 0 {
		registered = o.Brokers
	}
	return slices.Compact(slices.SortedFunc(slices.Values(registered), brokername.Compare))
}

// useKubernetes sets the Restarter if a cluster is configured, and returns the brokers to restart.
func (p *Plan) useKubernetes(ctx context.Context, c *connect.Cluster, o Options, registered []string) ([]string,
	error) {
	own := c.Settings.Ballast
	o.Kube.Kubeconfig = cmp.Or(o.Kube.Kubeconfig, own.BallastKubeconfig)
	o.Kube.Context = cmp.Or(o.Kube.Context, own.BallastKubeContext)
	if len(o.StatefulSets) == 0 && o.Kube.Namespace == "" {
		o.StatefulSets = own.BallastKubeStatefulSets
	}
	client, err := kube.Connect(o.Kube)
	if errors.Is(err, kube.ErrNotConfigured) {
		return o.candidates(registered), nil
	}
	if err != nil {
		return nil, err
	}
	refs, err := client.Refs(o.StatefulSets)
	if len(o.StatefulSets) == 0 {
		refs, err = client.Discover(ctx, o.Kube.Namespace, o.candidates(registered))
	}
	if err != nil {
		return nil, err
	}
	p.podZones = func(ctx context.Context, brokers []string) (map[string]string, error) {
		return client.Zones(ctx, refs, brokers)
	}
	return p.selectPods(ctx, &statefulSets{api: client, refs: refs, limit: o.Limit}, o, registered)
}

func (p *Plan) selectPods(ctx context.Context, s *statefulSets, o Options, registered []string) ([]string, error) {
	sets, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	p.Restarter = s
	var ids []string
	for _, id := range o.candidates(registered) {
		switch set, pod := sets.Find(id); {
		case pod == nil:
			p.Skipped = append(p.Skipped, id)
		case pod.Revision != set.Revision && !set.OnDelete:
			return nil, fmt.Errorf("StatefulSet %s is being restarted by Kubernetes: wait for kubectl rollout status, "+
				"or set its updateStrategy to OnDelete", set.Ref)
		case pod.Revision != set.Revision || o.All:
			ids = append(ids, id)
		default:
			p.Current++
		}
	}
	if len(p.Skipped) > 0 && (len(o.Brokers) > 0 || len(ids)+p.Current == 0) {
		return nil, fmt.Errorf("broker %s has no pod in %v: check --statefulset and --kube-namespace, or pass "+
			"--restart-with", p.Skipped[0], s.refs)
	}
	for _, set := range sets {
		if err := set.Unavailable(); err != nil {
			p.Unavailable = append(p.Unavailable, err.Error())
		}
	}
	if !slices.ContainsFunc(registered, func(id string) bool { _, pod := sets.Find(id); return pod == nil }) {
		p.Want = cmp.Or(p.Want, sets.Replicas())
	}
	return ids, nil
}

// addOrders reads the drains, and the expected broker count unless that is known.
func (p *Plan) addOrders(ctx context.Context, c *connect.Cluster) error {
	orders, err := inspect.Orders(ctx, c.Topics)
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(orders.Drains)) {
		switch orders.Drains[id].Owner {
		case Owner:
			p.Unfinished = append(p.Unfinished, id)
		case "":
			p.KeepDrained = append(p.KeepDrained, id)
		}
	}
	if p.Want > 0 {
		return nil
	}
	expected, err := inspect.Wanted(ctx, c.Topics)
	if err != nil {
		return fmt.Errorf("cannot find the expected broker count, so pass --brokers: %w", err)
	}
	p.Want = max(expected, p.There)
	return nil
}

// priority is lowest for the brokers that go first: unhealthy ones, and then those that an earlier rollout has drained.
func (p *Plan) priority(id string) int {
	switch {
	case p.Unhealthy[id] != "":
		return 0
	case slices.Contains(p.Unfinished, id):
		return 1
	}
	return 2
}

// addBrokers puts Pulsar's leader last, so that leadership changes only once, unless it has priority.
func (p *Plan) addBrokers(ctx context.Context, c *connect.Cluster, ids []string, dryRun bool) error {
	leader, err := c.Admin.Leader(ctx)
	if err != nil {
		return err
	}
	if i := slices.Index(ids, leader); i >= 0 {
		ids = append(slices.Delete(ids, i, i+1), leader)
	}
	slices.SortStableFunc(ids, func(a, b string) int { return p.priority(a) - p.priority(b) })
	policies, err := isolation(ctx, c)
	if err != nil && !dryRun {
		return fmt.Errorf("nothing was restarted, because the isolation policies cannot be read: %w", err)
	}
	if err != nil {
		c.Logger.Warn("cannot read the isolation policies: the plan may miss bundles that cannot move", "error", err)
		policies = nil
	}
	for _, id := range ids {
		owned, err := inspect.Served(ctx, c, id)
		if err != nil && p.Unhealthy[id] == "" {
			return err
		}
		movable := slices.DeleteFunc(owned, func(bundle string) bool {
			return event.IsBrokerBound(bundle) || c.Extensible() && event.IsSystem(bundle)
		})
		b := Broker{ID: id, Leads: id == leader}
		b.classify(policies, movable)
		b.Bundles = len(movable) - b.Stranded
		p.Brokers = append(p.Brokers, b)
	}
	return nil
}
