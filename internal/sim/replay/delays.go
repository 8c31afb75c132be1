package replay

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

const (
	delayPause  = 2 * time.Minute // without a wait, which ends a broker's delay
	delaySettle = time.Minute     // after which no reading corrects its culprit
)

// Delay is a time in which the clients of one broker waited, as the recorded Ballast measured it.
type Delay struct {
	From     time.Time        `json:"from"`
	To       time.Time        `json:"to"`
	Broker   string           `json:"broker"`
	PeakWait float64          `json:"peakWaitMillis"`
	Cause    loadstate.Cause  `json:"cause,omitempty"`   // the first that was known
	Culprit  *culprit.Finding `json:"culprit,omitempty"` // nil if the recording shows none

	bundles int // that the broker had at first
}

// delays collects the longest delays. The zero value has none.
type delays struct {
	open    map[string]*Delay // by broker
	longest []Delay
	count   int
}

func (d *delays) add(snap *balance.Snapshot) {
	now := time.UnixMilli(snap.Now).UTC()
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if !b.Delay.Confirmed() {
			continue
		}
		if x := d.open[b.ID]; x != nil && now.Sub(x.To) > delayPause {
			d.close(b.ID)
		}
		if d.open == nil {
			d.open = map[string]*Delay{}
		}
		x := cmp.Or(d.open[b.ID], &Delay{From: now, Broker: b.ID, bundles: len(b.Bundles)})
		d.open[b.ID], x.To, x.PeakWait = x, now, max(x.PeakWait, b.Delay.Wait)
		if x.Cause == "" || x.Cause == loadstate.CauseUnknown {
			x.Cause = delay.CauseOf(snap, i)
		}
		a := culprit.Attached(snap)[b.ID]
		if a == nil {
			a = culprit.FromWaits(b.Waits)
		}
		x.Culprit = culprit.Keep(x.Culprit, culprit.FindingOf(a), len(b.Bundles) < x.bundles || now.Sub(x.From) > delaySettle)
	}
}

func (d *delays) close(broker string) {
	d.longest, d.count = append(d.longest, *d.open[broker]), d.count+1
	delete(d.open, broker)
	slices.SortStableFunc(d.longest, func(a, b Delay) int { return cmp.Compare(b.To.Sub(b.From), a.To.Sub(a.From)) })
	d.longest = d.longest[:min(len(d.longest), maxEpisodes)]
}

// finish returns the longest delays, the longest first, and the number of all.
func (d *delays) finish() ([]Delay, int) {
	for _, broker := range slices.Sorted(maps.Keys(d.open)) {
		d.close(broker)
	}
	return d.longest, d.count
}
