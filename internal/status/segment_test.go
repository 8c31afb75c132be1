package status_test

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/status"
)

func TestHotSegmentIsNamedWhereBallastDoesNotSplitIt(t *testing.T) {
	const segment = "segment://t/n/clicks/8000-ffff-2"
	futile := plan.LeftOut{Broker: loadtest.ID(0), Why: engine.SplitDidNotHelp.Because(plan.S("segment", segment))}
	for want, advice := range map[string][]plan.LeftOut{segment + " would overload any broker": nil,
		segment + " is a part of a segment that Ballast has split": {futile}} {
		snap := loadtest.New(8, 8, 8).Add("t/n", 0, 190, 1).Add("t/o", 1, 10, 1).Add("t/o", 2, 10, 1).Snapshot()
		culprit.Attach(snap, map[string]*culprit.Attribution{loadtest.ID(0): {Pattern: culprit.PatternSteady,
			Measure: culprit.MeasureBytes, Before: 190e6, During: 190e6, Contributors: []culprit.Contributor{{
				Namespace: "t/n", Topic: "topic://t/n/clicks", Before: 190e6, During: 190e6, BytesIn: 95e6, BytesOut: 95e6,
				PartitionsHere: 1, Segment: segment, SegmentShare: 1}}}})
		all := status.LoadOf(&engine.Cycle{Mode: engine.Advise, Snapshot: snap, Plan: plan.Plan{Advice: advice}}).Overloads()
		if len(all) != 1 || !strings.Contains(all[0].Remedy.Text, want) || all[0].Culprit.Advice == nil ||
			all[0].Culprit.Advice.Command != "ballast split "+segment+" --execute" {
			t.Errorf("got %+v, want %q and the command", all, want)
		}
	}
}
