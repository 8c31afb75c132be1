package operate

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/topics/event"
)

func TestPlacements(t *testing.T) {
	var names []string
	for i := range 5 {
		names = append(names, fmt.Sprintf("t/n/0x%d0000000_0x%d0000000", i, i+1))
	}
	snap := (&balance.Snapshot{Settings: settings.Defaults(),
		Brokers: []balance.Broker{{ID: "a:1"}, {ID: "b:1"}, {ID: "c:1"}},
		Bundles: []balance.Bundle{{Name: names[0], Namespace: "t/n", Owner: "a:1", State: event.Owned},
			{Name: names[1], Namespace: "t/n", State: event.Assigning}}}).Index()
	for drains, want := range map[string]string{
		`{}`:                           "b:1 c:1 a:1 PLACE_IN_FLIGHT",
		`{"b:1":{}}`:                   "c:1 a:1 c:1 PLACE_IN_FLIGHT",
		`{"a:1":{},"b:1":{},"c:1":{}}`: "PLACE_IN_FLIGHT PLACE_NO_BROKER PLACE_NO_BROKER PLACE_NO_BROKER",
	} {
		var orders engine.State
		if err := json.Unmarshal([]byte(drains), &orders.Drains); err != nil {
			t.Fatal(err)
		}
		var got []string
		cy := placements(snap, "t/n", names, orders)
		for _, d := range cy.Plan.Decisions {
			got = append(got, d.Destination)
		}
		for _, l := range cy.LeftOut {
			got = append(got, l.Why.Code)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("draining %s: %v, want %s", drains, got, want)
		}
	}
}
