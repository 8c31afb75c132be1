package chaos

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/modular"
	"github.com/ballast-lb/ballast/topics/event"
)

// The traffic is that of the tests on real brokers: unbatched messages of 2 kB on links of some Mbit/s.
const (
	messageBytes = 2000
	// A message leaves its broker twice, for a bookie and for a consumer.
	kbitPerMessage = 2 * messageBytes * 8 / 1000.0
	// cpuPerMessage is the percent of a core that one message per second takes, in and out together.
	cpuPerMessage = 0.16
	// overstatedMbit is the NIC speed that virtual machines and pods report.
	overstatedMbit = 10_000.0

	// clientWindow is half of a default receiver queue, which is what a consumer asks for at a time.
	clientWindow = 500
	// clientKeepAlive is how long Go clients take to notice a silent broker, on average.
	clientKeepAlive = 75 * time.Second
)

// capacity returns the messages per second that a link in kbit/s and so many percent of a core can serve.
func capacity(linkKbit, cpu float64) float64 { return min(linkKbit/kbitPerMessage, cpu/cpuPerMessage) }

func (b Broker) capacity() float64 { return capacity(1000*b.LinkMbit, 100*b.Cores) }

// capacityAt returns the messages per second that take a fraction of a broker's link or CPU.
func (c Cluster) capacityAt(fraction float64, b simulate.BrokerTruth) float64 {
	cpu := fraction * b.CPU
	if all := b.CPU / (1 - b.Starved); c.RealCPU {
		cpu = all * math.Pow(cpu/all, 1/simulate.RealCPUCurve)
	}
	return capacity(fraction*b.LinkKbit, cpu)
}

// weight returns what a namespace's message costs, in link and in CPU, relative to one with the default write quorum.
// Demands, backlogs and capacities count messages by their weight.
func (c Cluster) weight(namespace string) float64 {
	if !strings.HasSuffix(namespace, "/"+orders.name) {
		return 1
	}
	return float64(1+max(c.Quorum, 1)) / 2
}

// application is a namespace that every team has.
type application struct {
	name            string
	bundles, topics int
	share           float64 // of the team's traffic
}

var (
	orders       = application{name: "orders", bundles: 4, topics: 6, share: 0.56}
	clicks       = application{name: "clicks", bundles: 4, topics: 4, share: 0.36}
	feed         = application{name: "feed", bundles: 1, topics: 1, share: 0.08}
	applications = []application{orders, clicks, feed}
)

// of returns the application's namespace in a team.
func (a application) of(team int) string { return fmt.Sprintf("team-%d/%s", team, a.name) }

func (a application) topic(team, i int) string {
	return fmt.Sprintf("persistent://%s/topic-%d", a.of(team), i)
}

// firstBundle returns the index of a topic's bundle before any split.
func (a application) firstBundle(topic string) uint64 {
	return uint64(event.TopicHash(topic)) * uint64(a.bundles) / (math.MaxUint32 + 1)
}

// demand returns the messages per second of a team without any event. Brokers start a little imbalanced.
func (s Schedule) demand(team int) float64 {
	imbalance := span{0.9, 1.1}.draw(stream(s.Seed, fmt.Sprint("team-", team)))
	return imbalance * s.Cluster.Utilization * s.Cluster.Brokers[team-1].capacity()
}

// config returns the simulator's configuration, with Pulsar's default settings and its own balancer.
func (s Schedule) config() simulate.Config {
	config := simulate.Config{Seed: s.drawSeed(), Start: bubbleStart.UnixMilli(), Policies: s.Cluster.policies(),
		Cost:    simulate.Cost{CPUPerMsg: cpuPerMessage / 2, Replicas: 1},
		Queues:  &simulate.Queues{Window: clientWindow, KeepAlive: clientKeepAlive},
		Runtime: map[string]string{"brokerServicePort": "Optional[6650]", "transactionCoordinatorEnabled": "false"}}
	config.Kind, config.Manager = s.Cluster.loadManager()
	if s.Cluster.RealCPU {
		config.Cost.CPUCurve = simulate.RealCPUCurve
	}
	for _, team := range s.Cluster.Fragile {
		config.Fragile = append(config.Fragile, fragileTopic(team))
	}
	rnd := stream(s.Seed, "bundles")
	for n := 1; n <= len(s.Cluster.Brokers); n++ {
		id := simulate.BrokerID(n)
		config.Brokers = append(config.Brokers, s.broker(n, id))
		for _, a := range applications {
			config.Namespaces = append(config.Namespaces, s.namespace(rnd, a, n))
		}
		if s.hasScalable(n) {
			empty := simulate.Bundle{Owner: id, Topics: []simulate.Topic{}}
			config.Version, config.Namespaces = simulate.ScalableVersion, append(config.Namespaces,
				simulate.Namespace{Name: live.of(n), Bundles: slices.Repeat([]simulate.Bundle{empty}, live.bundles)})
		}
	}
	return config
}

// drawSeed returns the seed of the latencies and of Pulsar's draws.
func (s Schedule) drawSeed() uint64 { return s.Seed + s.Latencies<<32 }

func (c Cluster) loadManager() (simulate.Kind, balance.Manager) {
	if c.Manager == Modular {
		return simulate.Modular,
			&modular.Manager{Shedder: modular.ThresholdShedder{}, Placer: modular.LeastLongTermMessageRate{}}
	}
	return simulate.Extensible, extensible.New(nil, nil, extensible.Options{})
}

// broker returns broker n under an id.
func (s Schedule) broker(n int, id string) simulate.Broker {
	c := s.Cluster
	kbit := 1000 * c.Brokers[n-1].LinkMbit
	b := simulate.Broker{ID: id, Cores: c.Brokers[n-1].Cores, NICKbit: kbit,
		ReportedKbit: cmp.Or(1000*c.ReportedMbit, kbit)}
	if c.RealCPU { // brokers that share a host rise and fall together
		b.CPUShape = simulate.Product{simulate.Noise{Seed: stream(s.Seed, id).Uint64(), Amplitude: 0.1},
			simulate.Noise{Seed: s.Seed, Amplitude: 0.15, Every: 40 * time.Second}}
	}
	return b
}

// namespace deals the topics of a team's application out to its bundles by the hashes of their names, as Pulsar does.
func (s Schedule) namespace(rnd *rand.Rand, a application, team int) simulate.Namespace {
	ns := simulate.Namespace{Name: a.of(team), Bundles: make([]simulate.Bundle, a.bundles)}
	for i := range ns.Bundles {
		ns.Bundles[i] = simulate.Bundle{Owner: simulate.BrokerID(team), Topics: []simulate.Topic{},
			Shape: simulate.Noise{Seed: rnd.Uint64(), Amplitude: 0.05}}
		if s.Cluster.Bursty && a == orders {
			ns.Bundles[i].Shape = simulate.Product{ns.Bundles[i].Shape, bursts(stream(s.Seed, "bursts of "+ns.Name))}
		}
	}
	for i := range a.topics {
		topic := a.topic(team, i)
		b := &ns.Bundles[a.firstBundle(topic)]
		b.Topics = append(b.Topics, simulate.Topic{Hash: event.TopicHash(topic), Share: 1})
	}
	weights, total := make([]float64, a.bundles), 0.0
	for i, b := range ns.Bundles {
		weights[i] = span{0.6, 1.4}.draw(rnd) * float64(len(b.Topics))
		total += weights[i]
	}
	rate, weight := a.share*s.demand(team), s.Cluster.weight(ns.Name)
	for i := range ns.Bundles {
		t := simulate.Messages(rate*weights[i]/total/weight, messageBytes)
		t.CPU, t.Copies = (weight-1)*cpuPerMessage*t.MsgIn, 2*(weight-1)*t.BytesIn
		ns.Bundles[i].Traffic = t
	}
	return ns
}

// bursts returns a shape with a mean of 1.
func bursts(rnd *rand.Rand) simulate.Shape {
	const duty, height = 0.1, 4
	const mean = 1 + duty*(height-1)
	return simulate.Square{Period: span{30, 60}.duration(rnd), Phase: span{0, 60}.duration(rnd), Duty: duty,
		High: height / mean, Low: 1 / mean}
}

const (
	// policyBrokers is the fewest brokers that leave a choice under the policies.
	policyBrokers = 5
	// isolatedTeams is how many teams share their brokers with no other.
	isolatedTeams = 2

	antiAffinityGroup = "feeds"
)

// policies returns what Cluster.Policies describes, or nil.
func (c Cluster) policies() *policy.Set {
	if !c.Policies {
		return nil
	}
	groups := map[string]string{}
	for _, namespace := range c.keptApart() {
		groups[namespace] = antiAffinityGroup
	}
	return policy.New([]policy.Isolation{isolation}, groups, nil, nil)
}

var isolation = policy.Isolation{Name: "isolated", Namespaces: []string{"team-[12]/.*"},
	Primary: []string{"broker-[12](-.*)?"}, AutoFailover: policy.AutoFailover{MinLimit: 1, UsageThreshold: 100}}

// keptApart returns the namespaces of the anti-affinity group.
func (c Cluster) keptApart() []string {
	if !c.Policies {
		return nil
	}
	return []string{feed.of(len(c.Brokers) - 1), feed.of(len(c.Brokers))}
}

// pool returns the number of the isolation pool of a broker, a namespace or a bundle. The checks use it instead of the
// product's placement rules.
func (c Cluster) pool(name string) int {
	if !c.Policies || strings.HasPrefix(name, event.SystemNamespace) {
		return 0
	}
	if n := numberOf(name); n >= 1 && n <= isolatedTeams {
		return 1
	}
	return 0
}

// numberOf returns the number of a broker, or that of the team of a namespace or a bundle, or else 0.
func numberOf(name string) (n int) {
	_, rest, _ := strings.Cut(name, "-")
	for i := 0; i < len(rest) && rest[i] >= '0' && rest[i] <= '9'; i++ {
		n = 10*n + int(rest[i]-'0')
	}
	return n
}

// rival returns the namespace that the anti-affinity group keeps apart from another one, or "".
func (c Cluster) rival(namespace string) string {
	group := c.keptApart()
	if i := slices.Index(group, namespace); i >= 0 {
		return group[1-i]
	}
	return ""
}
