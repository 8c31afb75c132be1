package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/ballast-lb/ballast/balance/plan"
)

// Set is the policies of one cluster. It is immutable after New and safe for concurrent use. A nil Set is a cluster
// without policies.
type Set struct {
	isolation []isolation
	groups    map[string]string // tenant/ns -> anti-affinity group as written
	domains   []Domain
	domainOf  map[string]string // broker id -> failure domain
	unread    map[string]string // tenant/ns -> why its policies could not be read
	all       string            // why nothing could be read
	ports     PortPatterns
	existing  map[string]bool // all namespaces when they were listed; nil = not known
	listed    int64           // Unix ms: when that was

	// Matching patterns is slow, and every placement asks again, so the results are kept for the life of the set.
	roles    sync.Map // broker id -> []Role, see rolesOf
	policies sync.Map // tenant/ns -> lookup
}

// KeepBrokers frees what the set has worked out about the brokers for which keep is false. The set can be nil.
func (s *Set) KeepBrokers(keep func(broker string) bool) {
	if s == nil {
		return
	}
	for id := range s.roles.Range {
		if !keep(id.(string)) {
			s.roles.Delete(id)
		}
	}
}

// isolation is an Isolation with its patterns translated.
type isolation struct {
	Isolation
	namespaces, primary, secondary []pattern
	broken                         string // why it cannot be told which brokers it names
	first                          int    // the first policy with the same brokers and min_limit; it can be this one
}

// PortPatterns says what a primary or secondary pattern is matched against besides a broker's host.
type PortPatterns int

const (
	// HostOnly: nothing else. Pulsar 4.
	HostOnly PortPatterns = iota
	// HostAndPort: patterns with a colon are also matched against host:port. Pulsar 5.
	HostAndPort
	// HostPortUnknown: the brokers are of both kinds; where the two differ nothing is said.
	HostPortUnknown
)

// Option changes how a Set evaluates its policies.
type Option func(*Set)

// WithPorts says whether patterns with a colon are also matched against host:port; without it they are not.
func WithPorts(p PortPatterns) Option { return func(s *Set) { s.ports = p } }

// WithNamespaces says which namespaces there are, tenant/ns, and since when that is known, Unix ms.
func WithNamespaces(all []string, at int64) Option {
	return func(s *Set) {
		s.existing, s.listed = make(map[string]bool, len(all)), at
		for _, ns := range all {
			s.existing[ns] = true
		}
	}
}

// New makes a Set. The order of isolation decides which policy a namespace has that several match: it is the order in
// which the cluster stores them. antiAffinity maps tenant/ns to its group; a blank group is none. unread maps tenant/ns
// (or "" for all) to why the policies could not be read: what cannot be read never means "no policy".
func New(isolation []Isolation, antiAffinity map[string]string, domains []Domain, unread map[string]string,
	opts ...Option) *Set {
	s := &Set{
		groups:   map[string]string{},
		domains:  slices.Clone(domains),
		domainOf: map[string]string{},
		unread:   maps.Clone(unread),
		all:      unread[""],
	}
	for _, o := range opts {
		o(s)
	}
	s.isolation = prepare(isolation)
	for ns, group := range antiAffinity {
		if strings.TrimSpace(group) != "" {
			s.groups[ns] = group
		}
	}
	for _, d := range domains {
		for _, b := range d.Brokers {
			s.domainOf[b] = d.Name // of a broker in two domains the later one counts, as in Pulsar
		}
	}
	return s
}

// prepare translates the patterns. Many policies name the same pool of brokers, which is then evaluated once.
func prepare(policies []Isolation) []isolation {
	all, pools := make([]isolation, len(policies)), map[string]int{}
	for i, p := range policies {
		out, pool := &all[i], fmt.Sprintf("%q %q %d", p.Primary, p.Secondary, p.AutoFailover.MinLimit)
		if first, ok := pools[pool]; ok && all[first].broken == "" {
			*out = all[first]
		} else {
			out.primary, out.secondary, out.first, pools[pool] = compileAll(p.Primary), compileAll(p.Secondary), i, i
		}
		out.Isolation, out.namespaces = p, compileAll(p.Namespaces)
		for _, q := range slices.Concat(out.primary, out.secondary) {
			if q.err != nil && out.broken == "" {
				out.broken = fmt.Sprintf("isolation policy %s: %v", p.Name, q.err)
			}
		}
	}
	return all
}

func compileAll(java []string) []pattern {
	out := make([]pattern, len(java))
	for i, j := range java {
		out[i] = compile(j)
	}
	return out
}

// Isolation is the isolation policy of a namespace: the first one with a pattern that matches the whole of tenant/ns.
// frozen is set when that cannot be told, or when the policy names brokers by a pattern that Go cannot match as Java
// does. Pulsar: NamespaceIsolationPolicies.getPolicyByNamespace.
func (s *Set) Isolation(namespace string) (p Isolation, ok bool, frozen plan.Reason) {
	if s == nil {
		return Isolation{}, false, plan.Reason{}
	}
	i, frozen := s.lookup(namespace)
	if i < 0 {
		return Isolation{}, false, frozen
	}
	return s.isolation[i].Isolation, true, frozen
}

// lookup is the index of a namespace's isolation policy, -1 for none or when it cannot be told.
func (s *Set) lookup(namespace string) (int, plan.Reason) {
	if why := s.cannotRead(namespace); why != "" {
		return -1, frozen(namespace, why)
	}
	if len(s.isolation) == 0 {
		return -1, plan.Reason{}
	}
	known, ok := s.policies.Load(namespace)
	if !ok {
		i, why := s.match(namespace)
		known, _ = s.policies.LoadOrStore(namespace, lookup{i, why})
	}
	return known.(lookup).policy, known.(lookup).frozen
}

func (s *Set) match(namespace string) (int, plan.Reason) {
	for i := range s.isolation {
		p := &s.isolation[i]
		switch anyMatches(p.namespaces, namespace) {
		case yes:
			if p.broken != "" {
				return i, frozen(namespace, p.broken)
			}
			return i, plan.Reason{}
		case unknown:
			return -1, frozen(namespace, p.doubt(namespace))
		}
	}
	return -1, plan.Reason{}
}

// cannotRead is why nothing may be said about a namespace. A group's members are counted among all namespaces, so
// one that could not be read leaves every group in doubt.
func (s *Set) cannotRead(namespace string) string {
	if s.all != "" {
		return s.all
	}
	if why := s.unread[namespace]; why != "" {
		return why
	}
	if s.groups[namespace] != "" && len(s.unread) > 0 {
		first := slices.Sorted(maps.Keys(s.unread))[0]
		return fmt.Sprintf("anti-affinity of %s is unknown: %s", first, s.unread[first])
	}
	return ""
}

// doubt is why it cannot be told whether the policy is that of the namespace.
func (p *isolation) doubt(namespace string) string {
	for _, q := range p.namespaces {
		if q.err != nil {
			return fmt.Sprintf("isolation policy %s: %v", p.Name, q.err)
		}
	}
	return fmt.Sprintf("isolation policy %s: name %q is not printable ASCII", p.Name, namespace)
}

// Deleted says whether a namespace is known to be gone that had a bundle with an owner since then, Unix ms. A client
// that comes back just after the deletion makes brokers keep an owner on record for ever.
func (s *Set) Deleted(namespace string, since int64) bool {
	return s != nil && s.existing != nil && !s.existing[namespace] && since > 0 && since < s.listed
}

// HasIsolation says whether a namespace has an isolation policy, or may have one.
func (s *Set) HasIsolation(namespace string) bool {
	_, ok, frozen := s.Isolation(namespace)
	return ok || !frozen.IsZero()
}

// HasAntiAffinity says whether a namespace has an anti-affinity group, or may have one. Pulsar takes a group that
// cannot be read for none.
func (s *Set) HasAntiAffinity(namespace string) bool {
	return s != nil && (s.groups[namespace] != "" || s.cannotRead(namespace) != "")
}

// HasPolicy says whether a namespace has an isolation policy or an anti-affinity group, or may have one. Pulsar leaves
// the bundles of such namespaces where they are unless loadBalancerSheddingBundlesWithPoliciesEnabled.
func (s *Set) HasPolicy(namespace string) bool {
	return s.HasAntiAffinity(namespace) || s.HasIsolation(namespace)
}

// Group is the anti-affinity group of a namespace in a form that is equal for all spellings of one group, "" for none.
// Pulsar compares groups ignoring case.
func (s *Set) Group(namespace string) string {
	if s == nil {
		return ""
	}
	return foldCase(s.groups[namespace])
}

// foldCase makes texts equal that Java's equalsIgnoreCase calls equal.
func foldCase(text string) string {
	return strings.Map(func(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }, text)
}

// Domain is the failure domain of a broker, "default" for one that is in none.
func (s *Set) Domain(broker string) string {
	if s != nil {
		if d, ok := s.domainOf[broker]; ok {
			return d
		}
	}
	return "default"
}

// Domains are the failure domains, as given to New.
func (s *Set) Domains() []Domain {
	if s == nil {
		return nil
	}
	return slices.Clone(s.domains)
}

// Policies are the isolation policies, as given to New.
func (s *Set) Policies() []Isolation {
	if s == nil {
		return nil
	}
	out := make([]Isolation, len(s.isolation))
	for i := range s.isolation {
		out[i] = s.isolation[i].Isolation
	}
	return out
}

// Frozen is everything in the set that could not be read or cannot be evaluated: each entry freezes the namespaces
// that it names or might apply to.
func (s *Set) Frozen() []plan.Reason {
	if s == nil {
		return nil
	}
	var out []plan.Reason
	for _, ns := range slices.Sorted(maps.Keys(s.unread)) {
		name := ns
		if ns == "" {
			name = "all namespaces"
		}
		out = append(out, frozen(name, s.unread[ns]))
	}
	for i := range s.isolation {
		p := &s.isolation[i]
		for _, list := range [][]pattern{p.namespaces, p.primary, p.secondary} {
			for _, q := range list {
				if q.err != nil {
					out = append(out, BrokenPattern.Because(plan.S("policy", p.Name), plan.S("why", q.err.Error())))
				}
			}
		}
	}
	return out
}
