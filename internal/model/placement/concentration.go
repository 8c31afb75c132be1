package placement

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Concentration is a broker or zone that holds too much of a namespace or of a partitioned topic.
type Concentration struct {
	Namespace string  `json:"namespace"`
	Topic     string  `json:"topic,omitempty"`  // "" = the whole namespace
	Broker    string  `json:"broker,omitempty"` // id; either this or Zone is set
	Zone      string  `json:"zone,omitempty"`
	Share     float64 `json:"share"` // of the namespace's traffic, or of the topic's partitions; a fraction
	Parts     int     `json:"parts"` // bundles or partitions that it holds
	Of        int     `json:"of"`    // that there are
	Text      string  `json:"text"`

	// Bundles are the indexes of the bundles concerned.
	Bundles []int `json:"-"`

	holding
	largest float64 // share of one bundle or partition
}

// WorstConcentrations returns the first few concentrations of a snapshot, by the traffic that its model gives the
// bundles.
func WorstConcentrations(snap *balance.Snapshot, m *loadmodel.Model) []Concentration {
	const listed = 5
	all := NewSpread(snap, m.Scale, func(i int) (int, loadmodel.Traffic) { return m.Owner(i), m.Bundle(i) }).
		Concentrations()
	return all[:min(listed, len(all))]
}

// Concentrations returns one concentration for each family that has any: on a broker, else in a zone. Those with the
// most traffic above the limit come first. It leaves out idle families, and what one large bundle or partition
// explains.
func (s *Spread) Concentrations() (out []Concentration) {
	found := map[holding]*Concentration{}
	for f := range s.held {
		for _, x := range s.held[f].slots {
			if h := (holding{int32(f), x.key - 1}); x.key != 0 && float64(x.share) > s.sites[h.site].limit()+material {
				found[h] = &Concentration{holding: h, Share: math.Round(1e4*float64(x.share)) / 1e4}
			}
		}
	}
	for i := 0; len(found) > 0 && i < len(s.bundles); i++ {
		for _, site := range s.sitesOf(s.bundles[i].owner) {
			s.count(found[holding{s.bundles[i].family, site}], i, s.bundles[i].share)
			for _, p := range s.topics[s.bundles[i].topics] {
				s.count(found[holding{p.family, site}], i, p.share)
			}
		}
	}
	for _, c := range found {
		if c.Share-c.largest > max(s.sites[c.site].fair, 2*material)-1e-3 && s.families[c.family].bytes > idleFamily {
			out = append(out, s.describe(*c))
		}
	}
	slices.SortFunc(out, func(a, b Concentration) int {
		return cmp.Or(cmp.Compare(a.family, b.family), cmp.Compare(a.site, b.site))
	})
	out = slices.CompactFunc(out, func(a, b Concentration) bool { return a.family == b.family })
	excess := func(c Concentration) float64 { return (c.Share - s.sites[c.site].limit()) * s.families[c.family].bytes }
	slices.SortStableFunc(out, func(a, b Concentration) int { return cmp.Compare(excess(b), excess(a)) })
	return out
}

// idleFamily is the traffic in bytes/s up to which a family is idle.
const idleFamily = 1000

// count adds a bundle to a concentration, which may be nil.
func (s *Spread) count(c *Concentration, bundle int, share float32) {
	if c == nil {
		return
	}
	parts := 1
	if f := &s.families[c.family]; f.topic != "" {
		parts = int(math.Round(float64(share) * float64(f.parts)))
	}
	c.Bundles, c.Parts, c.largest = append(c.Bundles, bundle), c.Parts+parts, max(c.largest, float64(share)/float64(parts))
}

func (s *Spread) describe(c Concentration) Concentration {
	f, holder := &s.families[c.family], s.sites[c.site].name
	if c.Namespace, c.Topic, c.Of = f.namespace, f.topic, f.parts; int(c.site) < len(s.snap.Brokers) {
		c.Broker = holder
	} else {
		c.Zone, holder = holder, "zone "+holder
	}
	if c.Text = fmt.Sprintf("%s serves %d of %d partitions of %s", holder, c.Parts, c.Of, c.Topic); c.Topic == "" {
		c.Text = fmt.Sprintf("%s serves %s of the traffic of %s (%d of %d bundles)", holder, units.Percent(c.Share),
			c.Namespace, c.Parts, c.Of)
	}
	return c
}

// Includes reports whether a bundle has part of a concentration's namespace or topic.
func (s *Spread) Includes(c *Concentration, bundle int) bool { return s.shareOf(c, bundle) > 0 }

func (s *Spread) shareOf(c *Concentration, bundle int) float32 {
	for _, p := range append([]part{s.bundles[bundle].part}, s.topics[s.bundles[bundle].topics]...) {
		if p.family == c.family {
			return p.share
		}
	}
	return 0
}

// Eases reports whether a concentration still exceeds its limit, and moving one of its bundles would lower the family's
// largest holding without gathering any other.
func (s *Spread) Eases(c *Concentration, bundle, to int) bool {
	level, m := 0, s.bundles[bundle]
	if c.Zone != "" {
		level = 1
	}
	from, site, share := s.sitesOf(m.owner)[level], s.sitesOf(int32(to))[level], s.shareOf(c, bundle)
	held := float64(s.held[c.family].of(c.site))
	return from == c.site && site >= 0 && site != from && held > s.sites[from].limit()+1e-4 &&
		float64(s.held[c.family].of(site)+share) < held-material && s.Gathering(bundle, to) == 0
}
