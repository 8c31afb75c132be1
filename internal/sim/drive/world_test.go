package drive_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

// The namespaces of a world. The first may have an isolation policy, and the next two an anti-affinity group.
var namespaces = []string{"pay/cards", "shop/blue", "shop/green", "shop/orders"}

type faultKind string

const (
	broken   faultKind = "broken"   // serves nothing and fails its health check
	unserved faultKind = "unserved" // serves nothing but passes its health check
	slow     faultKind = "slow"
	crash    faultKind = "crash"
	flapping faultKind = "flapping" // three crashes in a row
)

// fault is what is wrong with a broker between two times after the start of Ballast.
type fault struct {
	kind     faultKind
	broker   string
	from, to time.Duration
}

// world is a random cluster with policies, faults and commands. It adds health, latency and clients to the simulator.
type world struct {
	*simulate.Embedded
	scenario scenario.Scenario
	kind     simulate.Kind
	commands []drive.Command
	faults   []fault
	clock    cluster.Clock // the leader's, which also feeds its source

	primaries, secondaries []string
	minLimit               int
	grouped                bool
	cores                  map[string]float64
	cpu                    map[string]float64 // by bundle: cores in use before the surge
	surging                string             // a namespace
	surgeAt                time.Duration
	surge                  float64
}

const (
	worldStart    = 1767225600000 // Unix ms
	worldSettle   = 3 * time.Minute
	worldDuration = 10 * time.Minute
)

func newWorld(seed uint64) *world {
	rnd := rand.New(rand.NewPCG(seed, 1))
	between := func(low, high float64) float64 { return low + (high-low)*rnd.Float64() }
	minutes := func(low, high float64) time.Duration { return time.Duration(60*between(low, high)) * time.Second }
	set := settings.Defaults()
	set.LoadBalancerAutoBundleSplitEnabled = false // keeps the cost of every bundle known
	w := &world{cores: map[string]float64{}, cpu: map[string]float64{}, grouped: rnd.IntN(3) == 0,
		scenario: scenario.Scenario{Settle: worldSettle, Duration: worldDuration, Every: time.Hour,
			Config: simulate.Config{Seed: seed, Start: worldStart, System: -1, Settings: set,
				Cost: simulate.Cost{CPUPerMB: 4, HeapFloor: 0.2, HeapCeiling: 0.9}}}}
	if rnd.IntN(3) == 0 {
		w.kind = simulate.Modular
	}
	var ids []string
	total := 0.0
	for i := range 3 + rnd.IntN(4) {
		b := fourCores(i)
		b.Cores = []float64{4, 4, 8}[rnd.IntN(3)]
		ids, w.cores[b.ID], total = append(ids, b.ID), b.Cores, total+b.Cores
		w.scenario.Config.Brokers = append(w.scenario.Config.Brokers, b)
	}
	shared := w.addPolicies(rnd, ids)
	w.addBundles(rnd, shared, total*between(0.2, 0.6))

	w.surging, w.surgeAt, w.surge = namespaces[rnd.IntN(len(namespaces))], minutes(1, 5), between(1, 2.5)
	w.change(w.surgeAt, func(c *simulate.Cluster) error { return c.Scale(w.surging, w.surge) }) // see degrade
	for _, i := range rnd.Perm(len(ids))[:rnd.IntN(len(ids)/2+1)] {
		from := minutes(-0.5, 4)
		kind := []faultKind{broken, unserved, slow, crash, flapping}[rnd.IntN(5)]
		w.addFault(fault{kind, ids[i], from, from + minutes(2, 9)})
	}
	for range rnd.IntN(3) {
		at, args := minutes(0, 7), engine.DrainArgs{Broker: ids[rnd.IntN(len(ids))]}
		w.send(at, engine.CommandDrain, args)
		w.send(at+minutes(0.5, 6), engine.CommandUndrain, args)
	}
	if at := minutes(0, 7); rnd.IntN(4) == 0 {
		w.send(at, engine.CommandPause, engine.DrainArgs{})
		w.send(at+minutes(0.5, 3), engine.CommandResume, engine.DrainArgs{})
	}
	return w
}

func (w *world) send(after time.Duration, what string, args engine.DrainArgs) {
	k := engine.NewCommand(what, "test", time.Time{}, time.Minute)
	if args.Broker != "" {
		k = engine.With(k, args)
	}
	w.commands = append(w.commands, drive.Command{After: after, Command: k})
	slices.SortStableFunc(w.commands, func(a, b drive.Command) int { return cmp.Compare(a.After, b.After) })
}

// addPolicies returns the brokers that namespaces without an isolation policy share.
func (w *world) addPolicies(rnd *rand.Rand, ids []string) (shared []string) {
	var isolation []policy.Isolation
	if shared = ids; rnd.IntN(2) == 0 {
		n := 1 + rnd.IntN(len(ids)/2)
		w.primaries, shared, w.minLimit = ids[:n], ids[n:], 1+rnd.IntN(n)
		w.secondaries = shared[:rnd.IntN(3)]
		hosts := func(ids []string) []string {
			return strings.Fields(strings.ReplaceAll(strings.Join(ids, " "), ":8080", ""))
		}
		isolation = []policy.Isolation{{Name: "pay", Namespaces: namespaces[:1], Primary: hosts(w.primaries),
			Secondary: hosts(w.secondaries), AutoFailover: policy.AutoFailover{MinLimit: w.minLimit}}}
	}
	groups := map[string]string{}
	if w.grouped {
		groups[namespaces[1]], groups[namespaces[2]] = "g", "g"
	}
	w.scenario.Config.Policies = policy.New(isolation, groups, nil, nil)
	return shared
}

// addBundles deals out bundles that use about so many cores, unevenly but within the policies.
func (w *world) addBundles(rnd *rand.Rand, shared []string, cores float64) {
	for k, name := range namespaces {
		owners := shared[:1+rnd.IntN(len(shared))]
		if k == 0 && w.primaries != nil {
			owners = w.primaries
		} else if w.grouped && (k == 1 || k == 2) {
			owners = shared[k-1 : k]
		}
		ns, n := simulate.Namespace{Name: name}, 4<<rnd.IntN(2)
		for i, share := range simulate.ZipfShares(n, 0.5) {
			used, keys := share*cores/float64(len(namespaces)), fmt.Sprintf("0x%08x_0x%08x", i<<24, (i+1)<<24)
			w.cpu[name+"/"+keys] = used
			ns.Bundles = append(ns.Bundles, simulate.Bundle{Range: keys, NumTopics: 1 + rnd.IntN(8),
				Traffic: simulate.Messages(used*25*500, 1000), Owner: owners[rnd.IntN(len(owners))]}) // 25 MB/s a core
		}
		w.scenario.Config.Namespaces = append(w.scenario.Config.Namespaces, ns)
	}
}

func (w *world) change(after time.Duration, do func(*simulate.Cluster) error) {
	w.scenario.Changes = append(w.scenario.Changes, scenario.Change{After: after, Do: do})
}

func (w *world) addFault(f fault) {
	const down, period = 45 * time.Second, 90 * time.Second
	for n := range map[faultKind]int{crash: 1, flapping: 3}[f.kind] {
		at := f.from + time.Duration(n)*period
		w.change(at, func(c *simulate.Cluster) error { return c.Kill(f.broker) })
		w.change(at+down, func(c *simulate.Cluster) error { return c.Restart(f.broker) })
		f.to = at + period
	}
	w.faults = append(w.faults, f)
}

// since converts Unix ms to the time after the start of Ballast.
func since(ms int64) time.Duration {
	return time.Duration(ms-worldStart)*time.Millisecond - worldSettle
}

func (w *world) now() time.Duration { return since(w.Now().UnixMilli()) }

// has reports whether a broker has had one of the faults for at least so long.
func (w *world) has(broker string, atLeast time.Duration, kinds ...faultKind) bool {
	return slices.ContainsFunc(w.faults, func(f fault) bool {
		return f.broker == broker && slices.Contains(kinds, f.kind) && f.from+atLeast <= w.now() && w.now() < f.to
	})
}

// demand is the number of cores that a bundle uses now.
func (w *world) demand(bundle string) float64 {
	if event.NamespaceOf(bundle) == w.surging && w.now() >= w.surgeAt {
		return w.cpu[bundle] * w.surge
	}
	return w.cpu[bundle]
}

// owners is the true owner of each bundle.
func (w *world) owners(ctx context.Context) (map[string]string, error) {
	owners := map[string]string{}
	return owners, w.With(ctx, func(c *simulate.Cluster) {
		for _, ns := range w.scenario.Config.Namespaces {
			for _, b := range ns.Bundles {
				owners[ns.Name+"/"+b.Range] = b.Owner
			}
		}
		for _, m := range c.Moves() {
			owners[m.Bundle] = m.To
		}
	})
}

func (w *world) Healthy(_ context.Context, broker string) error {
	if w.has(broker, 0, broken) || w.has(everywhere, 0, readOnlyBookies) {
		return errors.New("no bookie")
	}
	return nil
}

func (w *world) Counters(_ context.Context, broker string) (cluster.Counters, error) {
	if w.has(broker, 0, slow) {
		return cluster.Counters{Latency: 2500}, nil
	}
	return cluster.Counters{Latency: 5}, nil
}

// LiveTopics lists one topic for each bundle, named after it.
func (w *world) LiveTopics(ctx context.Context, broker string, _ time.Duration) (topics []cluster.TopicClients,
	err error) {
	owners, err := w.owners(ctx)
	for bundle, owner := range owners {
		if owner == broker {
			topics = append(topics, cluster.TopicClients{Topic: "persistent://" + bundle, Bundle: bundle, Producers: 1})
		}
	}
	slices.SortFunc(topics, func(a, b cluster.TopicClients) int { return cmp.Compare(a.Topic, b.Topic) })
	return topics, err
}

func (w *world) Clients(ctx context.Context, broker, topic string) (*cluster.TopicClients, error) {
	owners, err := w.owners(ctx)
	bundle := strings.TrimPrefix(topic, "persistent://")
	if w.has(cmp.Or(broker, owners[bundle]), 0, broken, unserved) {
		return nil, errors.New("cannot load the topic")
	}
	if err := cmp.Or(err, w.load(ctx, bundle)); err != nil {
		return nil, err
	}
	return &cluster.TopicClients{Topic: topic, Producers: 1}, nil
}
