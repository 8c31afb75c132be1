package opstext_test

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/pulsar/precheck"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
)

func TestASuccessfulDrainPrintsOnlyWhatMoved(t *testing.T) {
	result := &operate.Result{Millis: 2000, Advice: []plan.LeftOut{{Why: plan.Reason{Code: loadmodel.AssumedToMove.ID}}},
		Outcomes:  []engine.Outcome{{Result: engine.Done, Owner: "b:80", Decision: plan.Decision{Topics: 14}}},
		Meanwhile: []plan.Decision{{Topics: 8}, {Topics: 10}}}
	for _, namespace := range []string{"pulsar/a:80", "pulsar/system"} {
		result.LeftOut = append(result.LeftOut,
			plan.LeftOut{Bundle: namespace + "/0x00000000_0xffffffff", Why: policy.Unmanaged(namespace, nil)})
	}
	var short, wide strings.Builder
	opstext.Drained(&short, "a:80", result, true, false)
	opstext.Drained(&wide, "a:80", result, true, true)
	if got := short.String(); !strings.HasPrefix(got, "\nDESTINATION") ||
		!strings.Contains(got, "moved 1 bundle (14 topics") || !strings.Contains(got, "moved 2 other bundles (18 topics") {
		t.Errorf("the summary is:\n%s", got)
	}
	if got := wide.String(); strings.Count(got, "/0x00000000_0xffffffff") != 2 {
		t.Errorf("-o wide lacks the bundles that stay:\n%s", got)
	}
}

func TestAnEmptyBrokerListsItsElectedRoles(t *testing.T) {
	for _, gone := range []bool{false, true} {
		var out strings.Builder
		opstext.Drained(&out, "a:80", &operate.Result{Gone: gone, Advice: []plan.LeftOut{
			{Why: precheck.ElectedCoordinatorsStay.Because()},
			{Broker: "a:80", Why: precheck.ControllersStay.Because(plan.S("topics", "2 scalable topics"))}}}, true, false)
		for _, role := range []string{"ELECTED_COORDINATORS_STAY", "it controls 2 scalable topics"} {
			if strings.Contains(out.String(), role) == gone {
				t.Errorf("%q, of a broker that has left (%v):\n%s", role, gone, out.String())
			}
		}
	}
}
