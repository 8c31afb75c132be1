package admin

import (
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance"
)

// The file has two bundles of broker-stats/topics from Pulsar 4.2.4, captured during TestMoveEffects.
func TestListedCostsOfARealBroker(t *testing.T) {
	file, err := os.Open("testdata/topics-with-costs.json")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	topics, err := readTopicStats(file)
	if err != nil {
		t.Fatal(err)
	}
	const ns = "test/moveeffects-extensible-1"
	want := []balance.MoveCost{
		{Kind: balance.CostAckHoles, Scope: ns + "/0x3fffffff_0x55555554", Topic: "persistent://" + ns + "/ballast-21",
			Client: "jobs", Count: 100, Limit: 20},
		{Kind: balance.CostNonPersistent, Scope: ns + "/0x00000000_0x15555555",
			Topic: "non-persistent://" + ns + "/ballast-0", Count: 1},
	}
	if diff := cmp.Diff(want, ListedCosts(topics, 20)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(want[1:], ListedCosts(topics, 100)); diff != "" {
		t.Errorf("if all holes are stored (-want +got):\n%s", diff)
	}
}
