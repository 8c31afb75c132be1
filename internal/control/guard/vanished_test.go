package guard_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

func TestTheFailuresOfADeletedBundleAreForgottenAfterItsCooldown(t *testing.T) {
	const deleted = "t/deleted/0x00000000_0xffffffff"
	c, lim := loadtest.New(8, 8).Add("t/a", 0, 10, 1), guard.Limits{FailureCoolDown: 60_000}
	kept := c.Snapshot().Bundles[0].Name
	var failed guard.State
	for _, bundle := range []string{kept, deleted} {
		failed = guard.Learn(failed, guard.Outcome{Decision: plan.Decision{Bundle: bundle}, At: c.Now, Unserved: 500}, lim)
	}
	for _, want := range []int{2, 1} {
		c.Now += lim.FailureCoolDown / 2
		st := guard.Observe(failed, c.Snapshot(), nil, lim)
		if len(st.Failed) != want || len(st.Failures) != want || len(st.Unserved) != want || st.Failures[kept] != 1 {
			t.Errorf("want %d bundles in %v, %v and %v", want, st.Failed, st.Failures, st.Unserved)
		}
	}
	if len(failed.Failed) != 2 {
		t.Error("Observe has changed the state that it was given")
	}
}
