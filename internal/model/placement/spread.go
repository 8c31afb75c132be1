package placement

import (
	"cmp"
	"slices"
	"sort"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// A broker or zone holds too much of a family above half of it, or above a multiple of its fair share if that is more.
const (
	concentrated = 0.5
	overFair     = 1.25
	// material is the smallest difference between two shares that counts.
	material = 0.05
	// dominant is the share of all traffic from which spreading a namespace is the same as balancing load.
	dominant = 0.9
)

// Spread tracks how much of each family the brokers and zones hold. A family is a namespace, measured by traffic, or a
// partitioned topic, measured by partitions: it tends to surge as a whole, and should not be interrupted as a whole.
// A nil Spread has no preference. It is not safe for concurrent use.
type Spread struct {
	snap     *balance.Snapshot
	families []family
	bundles  []member   // by bundle
	topics   [][]part   // the partitioned topics of a bundle; the first entry is empty
	sites    []place    // the brokers, then the zones
	held     []holdings // by family
}

type family struct {
	namespace, topic string
	bytes            float64 // per second; an estimate for a topic
	parts            int     // bundles or partitions
}

// part is a bundle's share of a family.
type part struct {
	family int32 // -1 = none
	share  float32
}

// member is a bundle's owner, or -1, and its part of its namespace.
type member struct {
	part
	owner  int32
	topics int32 // index into Spread.topics
}

// place is a broker or a zone.
type place struct {
	name   string
	zone   int32   // of a broker, as an index into the sites; -1 = none
	fair   float64 // its share of its pool's capacity
	weight float64 // the mean fair share over its own: a large site may hold more
}

func (p *place) limit() float64 { return max(concentrated, overFair*p.fair) }

type holding struct{ family, site int32 }

// NewSpread returns the spread of an indexed snapshot, given each bundle's owner (-1 = none) and traffic. The leaving
// brokers have no fair share.
func NewSpread(snap *balance.Snapshot, scale *loadmodel.Scale, of func(bundle int) (owner int, t loadmodel.Traffic),
	leaving ...string) *Spread {
	s := &Spread{snap: snap, bundles: make([]member, len(snap.Bundles)), topics: make([][]part, 1)}
	var total loadmodel.Traffic
	namespaces, at := map[string]int32{}, int32(-1)
	for i := range snap.Bundles {
		if name := snap.Bundles[i].Namespace; i == 0 || name != snap.Bundles[i-1].Namespace {
			at = s.namespace(namespaces, name)
		}
		owner, t := of(i)
		if s.bundles[i] = (member{part: part{family: -1}, owner: int32(owner)}); at >= 0 && owner >= 0 {
			f, bytes := &s.families[at], max(t.Bytes(), 0)+1 // an idle namespace is measured by bundles
			s.bundles[i].part, f.bytes, f.parts, total = part{at, float32(bytes)}, f.bytes+bytes, f.parts+1, total.Plus(t)
		}
	}
	s.addTopics(namespaces)
	s.addSites(scale, total, leaving)
	s.held = make([]holdings, len(s.families))
	for f := range s.held {
		s.held[f].reserve(min(s.families[f].parts+len(s.sites)-len(snap.Brokers), 2*s.families[f].parts, len(s.sites)))
	}
	for i := range s.bundles {
		if m := &s.bundles[i]; m.family >= 0 {
			f := &s.families[m.family]
			if m.share /= float32(f.bytes); f.parts == 1 || !total.Idle() && f.bytes > dominant*total.Bytes() {
				m.part = part{family: -1}
			}
		}
		s.book(int32(i), 1)
	}
	return s
}

// namespace returns the family of a namespace, or -1 for one of Pulsar's own.
func (s *Spread) namespace(known map[string]int32, name string) int32 {
	if !event.IsOrdinary(name) {
		return -1
	}
	if _, ok := known[name]; !ok {
		known[name], s.families = int32(len(s.families)), append(s.families, family{namespace: name})
	}
	return known[name]
}

// addTopics finds the bundle of every partition. The bundles' shares are still in bytes/s.
func (s *Spread) addTopics(namespaces map[string]int32) {
	type span struct {
		event.Range
		bundle int32
	}
	spans := map[int32][]span{} // by namespace, in hash order
	for _, t := range s.snap.Partitioned {
		if at, ok := namespaces[t.Namespace]; ok {
			spans[at] = nil
		}
	}
	for i := 0; len(spans) > 0 && i < len(s.bundles); i++ {
		if list, wanted := spans[s.bundles[i].family]; wanted {
			if b, err := event.ParseBundle(s.snap.Bundles[i].Name); err == nil {
				spans[s.bundles[i].family] = append(list, span{b.Range, int32(i)})
			}
		}
	}
	for _, list := range spans {
		slices.SortStableFunc(list, func(a, b span) int { return cmp.Compare(a.Lower, b.Lower) })
	}
	for _, t := range s.snap.Partitioned {
		at, ok := namespaces[t.Namespace]
		if !ok {
			continue
		}
		f, id, list := family{namespace: t.Namespace, topic: t.Name, parts: t.Partitions}, int32(len(s.families)), spans[at]
		for n := range t.Partitions {
			hash := event.TopicHash(t.Part(n))
			k := sort.Search(len(list), func(k int) bool { return list[k].Lower > hash }) - 1
			if k < 0 || !list[k].Contains(hash) {
				continue
			}
			bundle := list[k].bundle
			m := &s.bundles[bundle]
			if m.topics == 0 {
				m.topics, s.topics = int32(len(s.topics)), append(s.topics, nil)
			}
			parts := s.topics[m.topics]
			if len(parts) == 0 || parts[len(parts)-1].family != id {
				parts = append(parts, part{family: id})
			}
			parts[len(parts)-1].share += 1 / float32(t.Partitions)
			s.topics[m.topics] = parts
			f.bytes += float64(s.bundles[bundle].share) / float64(max(1, s.snap.Bundles[bundle].Stats.Topics))
		}
		s.families = append(s.families, f)
	}
}

// addSites finds the fair shares. A zone is one site in each isolation pool, and none where it is a pool's only zone.
func (s *Spread) addSites(scale *loadmodel.Scale, total loadmodel.Traffic, leaving []string) {
	brokers := s.snap.Brokers
	pools := loadmodel.Pools(s.snap, func(i int) bool {
		return scale.Known(i) && !slices.Contains(leaving, brokers[i].ID)
	})
	total = total.Plus(loadmodel.Traffic{BytesIn: 1e3, BytesOut: 1e3, Messages: 2}) // some traffic, even when idle
	type zoneIn struct {
		zone string
		pool int
	}
	size, members, zones := map[int]float64{}, map[int]float64{}, map[zoneIn]int32{}
	s.sites = make([]place, len(brokers))
	for i, pool := range pools {
		s.sites[i] = place{name: brokers[i].ID, zone: -1, weight: 1}
		if pool >= 0 {
			s.sites[i].fair = 1 / cmp.Or(max(0, scale.LoadAt(i, total)-scale.LoadAt(i, loadmodel.Traffic{})), 1)
			size[pool], members[pool] = size[pool]+s.sites[i].fair, members[pool]+1
		}
	}
	zonesIn := map[int]float64{}
	for i, pool := range pools {
		if pool < 0 {
			continue
		}
		s.sites[i].fair /= size[pool]
		s.sites[i].weight = 1 / members[pool] / s.sites[i].fair
		if key := (zoneIn{brokers[i].Zone, pool}); key.zone != "" {
			if _, ok := zones[key]; !ok {
				zones[key], s.sites = int32(len(s.sites)), append(s.sites, place{name: key.zone, zone: -1})
				zonesIn[pool]++
			}
			s.sites[i].zone = zones[key]
			s.sites[zones[key]].fair += s.sites[i].fair
		}
	}
	for i, pool := range pools {
		if z := s.sites[i].zone; zonesIn[pool] < 2 {
			s.sites[i].zone = -1
		} else if z >= 0 {
			s.sites[z].weight = 1 / zonesIn[pool] / s.sites[z].fair
		}
	}
}

// sitesOf returns a broker and its zone. Either can be -1.
func (s *Spread) sitesOf(broker int32) [2]int32 {
	if broker < 0 {
		return [2]int32{-1, -1}
	}
	return [2]int32{broker, s.sites[broker].zone}
}

// book adds a bundle to its owner's holdings (sign 1) or removes it (sign -1).
func (s *Spread) book(bundle int32, sign float32) {
	m := s.bundles[bundle]
	for level, site := range s.sitesOf(m.owner) {
		if site < 0 {
			continue
		}
		if m.family >= 0 {
			s.held[m.family].add(level, site, sign*m.share)
		}
		for _, p := range s.topics[m.topics] {
			s.held[p.family].add(level, site, sign*p.share)
		}
	}
}

// Move books a bundle on a broker.
func (s *Spread) Move(bundle, to int) {
	if s != nil {
		s.book(int32(bundle), -1)
		s.bundles[bundle].owner = int32(to)
		s.book(int32(bundle), 1)
	}
}

// Crowding returns how much of the rest of a bundle's families a broker and its zone hold; less is better. It adds the
// shares of the namespace and the mean shares of the partitioned topics.
func (s *Spread) Crowding(bundle, broker int) float64 {
	namespace, topics := s.crowding(bundle, broker)
	return namespace + topics
}

func (s *Spread) crowding(bundle, broker int) (namespace, topics float64) {
	if s == nil {
		return 0, 0
	}
	m, parts := s.bundles[bundle], s.topics[s.bundles[bundle].topics]
	own := s.sitesOf(m.owner)
	for level, site := range s.sitesOf(int32(broker)) {
		others := func(p part) float64 {
			held := s.held[p.family].of(site)
			if site == own[level] {
				held -= p.share
			}
			return float64(held) * s.sites[site].weight
		}
		if site < 0 {
			continue
		}
		if m.family >= 0 {
			namespace += others(m.part)
		}
		for _, p := range parts {
			topics += others(p) / float64(len(parts))
		}
	}
	return namespace, topics
}

// Gain returns how much a move would lower the sum of squared holdings. Unlike Crowding, it adds up over several moves.
func (s *Spread) Gain(bundle, to int) float64 {
	if s == nil {
		return 0
	}
	m, parts, share := s.bundles[bundle], s.topics[s.bundles[bundle].topics], 0.0
	for _, p := range parts {
		share += float64(p.share) / float64(len(parts))
	}
	namespace, topics := s.crowding(bundle, int(m.owner))
	namespaceThere, topicsThere := s.crowding(bundle, to)
	return float64(m.share)*(namespace-namespaceThere) + share*(topics-topicsThere)
}

// Gathering says whether a move would leave a broker or zone with too much of a family, and with more than the one
// that the bundle leaves. It is 1 for the namespace, else the fraction of the bundle's partitioned topics.
func (s *Spread) Gathering(bundle, to int) float64 {
	if s == nil {
		return 0
	}
	m, parts, count := s.bundles[bundle], s.topics[s.bundles[bundle].topics], 0.0
	if m.family >= 0 && s.gathers(m.part, m.owner, int32(to)) {
		return 1
	}
	for _, p := range parts {
		if s.gathers(p, m.owner, int32(to)) {
			count++
		}
	}
	return count / float64(max(1, len(parts)))
}

func (s *Spread) gathers(p part, from, to int32) bool {
	const rounding = 1e-4
	own := s.sitesOf(from)
	for level, site := range s.sitesOf(to) {
		if site < 0 || site == own[level] || s.held[p.family].most[level]+p.share <= concentrated {
			continue
		}
		after := float64(s.held[p.family].of(site) + p.share)
		if after > s.sites[site].limit()+rounding && after > float64(s.held[p.family].of(own[level]))+material {
			return true
		}
	}
	return false
}
