package recording

import (
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// Policies restrict which brokers can own a bundle.
type Policies struct {
	Isolation      []Isolation `avro:"isolation"`
	MatchPorts     bool        `avro:"matchPorts"`
	AntiAffinity   []Group     `avro:"antiAffinity"`   // members are namespaces
	FailureDomains []Group     `avro:"failureDomains"` // members are broker ids; see zonePrefix
}

// Isolation is a namespace isolation policy. Its lists hold Java regular expressions.
type Isolation struct {
	Name       string   `avro:"name"`
	Namespaces []string `avro:"namespaces"`
	Primary    []string `avro:"primary"`
	Secondary  []string `avro:"secondary"`
	MinLimit   int      `avro:"minLimit"`
}

// Group is an anti-affinity group or a failure domain.
type Group struct {
	Name    string   `avro:"name"`
	Members []string `avro:"members"`
}

// zonePrefix marks the failure domains that stand for the brokers' zones; no name in Pulsar has a slash. They come
// first, so that a reader which does not know the prefix prefers Pulsar's own.
const zonePrefix = "zone/"

func policiesOf(snap *balance.Snapshot) Policies {
	set := snap.Policies
	d := set.Definition()
	p := Policies{MatchPorts: d.Ports == policy.HostAndPort}
	for _, x := range d.Isolation {
		p.Isolation = append(p.Isolation, Isolation{Name: x.Name, Namespaces: x.Namespaces, Primary: x.Primary,
			Secondary: x.Secondary, MinLimit: x.AutoFailover.MinLimit})
	}
	members := map[string][]string{}
	for _, namespace := range slices.Sorted(maps.Keys(d.AntiAffinity)) {
		group := set.Group(namespace)
		members[group] = append(members[group], namespace)
	}
	for _, group := range slices.Sorted(maps.Keys(members)) {
		p.AntiAffinity = append(p.AntiAffinity, Group{Name: group, Members: members[group]})
	}
	for _, z := range placement.ZonesOf(snap.Brokers) {
		p.FailureDomains = append(p.FailureDomains, Group{Name: zonePrefix + z.Name, Members: z.Brokers})
	}
	for _, x := range d.Domains {
		p.FailureDomains = append(p.FailureDomains, Group{Name: x.Name, Members: x.Brokers})
	}
	return p
}

// Set returns the policies ready for evaluation, or nil if there are none. A simulated cluster takes its zones from its
// failure domains, so the recorded zones replace Pulsar's domains unless anti-affinity groups depend on those.
func (p Policies) Set() *policy.Set {
	if len(p.Isolation)+len(p.AntiAffinity)+len(p.FailureDomains) == 0 {
		return nil
	}
	d := policy.Definition{AntiAffinity: map[string]string{}}
	if p.MatchPorts {
		d.Ports = policy.HostAndPort
	}
	for _, x := range p.Isolation {
		d.Isolation = append(d.Isolation, policy.Isolation{Name: x.Name, Namespaces: x.Namespaces, Primary: x.Primary,
			Secondary: x.Secondary, AutoFailover: policy.AutoFailover{MinLimit: x.MinLimit}})
	}
	for _, group := range p.AntiAffinity {
		for _, namespace := range group.Members {
			d.AntiAffinity[namespace] = group.Name
		}
	}
	var zones []policy.Domain
	for _, x := range p.FailureDomains {
		if name, ok := strings.CutPrefix(x.Name, zonePrefix); ok {
			zones = append(zones, policy.Domain{Name: name, Brokers: x.Members})
		} else {
			d.Domains = append(d.Domains, policy.Domain{Name: x.Name, Brokers: x.Members})
		}
	}
	if len(zones) > 0 && len(p.AntiAffinity) == 0 {
		d.Domains = zones
	}
	return d.Set()
}
