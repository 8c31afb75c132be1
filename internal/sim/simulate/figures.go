package simulate

import (
	"math"
	"time"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/topics/event"
)

// FigureFaults are what is wrong with what a broker tells about its load and its bundles. It serves them well all the
// same.
type FigureFaults struct {
	Late    time.Duration // they are so old
	Missing float64       // chance (0 to 1) of each bundle to be left out of a statistics pass
	// each time they are 0, a tenth, three or ten times what they should be, negative, or no numbers
	Nonsense bool
}

// figures are a broker's figures on their way to those who read them.
type figures struct {
	faults FigureFaults
	host   line[event.SystemResourceUsage]
	stats  line[measured]
}

type measured struct {
	stats  []event.NamedBundleStats
	totals load.Totals
}

// line delays what passes through it.
type line[T any] struct {
	at     []int64
	values []T
}

// pass takes the value of now and returns the newest that is old enough, the zero value if there is none yet.
func (l *line[T]) pass(now int64, late time.Duration, v T) (out T) {
	l.at, l.values = append(l.at, now), append(l.values, v)
	for len(l.at) > 1 && l.at[1] <= now-late.Milliseconds() {
		l.at, l.values = l.at[1:], l.values[1:]
	}
	if l.at[0] <= now-late.Milliseconds() {
		return l.values[0]
	}
	return out
}

// SetFigureFaults makes a broker's figures wrong from now on; the zero value ends that.
func (c *Cluster) SetFigureFaults(id string, f FigureFaults) error {
	b, err := c.known(id)
	if err == nil {
		b.figures.faults = f
	}
	return err
}

// tellHost is what a measurement of the host becomes.
func (b *broker) tellHost(u event.SystemResourceUsage) event.SystemResourceUsage {
	f := &b.figures
	if f.faults.Nonsense {
		by := b.nonsense()
		u.CPU.Usage, u.BandwidthIn.Usage, u.BandwidthOut.Usage = u.CPU.Usage*by, u.BandwidthIn.Usage*by,
			u.BandwidthOut.Usage*by
	}
	if f.faults.Late > 0 {
		u = f.host.pass(b.c.now, f.faults.Late, u)
	}
	return u
}

// tellStats makes of a statistics pass what others hear of it.
func (b *broker) tellStats() {
	f := &b.figures
	if f.faults.Nonsense {
		by := b.nonsense()
		for i := range b.stats {
			s := &b.stats[i].Stats
			s.MsgRateIn, s.MsgRateOut = s.MsgRateIn*by, s.MsgRateOut*by
			s.MsgThroughputIn, s.MsgThroughputOut = s.MsgThroughputIn*by, s.MsgThroughputOut*by
		}
	}
	if f.faults.Missing > 0 {
		var kept []event.NamedBundleStats
		for _, s := range b.stats {
			if b.c.luck.Float64() >= f.faults.Missing {
				kept = append(kept, s)
			}
		}
		b.stats = kept
	}
	if f.faults.Late > 0 {
		m := f.stats.pass(b.c.now, f.faults.Late, measured{b.stats, b.totals})
		b.stats, b.totals = m.stats, m.totals
	}
}

// nonsense is a factor that makes a figure useless.
func (b *broker) nonsense() float64 {
	factors := [...]float64{0, 0.1, 3, 10, -1, math.NaN()}
	return factors[b.c.luck.IntN(len(factors))]
}
