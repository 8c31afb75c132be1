package recording

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance/policy"
)

// Policies restrict which brokers can own a bundle.
type Policies struct {
	Isolation      []Isolation `avro:"isolation"`
	MatchPorts     bool        `avro:"matchPorts"`
	AntiAffinity   []Group     `avro:"antiAffinity"`   // members are namespaces
	FailureDomains []Group     `avro:"failureDomains"` // members are broker ids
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

func policiesOf(set *policy.Set) Policies {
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
	for _, x := range d.Domains {
		p.FailureDomains = append(p.FailureDomains, Group{Name: x.Name, Members: x.Brokers})
	}
	return p
}

// Set returns the policies ready for evaluation, or nil if they restrict nothing.
func (p Policies) Set() *policy.Set {
	if len(p.Isolation)+len(p.AntiAffinity) == 0 {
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
	for _, x := range p.FailureDomains {
		d.Domains = append(d.Domains, policy.Domain{Name: x.Name, Brokers: x.Members})
	}
	return d.Set()
}
