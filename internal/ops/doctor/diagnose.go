// Package doctor judges what was found out about a cluster: its configuration, the permissions of the credentials,
// the brokers' versions, replication of the system namespace, what a take-over left behind, schemas, clocks, and what
// is wrong in the ownership log. It is pure: facts go in, findings come out.
package doctor

import (
	"cmp"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/ownercheck"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/expiry"
)

// Severity says how bad a finding is.
type Severity string

// The severities.
const (
	OK      Severity = "ok"
	Info    Severity = "info"    // worth knowing; nothing is wrong
	Warning Severity = "warning" // something should be done about it
	Error   Severity = "error"   // something is broken, or could not be checked
)

// The areas that are checked, in the order in which they are shown.
const (
	Brokers       = "brokers"
	Versions      = "versions"
	Load          = "load"
	Configuration = "configuration"
	Permissions   = "permissions"
	Replication   = "replication"
	Storage       = "storage"
	TakeOver      = "take-over"
	Schemas       = "schemas"
	Clocks        = "clocks"
	Ownership     = "ownership"
)

// Areas are the areas in their order.
var Areas = []string{Brokers, Versions, Load, Configuration, Permissions, Replication, Storage, TakeOver,
	Schemas, Clocks, Ownership}

// Finding is one thing that was found, or that an area is fine.
type Finding struct {
	Area     string              `json:"area"`
	Severity Severity            `json:"severity"`
	About    string              `json:"about,omitempty"` // a broker, bundle, topic, key or permission
	Why      plan.Reason         `json:"why"`
	Advice   string              `json:"advice,omitempty"`
	Anomaly  *ownercheck.Anomaly `json:"anomaly,omitempty"` // of the ownership log, with its evidence
}

// NotChecked is what could not be found out; it is an error whatever the area.
var NotChecked = plan.Code{ID: "NOT_CHECKED", Template: "this could not be checked: {error}"}

// Fine is said of an area without a finding.
var Fine = plan.Code{ID: "OK", Template: "{what}"}

// Facts is what was found out. What is nil or empty was not asked for; what could not be found out is in Unchecked.
type Facts struct {
	Brokers []balance.Broker  // the registry, ordered by id
	Lately  int               // as many were registered at one time lately; 0 = that is not known
	Silent  map[string]string // registered brokers that did not answer -> why
	// why no broker can be asked, though the cluster's own address answers; "" = they can
	Outside    string
	Policies   []plan.Reason                // what is wrong with policies
	Version    string                       // of the leader, or of another broker if it did not answer
	Problems   []settings.Problem           // of the settings, one by one and in pairs
	Addressed  []string                     // broker ids that ballastBrokerAddresses names
	Configs    map[string]map[string]string // broker id -> its runtime configuration
	Dynamic    map[string]string            // what was set dynamically
	Shedders   []string                     // class names of shedding strategies that are known
	Probes     []Probe
	Replicated []string       // replication clusters of pulsar/system
	NoSystem   bool           // there is no pulsar/system
	Cluster    string         // its own name
	Left       *Left          // a take-over that was not undone
	Acting     int            // Ballast processes that hold the lock on acting
	Standing   []plan.LeftOut // operators' orders in force
	Schemas    []Schema
	Clocks     []Clock
	Anomalies  []ownercheck.Anomaly
	Watched    int64  // ms that the ownership log was watched
	Bundles    int    // that it has records of
	NoLog      string // the load manager that keeps no ownership log; "" = there is one
	InStore    bool   // Extensible brokers keep ownership in the metadata store
	Mode       string
	Kubernetes *KubernetesFacts
	Crash      *CrashFacts
	Unchecked  []Unchecked

	Blind       []plan.Reason // why load data cannot be trusted
	Overloads   []status.Overload
	Avoided     []status.Finding // brokers and namespaces whose clients a move has harmed
	Zones       *ZoneFacts
	NoCPUTime   string               // why a broker's CPU time cannot be read for surge sampling
	Overridden  []string             // broker ids in the capacity overrides file
	Replicators map[string][]string  // by topic, the clusters it is being replicated to
	Retention   map[string]Retention // by topic

	Queues         []Queue
	UnreadScalable int // scalable topics beyond doctor's limit

	Credentials []expiry.Credential
	Now         time.Time // when they were read
	Exposed     []string  // their files that every account can read
	Grants      []Grant

	NoNonPersistent string // why non-persistent topics are not used; "" = they are
	PublicMetrics   string // the address at which Ballast serves its metrics without a login; "" = none

	Stuck        []stuck.Finding
	SweepGaps    []plan.LeftOut
	SweptOnce    bool // both are from doctor's own sweep, because there is no leader
	Delays       []status.Delayed
	Applications []plan.LeftOut                       // whose topics wait for their own reasons
	Limits       map[string]*loadreport.ObservedLimit // by broker id; nil if it has none
	Carried      map[string]float64                   // by broker id: the most bit/s that its link has carried
	Capacities   map[string]load.Capacity             // of the capacity overrides file
}

// Unchecked is something that could not be found out.
type Unchecked struct {
	Area, About, Error string
}

// Probe is a permission and whether the credentials have it.
type Probe struct {
	What   string // "unload bundles"
	Needed string // the least mode that needs it: observe, advise, govern
	Denied string // the cluster's words; "" = it is granted
}

// Left is a take-over that is in force.
type Left struct {
	Instance string
	At       int64 // Unix ms
	Keys     []string
}

// Schema is the schema of a load topic.
type Schema struct {
	Topic    string
	Class    string
	Versions []SchemaVersion // oldest first
}

// SchemaVersion is one version of a schema.
type SchemaVersion struct {
	Version    int64
	Type       string
	Definition string
}

// Clock is how far a broker's clock is ahead of ours, and how uncertain that is, in ms.
type Clock struct {
	Broker           string
	Ahead, Uncertain int64
}

// Check judges the facts: the findings of each area, the worst first, or that it is fine.
func Check(f Facts) []Finding {
	c := &checker{Facts: f}
	for _, area := range []func(){c.brokers, c.versions, c.zones, c.configuration, c.credentials, c.grants,
		c.permissions, c.replication, c.takeOver, c.load, c.queues, c.storage, c.schemas, c.clocks, c.ownership, c.crash,
		c.transfers, c.kubernetes} {
		area()
	}
	for _, u := range f.Unchecked {
		c.add(u.Area, Error, u.About, NotChecked.Because(plan.S("error", u.Error)),
			"check connectivity and permissions, then run doctor again")
	}
	slices.SortStableFunc(c.out, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(slices.Index(Areas, a.Area), slices.Index(Areas, b.Area)),
			BySeverity(a, b), cmp.Compare(a.Why.Code, b.Why.Code), cmp.Compare(a.About, b.About))
	})
	return c.out
}

// BySeverity orders findings, the worst first.
func BySeverity(a, b Finding) int {
	order := []Severity{Error, Warning, Info, OK}
	return slices.Index(order, a.Severity) - slices.Index(order, b.Severity)
}

// Worst is the worst severity among findings.
func Worst(list []Finding) Severity {
	return slices.MinFunc(append(slices.Clip(list), Finding{Severity: OK}), BySeverity).Severity
}

// BrokerIDs returns those of the registry.
func (f *Facts) BrokerIDs() []string { return (&balance.Snapshot{Brokers: f.Brokers}).BrokerIDs() }

type checker struct {
	Facts
	out []Finding
}

func (c *checker) add(area string, s Severity, about string, why plan.Reason, advice string) {
	c.out = append(c.out, Finding{Area: area, Severity: s, About: about, Why: why, Advice: advice})
}

// fine says that an area is, unless something was found in it or could not be found out.
func (c *checker) fine(area, format string, numbers ...plan.Number) {
	bad := func(f Finding) bool {
		return f.Area == area && (f.Severity == Error || f.Severity == Warning || f.Why.Code == Fine.ID)
	}
	if slices.ContainsFunc(c.out, bad) || slices.ContainsFunc(c.Unchecked,
		func(u Unchecked) bool { return u.Area == area }) {
		return
	}
	code := plan.Code{ID: Fine.ID, Template: format}
	c.add(area, OK, "", code.Because(numbers...), "")
}
