package precheck

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// A broker lists a bundle's topics up to a minute after it has received them.
func TestABundleThatHasJustArrivedIsCheckedForTransactions(t *testing.T) {
	for state, want := range map[string][]string{"None": nil, "Ready": {topic}} {
		b := newBroker(t, map[string]string{
			"/broker-stats/topics":          "{}",
			"/v2/persistent/t/n":            `["` + topic + `"]`,
			"/t/n/a/stats":                  `{"subscriptions": {"s": {"durable": true}}}`,
			"/transactionBufferStats/t/n/a": `{"state": "NoSnapshot"}`,
			"/pendingAckStats/t/n/a/s":      `{"state": "` + state + `"}`,
			"/partitions":                   "", // the coordinators give no shortcut
		})
		d := plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: b.id, MsgRate: 1}
		got, err := newTransactionDetector(b.Admin, cluster.SystemClock{}).check(t.Context(), d)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("with pending acknowledgments in state %s: found %v, %v", state, got, err)
		}
	}
}
