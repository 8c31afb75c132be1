package operate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
	"github.com/ballast-lb/ballast/topics/event"
)

func TestSplitOfTheHottestBundlePointsToItsSegment(t *testing.T) {
	const segment = "segment://t/n/clicks/8000-ffff-2"
	for producers, want := range []string{"a split would not help", "run ballast split " + segment + " --execute"} {
		f := fake.New(t)
		for path, body := range map[string]string{"brokers": `["` + f.ID() + `"]`,
			"brokers/configuration/runtime": `{"clusterName":"local","scalableTopicsEnabled":"true"}`,
			"broker-stats/topics": fmt.Sprintf(`{"t/n":{"0x00000000_0xffffffff":{"persistent":{
				%q:{"producerCount":%d,"msgThroughputIn":1e6}}}}}`, segment, producers)} {
			f.On("GET /admin/v2/"+path, fake.Text(200, body))
		}
		c, err := admin.New(webclient.Options{URLs: []string{f.URL}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		if _, err := c.RuntimeConfig(t.Context()); err != nil {
			t.Fatal(err)
		}
		snap := &balance.Snapshot{Bundles: []balance.Bundle{{Name: "t/n/0x00000000_0xffffffff", Namespace: "t/n",
			Owner: f.ID(), Known: true, Stats: event.NamespaceBundleStats{Topics: 1, MsgThroughputIn: 1e6}}}}
		l := &Live{Session: On(&connect.Cluster{Admin: c}), Look: &cluster.Look{Snapshot: snap}}
		_, _, err = l.Split(t.Context(), hottest, "", nil, plan.Reason{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %d producers: got %v, want %q", producers, err, want)
		}
	}
}
