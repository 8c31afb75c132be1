package chaos

import (
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// sameMoment is how far apart the two runs can be in placing one orphan.
const sameMoment = 10 * time.Second

// controlRuns is how many runs without Ballast a schedule has.
const controlRuns = 3

// playControl plays the schedule of a trace with Pulsar's own balancer instead of Ballast.
//
// Left alone, the two runs would soon differ by luck: a fault would strike other topics, and Pulsar would draw other
// owners for orphans. That is no doing of Ballast's, so a control run begins every event with the placement that the
// traced run had, and repeats Pulsar's choices. It also repeats the moves that an operator has ordered. Run 0 has the
// latencies and draws of the traced run, and each further one has others.
func playControl(t *trace, n int) (film, error) {
	var w *world
	config := t.config()
	config.Seed += uint64(n) << 56
	config.Place = func(bundle string) string {
		if w == nil { // the first owners are the same anyway
			return ""
		}
		return t.placedByPulsar(bundle, w.now())
	}
	w, err := newWorld(t.Schedule, config)
	if err != nil {
		return film{}, err
	}
	for _, e := range t.Events {
		w.at(e.At-time.Millisecond, func() {
			for _, b := range t.at(e.At).bundles { // a frame precedes the events of its second
				w.must(w.cluster.Arrange(b.Name, b.Owner))
			}
		})
	}
	for _, r := range t.requests {
		if t.ordered(r) && r.action == unload {
			w.at(r.at, func() { w.must(w.cluster.Arrange(r.bundle, r.destination)) })
		}
	}
	for w.now() < t.Duration {
		w.cluster.Run(time.Minute)
		w.cluster.Take() // nobody reads the events
	}
	return w.film, w.err
}

// placedByPulsar returns the broker that Pulsar gave an unowned bundle to at about a time, or "".
func (t *trace) placedByPulsar(bundle string, at time.Duration) string {
	for _, m := range t.moves {
		byPulsar := m.Cause == simulate.Overridden || m.Cause == simulate.Placed
		if m.Bundle == bundle && byPulsar && (since(time.UnixMilli(m.At))-at).Abs() <= sameMoment {
			return m.To
		}
	}
	return ""
}
