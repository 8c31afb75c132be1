package replay

import (
	"slices"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// aligner makes a sudden change that most brokers report within one statistics period happen on all of them at once.
// Brokers measure, and are scraped, at different times, so a recording cannot tell in which order they saw it. Played
// as recorded, a doubling of all traffic would be a surge on the first broker beside idle ones.
type aligner struct {
	source func() (frame, error)
	period int // in frames
	window []frame
	last   frame // as returned
}

func (a *aligner) next() (frame, error) {
	for len(a.window) <= a.period {
		x, err := a.source()
		if err != nil {
			return frame{}, err
		}
		a.window = append(a.window, x)
	}
	now := a.window[0]
	if early := a.early(); len(early) > 0 {
		for i := range now.demands {
			d := &now.demands[i]
			if before := a.last.find(d.Name); before != nil && early[d.Owner] != 0 {
				d.Traffic = before.Traffic
			}
		}
	}
	a.window, a.last = slices.Delete(a.window, 0, 1), frame{now.brokers, slices.Clone(now.demands)}
	return now, nil
}

// early returns the brokers that take a step in the next frame, if further ones follow so that most of them take it.
func (a *aligner) early() map[string]int {
	now := a.steps(a.window[0])
	if len(now) == 0 {
		return nil
	}
	later, direction := a.steps(a.window[a.period]), 0
	for _, step := range later {
		direction += step
	}
	if 2*max(direction, -direction) <= len(a.window[0].brokers) || len(later) <= len(now) {
		return nil
	}
	for broker, step := range now {
		if step*direction < 0 || later[broker] != step {
			delete(now, broker)
		}
	}
	return now
}

// steps returns 1 for each broker whose bundles have far more traffic in a frame than in the last one returned, and -1
// for far less. The owners are those of the next frame, so that a move is no step.
func (a *aligner) steps(x frame) map[string]int {
	type change struct{ from, to float64 }
	changes := map[string]change{}
	find := func(f frame, bundle int) *simulate.Demand {
		name := a.window[0].demands[bundle].Name
		if bundle < len(f.demands) && f.demands[bundle].Name == name {
			return &f.demands[bundle]
		}
		return f.find(name)
	}
	for i := range a.window[0].demands {
		owner := a.window[0].demands[i].Owner
		if from, to := find(a.last, i), find(x, i); from != nil && to != nil && owner != "" {
			c := changes[owner]
			changes[owner] = change{c.from + from.Traffic.Throughput(), c.to + to.Traffic.Throughput()}
		}
	}
	steps := map[string]int{}
	for broker, c := range changes {
		switch {
		case c.to-c.from > stepSize*c.to:
			steps[broker] = 1
		case c.from-c.to > stepSize*c.from:
			steps[broker] = -1
		}
	}
	return steps
}
