package mover

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// splitSegment divides a segment. It first places the bundles of the halves, whose names are known beforehand, because
// Pulsar could otherwise put both on the broker that the split is to relieve.
func (m *Mover) splitSegment(ctx context.Context, d plan.Decision) (out engine.Outcome) {
	start := m.o.Clock.Now()
	defer func() { out.Decision, out.Millis = d, m.o.Clock.Now().Sub(start).Milliseconds() }()
	splitter, ok := m.o.Cluster.(cluster.SegmentSplitter)
	if !ok {
		return engine.Outcome{Result: engine.Skipped, Why: "the cluster cannot split segments"}
	}
	if _, why := m.changed(ctx, d); why != "" && ctx.Err() == nil {
		return engine.Outcome{Result: engine.Skipped, Why: why}
	}
	bundles, err := splitter.HalvesOf(ctx, d.Topic)
	if err != nil {
		return engine.Outcome{Result: engine.Skipped, Why: err.Error()}
	}
	parts := m.placeHalves(ctx, d, bundles)
	going, end, nothing, err := m.request(ctx, d, func(ctx context.Context) error {
		return splitter.SplitSegment(ctx, d.Topic)
	})
	if nothing != nil {
		return *nothing
	}
	defer end()
	if out = (engine.Outcome{Result: engine.Failed, Owner: d.Source, Attempts: 1}); err != nil {
		out.Why = err.Error()
		return out
	}
	var owners []string
	for i, p := range parts {
		if o, err := m.o.Owners.Owner(going, p.Bundle, p.Owner); err == nil {
			parts[i].Owner = o.Owner
		}
		owners = append(owners, cmp.Or(parts[i].Owner, "an unknown broker"))
	}
	out.Result, out.Parts, out.Why = engine.Done, parts, "its halves are on "+strings.Join(owners, " and ")
	return out
}

// placeHalves gives each half a broker of its own among a decision's receivers, as far as that disconnects no client.
func (m *Mover) placeHalves(ctx context.Context, d plan.Decision, bundles [2]string) []engine.Part {
	parts, free := make([]engine.Part, len(bundles)), slices.Clone(d.Receivers)
	var settled, unowned [2]bool
	for i, bundle := range bundles {
		o, err := m.o.Owners.Owner(ctx, bundle)
		parts[i] = engine.Part{Bundle: bundle, Owner: o.Owner}
		unowned[i] = err == nil && isFree(o)
		if at := slices.Index(free, o.Owner); at >= 0 {
			settled[i], free = true, slices.Delete(free, at, at+1)
		}
	}
	var moves sync.WaitGroup
	for i, p := range slices.Clone(parts) {
		if settled[i] || len(free) == 0 || p.Bundle == d.Bundle || i > 0 && p.Bundle == bundles[0] {
			continue
		}
		move := plan.Decision{Action: plan.Transfer, Bundle: p.Bundle, Source: p.Owner, Destination: free[0], Why: d.Why,
			Intent: plan.Intent{Kind: d.Purpose().Kind, Urgency: d.Purpose().Urgency}}
		if p.Owner == "" || m.liveTopics(ctx, move).empty {
			free = free[1:]
			moves.Go(func() { parts[i].Owner = m.placeEmpty(ctx, move, unowned[i] || p.Owner != "") })
		}
	}
	moves.Wait()
	return parts
}

// placeEmpty brings a bundle without clients to its destination, and returns its owner, or "" if that is not known. A
// bundle whose owner could not be read is not yet known to be empty.
func (m *Mover) placeEmpty(ctx context.Context, d plan.Decision, empty bool) (owner string) {
	if d.Source == "" {
		if m.admit(ctx, d) != nil {
			return ""
		}
		d.Source = m.assign(ctx, d.Bundle, d.Destination)
	}
	if d.Source == "" || d.Source == d.Destination || !empty && !m.liveTopics(ctx, d).empty {
		return d.Source
	}
	run := m.Run
	if m.Checked != nil {
		run = m.Checked
	}
	return cmp.Or(run(ctx, d).Owner, d.Source)
}

// assign looks a free bundle up, and returns its owner or "". An Extensible cluster ignores the destination.
func (m *Mover) assign(ctx context.Context, bundle, destination string) string {
	ctx, cancel := context.WithTimeout(ctx, releaseLimit)
	defer cancel()
	c := &claim{m: m, bundle: bundle, topic: TopicIn("persistent", bundle)}
	for ctx.Err() == nil {
		likely := c.lookUp(ctx, destination, true)
		if o, err := m.o.Owners.Owner(ctx, bundle, destination, likely); err == nil && o.State == event.Owned {
			return o.Owner
		}
		_ = m.o.Clock.Sleep(ctx, m.o.Poll) // it ends with ctx
	}
	return ""
}
