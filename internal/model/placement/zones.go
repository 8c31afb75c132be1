package placement

import (
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/util/brokername"
)

// ZoneSources are the places that can name a broker's zone, in order of precedence.
type ZoneSources struct {
	Overrides map[string]string // by broker id, from ballastCapacityOverridesFile
	Leader    map[string]string // by broker id: what Ballast's leader has found; only commands use it
	Domains   []policy.Domain   // Pulsar's failure domains
	Nodes     map[string]string // by broker id, from Kubernetes
}

// ZoneClaim is the zone that one source names for a broker.
type ZoneClaim struct{ Zone, Source string }

// Claims returns what the sources say, by broker id. A broker's first claim applies.
func (s ZoneSources) Claims() map[string][]ZoneClaim {
	claims := map[string][]ZoneClaim{}
	for id, zone := range s.Overrides {
		claims[id] = append(claims[id], ZoneClaim{zone, "ballastCapacityOverridesFile"})
	}
	for id, zone := range s.Leader {
		claims[id] = append(claims[id], ZoneClaim{zone, "Ballast's leader"})
	}
	for _, d := range slices.Backward(s.Domains) { // as in Pulsar, the later of two domains counts
		name := printable(d.Name)
		for _, id := range d.Brokers {
			claims[id] = append(claims[id], ZoneClaim{name, "Pulsar's failure domains"})
		}
	}
	for id, zone := range s.Nodes {
		claims[id] = append(claims[id], ZoneClaim{zone, "Kubernetes"})
	}
	return claims
}

// printable escapes a name that has control characters, which would break tables and reach terminals. The other sources
// reject such names.
func printable(name string) string {
	if !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return name
	}
	quoted := strconv.Quote(name)
	return quoted[1 : len(quoted)-1]
}

// Assign sets the zone of each broker that a source names.
func (s ZoneSources) Assign(brokers []balance.Broker) {
	claims := s.Claims()
	for i := range brokers {
		if own := claims[brokers[i].ID]; len(own) > 0 {
			brokers[i].Zone = own[0].Zone
		}
	}
}

// Zone is a zone and its registered brokers.
type Zone struct {
	Name    string
	Brokers []string // ids
}

// Zones are the zones of a cluster, ordered by name. Brokers without a zone are in none.
type Zones []Zone

// ZonesOf groups brokers by zone.
func ZonesOf(brokers []balance.Broker) (zones Zones) {
	for i := range brokers {
		b := &brokers[i]
		if b.Zone == "" {
			continue
		}
		at := zones.Index(b.Zone)
		if at < 0 {
			at, zones = len(zones), append(zones, Zone{Name: b.Zone})
		}
		zones[at].Brokers = append(zones[at].Brokers, b.ID)
	}
	slices.SortFunc(zones, func(a, b Zone) int { return brokername.Natural(a.Name, b.Name) })
	return zones
}

// Index returns the place of a zone, or -1.
func (zones Zones) Index(name string) int {
	return slices.IndexFunc(zones, func(z Zone) bool { return z.Name == name })
}

// Join adds a broker to the zone with the fewest, as a topology spread constraint would, and returns that zone's name.
// It returns "" if there are no zones.
func (zones Zones) Join(id string) string {
	if len(zones) == 0 {
		return ""
	}
	smallest := &zones[0]
	for i := range zones {
		if len(zones[i].Brokers) < len(smallest.Brokers) {
			smallest = &zones[i]
		}
	}
	smallest.Brokers = append(smallest.Brokers, id)
	return smallest.Name
}
