package status

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// maxProtected is how many protected namespaces and bundles a condition names.
const maxProtected = 20

// standing returns the conditions that limit what moves: drains, protections and blocked moves.
func (l *Load) standing() []Condition {
	draining := Condition{Kind: KindDraining, Severity: Info}
	for _, d := range l.cycle.Drains {
		text := l.names.Short(d.Broker) + " is drained."
		if !d.Empty() {
			text = l.names.Short(d.Broker) + " is draining: " + units.Count(d.Leave+d.Wait, "bundle") + " left."
		}
		draining.Subjects = append(draining.Subjects, Subject{Name: d.Broker, Text: text})
		draining.Command = "ballast undrain " + l.names.Short(draining.Subjects[0].Name)
	}
	blocked := Condition{Kind: KindBlocked, Severity: Info, Command: "ballast plan --details"}
	if all := l.cycle.Verdict.Refused; len(all) > 0 && l.cycle.Pause == nil {
		blocked.Text = units.Count(len(all), "move") + " blocked: " + l.names.In(engine.DescribeRefusal(all[0].Why)) + "."
	}
	return []Condition{draining, l.protected(), blocked}
}

// protected names the namespaces and bundles that no automatic move may unload.
func (l *Load) protected() Condition {
	c := Condition{Kind: KindProtected, Severity: Info, Command: "ballast plan --details"}
	for _, namespace := range slices.Sorted(maps.Keys(l.snap.Pinned)) {
		why := l.snap.Pinned[namespace]
		c.Subjects = append(c.Subjects, Subject{Name: namespace, Code: why.Code, Text: sentence(l.full(why))})
	}
	namespaces := len(c.Subjects)
	for i := range l.snap.Bundles {
		b := &l.snap.Bundles[i]
		if _, pinned := l.snap.Pinned[b.Namespace]; pinned || len(l.snap.Costs[b.Namespace]) == 0 {
			continue
		}
		if why := engine.Fragile(l.snap, b.Name); !why.IsZero() {
			c.Subjects = append(c.Subjects, Subject{Name: b.Name, Code: why.Code, Text: sentence(l.full(why))})
		}
	}
	if bundles := len(c.Subjects) - namespaces; len(c.Subjects) > 0 {
		what := when(namespaces > 0, "%s", units.Count(namespaces, "namespace")) +
			when(namespaces > 0 && bundles > 0, " and ") + when(bundles > 0, "%s", units.Count(bundles, "bundle"))
		c.Text = "Automatic moves leave " + what + " alone, including " + c.Subjects[0].Name + "."
	}
	c.Subjects = slices.Clone(c.Subjects[:min(len(c.Subjects), maxProtected)])
	return c
}
