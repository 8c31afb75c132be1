package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/status"
)

func TestQueuesAreNamedWithTheirRegistration(t *testing.T) {
	const path = "/admin/v2/scalable/t/n/clicks/subscriptions/billing"
	for missing, want := range map[bool]Severity{false: Info, true: Warning} {
		c := &checker{Facts: Facts{Queues: []Queue{{"topic://t/n/clicks", "billing", path, missing}}}}
		if c.queues(); len(c.out) != 1 || c.out[0].Severity != want || !strings.HasPrefix(c.out[0].Why.Text, "billing ") ||
			!strings.HasSuffix(c.out[0].Advice, "'"+path+"?type=QUEUE'") {
			t.Errorf("missing from a segment: %v; got %+v", missing, c.out)
		}
	}
}

func TestOverloadNamesItsHotSegmentWithTheCommand(t *testing.T) {
	const command = "ballast split segment://t/n/clicks/0000-ffff-0 --execute"
	f := culprit.FindingOf(&culprit.Attribution{Pattern: culprit.PatternConcentrated, Measure: culprit.MeasureBytes,
		During: 2e6, Contributors: []culprit.Contributor{{Namespace: "t/n", Topic: "topic://t/n/clicks", During: 2e6,
			BytesIn: 1e6, BytesOut: 1e6, Segment: "segment://t/n/clicks/0000-ffff-0", SegmentShare: 1}}})
	f.Advice = f.Advise(culprit.Capacity{Fits: 0.85, Spare: 1})
	c := &checker{Facts: Facts{Overloads: []status.Overload{{Broker: "b1", Culprit: f}},
		Delays: []status.Delayed{{Broker: "b2", Culprit: f}}}}
	c.load()
	c.out = slices.DeleteFunc(c.out, func(x Finding) bool { return !strings.Contains(x.Advice, command) })
	if len(c.out) != 2 {
		t.Errorf("the command is in %+v, want it for the overload and the delay", c.out)
	}
}
