package drain_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// At 60%, nine brokers can replace only two of them. Bundles whose policies are unreadable still have to leave.
func TestUnreadablePoliciesDoNotEnlargeABatch(t *testing.T) {
	for _, unread := range []map[string]string{{"": "HTTP 500"}, {"t/n0": "HTTP 500"}, {"t/n3": "HTTP 500"}} {
		snap := zoned(9, 60)
		snap.Policies = policy.New(nil, nil, nil, unread)
		f := drain.Facts{Snapshot: snap, Policies: engine.PolicyView(snap)}
		if got := f.Batch(snap.BrokerIDs(), 0); len(got) > 2 {
			t.Errorf("with %v unread, the batch is %v", unread, got)
		}
	}
}
