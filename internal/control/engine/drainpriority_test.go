package engine

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

func TestAutomaticDrainPreemptsEarlierBalancing(t *testing.T) {
	e := New(Options{Manager: struct{ balance.Manager }{}})
	e.state.Drains = map[string]DrainOrder{"c": {Owner: "pod", Since: 10}}
	for _, c := range []struct {
		task Task
		want bool
	}{
		{Task{Made: 9}, true},
		{Task{Made: 10}, false},
		{Task{Made: 9, Decision: plan.Decision{PulsarReason: plan.Admin}}, false},
	} {
		if why := e.halted(c.task); strings.Contains(why, "takes priority") != c.want {
			t.Errorf("%+v: %q", c.task, why)
		}
	}
}
