package admin_test

import (
	"errors"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

func TestRequestsAreAdmittedByClass(t *testing.T) {
	// The least important comes first, so that its refusal would show if it were kept for the others.
	classes := []cluster.Class{cluster.ClassBackground, cluster.ClassMeasurement, cluster.ClassHealth, cluster.ClassUnload}
	for condition, want := range map[cluster.Condition][4]bool{
		{}:                             {true, true, true, true},
		{Slow: true}:                   {false, true, true, true},
		{Stalled: true}:                {false, true, false, true},
		{Failing: true}:                {false, false, true, true},
		{Stalled: true, Failing: true}: {false, false, false, true},
	} {
		f := broker(t)
		f.On("GET /admin/v2/brokers/ready", fake.Text(200, "ok"))
		f.On("GET /admin/v2/broker-stats/topics", fake.Text(200, "{}"))
		c := newClient(t, webclient.Options{}, f.URL)
		c.Admission.Set(map[string]cluster.Condition{f.ID(): condition})
		for i, class := range classes {
			ctx := cluster.WithClass(t.Context(), class)
			_, listed := c.Topics(ctx, f.ID(), 0)
			for _, err := range []error{listed, c.Ready(ctx, f.ID())} {
				if (err == nil) != want[i] || err != nil && !errors.Is(err, cluster.ErrNotAdmitted) {
					t.Errorf("%+v, class %d: %v", condition, class, err)
				}
			}
		}
	}
}
