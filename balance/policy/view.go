package policy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
)

// Role is what a broker is to a namespace.
type Role uint8

// The roles.
const (
	Neither   Role = iota // the namespace's isolation policy does not name it, or it is not shared
	Primary               // primary in the namespace's isolation policy
	Secondary             // secondary in it
	Shared                // the namespace has no isolation policy and the broker is primary in none
	Undecided             // it cannot be told
)

// String is the role as Pulsar names it.
func (r Role) String() string {
	return [...]string{"none", "primary", "secondary", "shared", "undecided"}[r]
}

// Verdict is which brokers may take the bundles of a namespace. Its slices are shared between verdicts and not to be
// changed.
type Verdict struct {
	Namespace string
	Policy    string      // name of its isolation policy, "" if it has none
	Frozen    plan.Reason // why nothing can be said; then no broker is allowed
	Primaries int         // registered primaries
	MinLimit  int         // min_limit of the policy
	Failover  bool        // there are fewer primaries than MinLimit, so secondaries serve, too
	Brokers   []BrokerVerdict
	// Class is equal for the verdicts of one View that have the same policy and kind of topics, and so the same Brokers.
	// It means nothing if Frozen is set.
	Class int
}

// BrokerVerdict is whether one broker may take the bundles of a namespace.
type BrokerVerdict struct {
	Broker  string // broker id
	Role    Role
	Allowed bool

	persistent bool
	code       *plan.Code // why not
}

// View evaluates a Set over the registered brokers. It remembers what it worked out, so make one a cycle and do not use
// it from several goroutines at once. Indexes are those of the brokers it was made over.
type View struct {
	set        *Set
	brokers    []Broker
	index      map[string]int
	checkKinds bool
	gone       []string // see Without
	// verdicts are by policy, with the last entry for namespaces without one, and then for non-persistent and persistent
	// topics. They lack the namespace; nil = not worked out.
	verdicts [][2]*Verdict
}

type lookup struct {
	policy int
	frozen plan.Reason
}

// ViewOption changes how a View evaluates.
type ViewOption func(*View)

// CheckTopicKinds also asks of a broker that an isolation policy names that it serves the bundle's kind of topics.
// Pulsar asks it only for namespaces without a policy.
func CheckTopicKinds(v *View) { v.checkKinds = true }

// Over makes a View over the registered brokers. Of several brokers with one id the first counts.
func (s *Set) Over(brokers []Broker, opts ...ViewOption) *View {
	if s == nil {
		s = New(nil, nil, nil, nil)
	}
	v := &View{set: s, brokers: brokers, index: make(map[string]int, len(brokers))}
	for _, o := range opts {
		o(v)
	}
	for i, b := range brokers {
		if _, ok := v.index[b.ID]; !ok {
			v.index[b.ID] = i
		}
	}
	v.verdicts = make([][2]*Verdict, len(s.isolation)+1)
	return v
}

// Without returns the view as it will be once the brokers have stopped: they are allowed nothing and do not count
// towards min_limit, so secondaries can take over. Indexes stay the same. A nil View stays nil.
func (v *View) Without(brokers ...string) *View {
	if v == nil || len(brokers) == 0 {
		return v
	}
	out := *v
	out.gone, out.verdicts = slices.Concat(v.gone, brokers), make([][2]*Verdict, len(v.verdicts))
	return &out
}

// Allowed is which of the brokers may take bundles of the namespace; persistent is the kind of the bundle's topics.
func (s *Set) Allowed(namespace string, brokers []Broker, persistent bool) Verdict {
	return s.Over(brokers).Allowed(namespace, persistent)
}

// Index is the place of a broker id, -1 if it is not registered.
func (v *View) Index(broker string) int {
	if i, ok := v.index[broker]; ok {
		return i
	}
	return -1
}

// Allowed is which brokers may take bundles of the namespace, one entry per broker in their order.
// Pulsar: LoadManagerShared.applyNamespacePolicies.
func (v *View) Allowed(namespace string, persistent bool) Verdict {
	policy, unknown := v.set.lookup(namespace)
	out := *v.verdict(policy, persistent)
	out.Namespace = namespace
	switch {
	case !unknown.IsZero():
		out.Frozen = unknown
	case !out.Frozen.IsZero(): // nobody can tell which brokers are shared
		out.Frozen = frozen(namespace, out.Frozen.Text)
	}
	if !out.Frozen.IsZero() {
		out.Brokers = nobody(out.Brokers)
	}
	return out
}

// nobody is the brokers with none allowed.
func nobody(brokers []BrokerVerdict) []BrokerVerdict {
	out := make([]BrokerVerdict, len(brokers))
	for i, b := range brokers {
		out[i] = BrokerVerdict{Broker: b.Broker, Role: Undecided, code: &Frozen}
	}
	return out
}

// verdict is the verdict of all namespaces that have the policy, -1 for those that have none.
func (v *View) verdict(policy int, persistent bool) *Verdict {
	at, kind := policy, 0
	if policy < 0 {
		at = len(v.verdicts) - 1
	}
	if persistent {
		kind = 1
	}
	out := v.verdicts[at][kind]
	switch {
	case out != nil:
		return out
	case policy >= 0 && v.set.isolation[policy].first < policy:
		out = new(*v.verdict(v.set.isolation[policy].first, persistent))
		out.Policy = v.set.isolation[policy].Name
	default:
		out = v.judge(policy, persistent)
	}
	out.Class, v.verdicts[at][kind] = 2*at+kind, out
	return out
}

func (v *View) judge(policy int, persistent bool) *Verdict {
	out, roles := &Verdict{Brokers: make([]BrokerVerdict, len(v.brokers))}, make([]Role, len(v.brokers))
	for i := range v.brokers {
		roles[i] = v.set.Role(policy, v.brokers[i].ID)
	}
	if policy >= 0 {
		p := &v.set.isolation[policy]
		out.Policy, out.MinLimit = p.Name, p.AutoFailover.MinLimit
		for i := range roles {
			if roles[i] == Primary && v.index[v.brokers[i].ID] == i && !slices.Contains(v.gone, v.brokers[i].ID) {
				out.Primaries++
			}
		}
		out.Failover = out.Primaries < out.MinLimit
	}
	for i := range v.brokers {
		b := BrokerVerdict{Broker: v.brokers[i].ID, Role: roles[i], persistent: persistent}
		switch {
		case noHost(b.Broker):
			b.code = &hostless
		case slices.Contains(v.gone, b.Broker):
			b.code = &notRegistered
		case (policy < 0 || v.checkKinds) && !v.brokers[i].serves(persistent):
			b.code = &kindNotServed
		case b.Role == Undecided:
			out.Frozen = plan.Reason{Code: Frozen.ID, Text: v.undecided(policy, b.Broker)}
		case b.Role == Neither && policy >= 0:
			b.code = &NotListed
		case b.Role == Neither:
			b.code = &notShared
		case b.Role == Secondary && !out.Failover:
			b.code = &secondaryWaits
		default:
			b.Allowed = true
		}
		out.Brokers[i] = b
	}
	return out
}

func (b *Broker) serves(persistent bool) bool {
	if persistent {
		return b.PersistentTopics
	}
	return b.NonPersistentTopics
}

func (p *isolation) role(id string, ports PortPatterns) Role {
	switch brokerMatches(p.primary, id, ports) {
	case yes:
		return Primary
	case unknown:
		return Undecided
	}
	switch brokerMatches(p.secondary, id, ports) {
	case yes:
		return Secondary
	case unknown:
		return Undecided
	}
	return Neither
}

// Role is what a broker is to the namespaces of a policy, by its place among Policies; -1 = to those without one.
func (s *Set) Role(policy int, broker string) Role {
	if len(s.isolation) == 0 {
		return Shared
	}
	return s.rolesOf(broker)[policy+1]
}

// rolesOf returns a broker's role for the namespaces without a policy, and then for those of each policy. It is shared
// if it is primary in none.
func (s *Set) rolesOf(id string) []Role {
	if known, ok := s.roles.Load(id); ok {
		return known.([]Role)
	}
	roles := []Role{Shared}
	for i := range s.isolation {
		p := &s.isolation[i]
		if p.first < i {
			roles = append(roles, roles[1+p.first])
			continue
		}
		role := p.role(id, s.ports)
		if roles = append(roles, role); role == Primary {
			roles[0] = Neither
		} else if role == Undecided && roles[0] == Shared && brokerMatches(p.primary, id, s.ports) == unknown {
			roles[0] = Undecided
		}
	}
	s.roles.Store(id, roles)
	return roles
}

// undecided is why it cannot be told what a broker is to the namespaces of a policy, or to those without one.
func (v *View) undecided(policy int, id string) string {
	for i := range v.set.isolation {
		if why := v.set.isolation[i].broken; why != "" && (policy < 0 || policy == i) {
			return why
		}
	}
	if !printable(id) {
		return fmt.Sprintf("broker id %q is not printable ASCII", id)
	}
	return "a pattern with a colon, which brokers of 4.x and 5.x evaluate differently, may match " + id
}

// host is the host of a broker id: what stands before its last colon.
func host(id string) string {
	i := strings.LastIndexByte(id, ':')
	if i < 0 {
		return ""
	}
	return id[:i]
}

// hostAndPort is a broker id as Pulsar 5 matches it: an IPv6 host stands in brackets, the port is a plain number; ""
// for an id that is neither. Pulsar 5: NamespaceIsolationPolicyImpl.
func hostAndPort(id string) string {
	h := host(id)
	if strings.HasPrefix(h, "[") && strings.HasSuffix(h, "]") {
		h = h[1 : len(h)-1]
	}
	port, err := strconv.ParseUint(id[strings.LastIndexByte(id, ':')+1:], 10, 16)
	if err != nil || h == "" || strings.Count(h, ":") == 1 {
		return ""
	}
	if strings.Contains(h, ":") {
		h = "[" + h + "]"
	}
	return h + ":" + strconv.FormatUint(port, 10)
}

func noHost(id string) bool { return strings.IndexByte(id, ':') < 0 }

// brokerMatches says whether one of the patterns matches the host of a broker, or its host:port where that counts.
func brokerMatches(patterns []pattern, id string, ports PortPatterns) answer {
	if noHost(id) {
		return no
	}
	result := anyMatches(patterns, host(id))
	withPort := hostAndPort(id)
	if result == yes || ports == HostOnly || withPort == "" {
		return result
	}
	for i := range patterns {
		if !strings.Contains(patterns[i].text, ":") {
			continue
		}
		switch patterns[i].matches(withPort) {
		case yes:
			if ports == HostAndPort {
				return yes
			}
			result = unknown
		case unknown:
			result = unknown
		}
	}
	return result
}
