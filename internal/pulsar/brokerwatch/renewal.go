package brokerwatch

import (
	"cmp"
	"hash/maphash"
	"time"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
)

const (
	// sweepPeriod is the least time between two lists with new statistics, a little under five default cycles.
	sweepPeriod = 24 * time.Second
	// searchPause and idlePause are the longest times between two lists while a renewal is expected, and is overdue.
	searchPause, idlePause = 14 * time.Second, 29 * time.Second
	// renewalDrift is how much earlier than the last one a renewal is looked for, so that a wrong estimate ends.
	renewalDrift = 250 * time.Millisecond
)

// renewal finds out when a broker renews its statistics, so that one list in each period has them at once. A broker
// does so at a fixed rate and does not say when. Each list, changed or not, halves the span in which that happens.
type renewal struct {
	after, by time.Time // the next one is expected between these; a list is needed at the latter
	next      time.Time // from when a list can narrow that span
	overdue   time.Time // since when no list has changed although it should have; zero = the last one has
	digest    uint64    // of the last list
}

// note takes in a list that was requested at a time. It reports whether the statistics are new, and if so a time
// before which they were not renewed.
func (r *renewal) note(at time.Time, digest uint64, interval time.Duration) (since time.Time, changed bool) {
	first := r.after.IsZero()
	since, changed, r.digest = at.Add(-interval), first || digest != r.digest, digest
	switch {
	case first:
		r.after, r.by, r.overdue = at, at.Add(interval), at.Add(-sweepPeriod)
	case changed:
		since = r.advance(at, interval)
	case at.Before(r.after): // it was requested for another reason
	case at.Before(r.by):
		r.after = at
	default: // the broker is late, or idle
		r.after, r.by, r.overdue = at, at.Add(max(interval, idlePause)), cmp.Or(r.overdue, at)
	}
	pause := min(r.by.Sub(r.after)/2, searchPause)
	if !r.overdue.IsZero() {
		pause = min(period+at.Sub(r.overdue)/4, idlePause)
	}
	r.next = r.after.Add(pause)
	return since, changed
}

// advance moves on from a renewal that a list has shown, and returns its earliest time.
func (r *renewal) advance(at time.Time, interval time.Duration) (since time.Time) {
	shift := func(d time.Duration) { r.after, r.by = r.after.Add(d), r.by.Add(d) }
	if at.Before(r.by) {
		r.by = at
	}
	shift(at.Sub(r.by).Truncate(interval)) // those that no list has seen
	if r.by.Sub(r.after) > interval {
		r.after = r.by.Add(-interval)
	}
	for since = r.after; r.by.Sub(at) < sweepPeriod; {
		shift(interval)
	}
	r.after, r.overdue = r.after.Add(-renewalDrift), time.Time{}
	return since
}

var digestSeed = maphash.MakeSeed()

// digestOf differs between two lists if a topic was active between their renewals.
func digestOf(topics []stuck.Listed) uint64 {
	var h maphash.Hash
	h.SetSeed(digestSeed)
	for i := range topics {
		t := &topics[i]
		maphash.WriteComparable(&h, [4]float64{float64(t.Received), t.RateIn, float64(t.Pending), float64(t.Producers)})
		for _, s := range t.Subscriptions {
			maphash.WriteComparable(&h, [4]float64{float64(s.Backlog), s.Unread, s.RateOut, float64(len(s.Consumers))})
		}
	}
	return h.Sum64()
}
