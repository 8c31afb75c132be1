package culprit

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/topicrank"
)

const (
	maxClients = 2 // of each kind, per contributor
	// readPartitions is how many partitions of a topic are asked for its clients.
	readPartitions = 2
)

// Parties is what was read of a contributor's clients.
type Parties struct {
	cluster.TopicParties         // the busiest first
	Fraction             float64 // of the topic's partitions on the broker that they are from
	Partitions           int     // in the cluster; 0 = none or unknown
}

// Wanted returns the partitions to ask for the clients of an attribution's topics, by topic. Topics that are not
// singled out, and those with too many clients for a routine request, are left out.
func Wanted(a *Attribution, r *Readings) map[string][]string {
	const mostClients = 1000
	wanted := map[string][]string{}
	for i := range a.Contributors {
		c := &a.Contributors[i]
		if c.Topic == "" || a.Pattern != PatternConcentrated && c.During < dominant*a.During {
			continue
		}
		var parts []cluster.ActiveTopic
		for _, t := range r.Listed {
			if cluster.WholeTopic(t.Topic) == c.Topic && t.Clients <= mostClients {
				if live, ok := r.Live[t.Topic]; ok {
					t.Rates = live
				}
				parts = append(parts, t)
			}
		}
		slices.SortStableFunc(parts, func(a, b cluster.ActiveTopic) int {
			return cmp.Compare(b.Rates[0]+b.Rates[1], a.Rates[0]+a.Rates[1])
		})
		for _, t := range parts[:min(len(parts), readPartitions)] {
			wanted[c.Topic] = append(wanted[c.Topic], t.Topic)
		}
	}
	return wanted
}

// ReadParties reads the clients that Wanted has asked for from a broker, one request at a time. It returns what it has
// got even with an error.
func ReadParties(ctx context.Context, r cluster.PartyReader, broker string, contributors []Contributor,
	wanted map[string][]string) (map[string]Parties, error) {
	read := map[string]Parties{}
	for i := range contributors {
		c := &contributors[i]
		var parts []*cluster.TopicParties
		for _, name := range wanted[c.Topic] {
			part, err := r.TopicParties(ctx, broker, name)
			if err != nil {
				return read, err // a broker that fails is spared the rest
			}
			if part != nil {
				parts = append(parts, part)
			}
		}
		if parts == nil {
			continue
		}
		p := Parties{TopicParties: topicrank.Merge(parts...),
			Fraction: float64(len(parts)) / float64(max(c.PartitionsHere, 1))}
		var err error
		if i == 0 && c.PartitionsHere > 0 {
			p.Partitions, err = r.Partitions(ctx, c.Topic)
		}
		if read[c.Topic] = p; err != nil {
			return read, err
		}
	}
	return read, nil
}

// Name adds the busiest clients to an attribution's topics.
//
// Clients' rates are from the broker's last statistics update. If they do not account for the topic's traffic, they
// predate it and rank nobody. A producer is then named only if there is no other. A subscription is named if there is
// no other, or if it alone has a large backlog to read.
func Name(a *Attribution, read map[string]Parties) {
	for i := range a.Contributors {
		c := &a.Contributors[i]
		p, ok := read[c.Topic]
		if !ok {
			continue
		}
		var producers, subscriptions []Client
		for _, x := range p.Producers {
			producers = append(producers, client(x.Name, x.Address, x.Bytes/p.Fraction, 0))
		}
		if a.Measure == MeasureEntries {
			producers = byMessages(p.Producers, p.Fraction)
		}
		for _, s := range p.Subscriptions {
			if len(s.Consumers) > 0 {
				subscriptions = append(subscriptions, client(s.Name, s.Consumers[0].Address, s.Bytes/p.Fraction, s.Backlog))
			} else if s.Type == cluster.TypeReplication {
				subscriptions = append(subscriptions, client(s.Name, "", s.Bytes/p.Fraction, s.Backlog))
			}
		}
		c.Partitions, c.ProducerCount, c.SubscriptionCount = p.Partitions, len(producers), len(subscriptions)
		c.Producers, c.Subscriptions = busiest(producers, c.BytesIn), busiest(subscriptions, c.BytesOut)
		if c.Subscriptions == nil && c.Reads {
			c.Subscriptions = furthestBehind(subscriptions)
		}
	}
}

// byMessages orders producers by their message rate, which is what Pulsar shows of their entries.
func byMessages(all []cluster.TopicClient, fraction float64) (producers []Client) {
	for _, x := range slices.SortedStableFunc(slices.Values(all), func(a, b cluster.TopicClient) int {
		return cmp.Compare(b.Messages, a.Messages)
	}) {
		producers = append(producers, client(x.Name, x.Address, x.Bytes/fraction, 0))
	}
	return producers
}

func client(name, address string, bytes, backlog float64) Client {
	return Client{Name: bounded(name, maxName), Address: bounded(address, maxAddress), Bytes: math.Round(bytes),
		Backlog: backlog}
}

// busiest returns the first clients if their rates account for a topic's bytes/s, and otherwise only a sole client.
func busiest(clients []Client, bytes float64) []Client {
	const covered = 0.7
	sum := 0.0
	for _, c := range clients {
		sum += c.Bytes
	}
	switch {
	case sum > 0 && sum >= covered*bytes:
		return slices.Clip(clients[:min(len(clients), maxClients)])
	case len(clients) == 1:
		clients[0].Bytes = 0
		return clients
	}
	return nil
}

func furthestBehind(subscriptions []Client) []Client {
	const leastBacklog, lead = 1000, 10
	slices.SortStableFunc(subscriptions, func(a, b Client) int { return cmp.Compare(b.Backlog, a.Backlog) })
	if len(subscriptions) < 2 || subscriptions[0].Backlog < max(leastBacklog, lead*subscriptions[1].Backlog) {
		return nil
	}
	subscriptions[0].Bytes = 0
	return subscriptions[:1:1]
}
