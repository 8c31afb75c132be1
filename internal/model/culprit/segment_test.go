package culprit

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func TestHotSegmentIsNamedWithItsSplit(t *testing.T) {
	const hot = "segment://t/n/clicks/8000-ffff-2"
	part := func(name string, in float64) partition {
		return partition{ActiveTopic: &cluster.ActiveTopic{Topic: name, Bundle: "t/n/0x00000000_0xffffffff"}, known: true,
			before: traffic{in: 1e4, out: 1e4}, now: traffic{in: in, out: in}}
	}
	f := FindingOf(explain([]partition{part("segment://t/n/clicks/0000-7fff-1", 1e4), part(hot, 99e4),
		part("persistent://t/n/other", 1e4)}, true, MeasureBytes))
	room := Capacity{Fits: 0.85, Spare: 1}
	if c := f.Culprit(); c == nil || c.Topic != "topic://t/n/clicks" || !f.Indivisible(room) {
		t.Fatalf("got %+v", f)
	}
	if a := f.Advise(room); a == nil || a.Command != "ballast split "+hot+" --execute" {
		t.Errorf("the advice is %+v", a)
	}
	if a := f.Advise(Capacity{Fits: 0.85}); a != nil {
		t.Errorf("the advice for a full cluster is %+v", a)
	}
}
