package workload

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/ballast-lb/ballast/internal/pulsar/loadgen"
	"github.com/ballast-lb/ballast/internal/util/textfile"
)

const (
	maxGroups  = 1000
	maxChanges = 5000 // of all groups
)

// group is a set of equal topics in a YAML workload.
type group struct {
	node                           *yaml.Node
	name, namespace                string
	bundles, topics, subscriptions int
	batching                       bool
	changes                        []change // in order; the first is the initial rate
}

// change sets the rate of each topic of a group. A negative value keeps the previous one.
type change struct {
	node *yaml.Node
	at   time.Duration
	loadgen.Rate
}

func (w *Workload) readYAML(path string) error {
	text, err := textfile.Read(path)
	if err != nil {
		return err
	}
	return w.parseYAML(text)
}

func (w *Workload) parseYAML(text string) error {
	root, err := parseDocument(text)
	if err != nil {
		return err
	}
	var length time.Duration
	var groups []*group
	changes := 0
	err = fields{"duration": duration(&length, time.Second), "groups": list(maxGroups, func(n *yaml.Node) error {
		g, err := parseGroup(n)
		if err == nil && slices.ContainsFunc(groups, func(other *group) bool { return other.name == g.name }) {
			return errorAt(n, "a second group is named %q; names must differ", g.name)
		}
		if changes += len(g.changes) - 1; changes > maxChanges {
			return errorAt(n, "more than %d changes; use a CSV trace", maxChanges)
		}
		groups = append(groups, g)
		return err
	})}.read(root, "duration", "groups")
	if err != nil {
		return err
	}
	if len(groups) == 0 {
		return errorAt(root, "groups is empty; add a group with a name and a rate")
	}
	for _, g := range groups {
		if err := cmp.Or(g.resolveChanges(length), w.addGroup(g)); err != nil {
			return err
		}
	}
	for _, ns := range w.Namespaces {
		ns.Bundles = cmp.Or(ns.Bundles, defaultBundles)
	}
	w.schedule(groups, length)
	return nil
}

func parseGroup(n *yaml.Node) (*group, error) {
	g := &group{node: n, topics: 1, subscriptions: 1, changes: make([]change, 1)}
	initial := loadgen.Rate{Size: defaultSize}
	err := fields{
		"name": name(&g.name), "namespace": name(&g.namespace), "bundles": number(&g.bundles, 1, 4096),
		"topics": number(&g.topics, 1, maxTopics), "subscriptions": number(&g.subscriptions, 0, maxSubscriptions),
		"rate": number(&initial.Messages, 0, maxRate), "size": number(&initial.Size, loadgen.MinSize, maxSize),
		"batching": boolean(&g.batching),
		"changes": list(maxChanges, func(n *yaml.Node) error {
			c := change{node: n, Rate: loadgen.Rate{Messages: -1, Size: -1}}
			err := fields{"at": duration(&c.at, time.Second), "rate": number(&c.Messages, 0, maxRate),
				"size": number(&c.Size, loadgen.MinSize, maxSize)}.read(n, "at")
			g.changes = append(g.changes, c)
			return err
		}),
	}.read(n, "name", "rate")
	g.changes[0].Rate = initial
	return g, err
}

func (g *group) resolveChanges(length time.Duration) error {
	for i := 1; i < len(g.changes); i++ {
		switch c, before := &g.changes[i], g.changes[i-1]; {
		case c.at <= before.at || c.at >= length:
			return errorAt(c.node, "at is %v: it must be after the previous change (%v) and before the end (%v)", c.at,
				before.at, length)
		case c.Messages < 0 && c.Size < 0:
			return errorAt(c.node, "a change needs a rate or a size")
		case c.Messages < 0:
			c.Messages = before.Messages
		case c.Size < 0:
			c.Size = before.Size
		}
	}
	return nil
}

func (w *Workload) addGroup(g *group) error {
	local := cmp.Or(g.namespace, g.name)
	i := slices.IndexFunc(w.Namespaces, func(ns *Namespace) bool { return ns.Name == w.Tenant+"/"+local })
	if i < 0 {
		i = len(w.Namespaces)
		w.addNamespace(local, 0)
	}
	ns := w.Namespaces[i]
	if ns.Bundles = cmp.Or(ns.Bundles, g.bundles); g.bundles != 0 && g.bundles != ns.Bundles {
		return errorAt(g.node, "bundles is %d, but an earlier group gives namespace %s %d", g.bundles, local, ns.Bundles)
	}
	for k := range g.topics {
		s := &loadgen.Stream{Topic: ns.topic(fmt.Sprint(g.name, "-", k)), Subscriptions: g.subscriptions,
			Batching: g.batching}
		if err := w.addStream(ns, s); err != nil {
			return errorAt(g.node, "%v", err)
		}
	}
	return nil
}

// schedule starts a phase at every change.
func (w *Workload) schedule(groups []*group, length time.Duration) {
	w.source = func(yield func(phase, error) bool) {
		for p := (phase{}); p.until < length; {
			from := p.until
			p = phase{until: length, rates: p.rates[:0]}
			for _, g := range groups {
				next, _ := slices.BinarySearchFunc(g.changes, from+1, func(c change, at time.Duration) int {
					return cmp.Compare(c.at, at)
				})
				if next < len(g.changes) {
					p.until = min(p.until, g.changes[next].at)
				}
				for range g.topics {
					p.rates = append(p.rates, g.changes[next-1].Rate)
				}
			}
			if !yield(p, nil) {
				return
			}
		}
	}
}
