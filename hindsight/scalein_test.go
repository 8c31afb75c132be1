package hindsight_test

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/hindsight"
)

func TestScaleInAcrossFailoverStartsNoQuietTime(t *testing.T) {
	brokers := []balance.Broker{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	for _, drained := range [][]string{{"c"}, {"b", "c"}, nil} {
		var s hindsight.Strategy
		_, state := s.Shed((&balance.Snapshot{Now: 1000, Brokers: brokers}).Index().Undrained(drained), nil, nil)
		inherited := new(hindsight.State)
		stored, err := json.Marshal(state)
		if err := errors.Join(err, json.Unmarshal(stored, inherited)); err != nil {
			t.Fatal(err)
		}
		stillDrained := drained[:max(0, len(drained)-1)]
		_, state = s.Shed((&balance.Snapshot{Now: 2000, Brokers: brokers[:2]}).Index().Undrained(stillDrained),
			inherited, nil)
		if quiet := state.(*hindsight.State).Changed != 0; quiet != (drained == nil) {
			t.Errorf("c left while %v was drained: quiet time is %t", drained, quiet)
		}
	}
}

func TestScaleOutAcrossFailoverStartsNoQuietTime(t *testing.T) {
	var s hindsight.Strategy
	brokers := []balance.Broker{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	_, state := s.Shed((&balance.Snapshot{Now: 1000, Brokers: brokers[:2]}).Index(), nil, nil)
	inherited := new(hindsight.State)
	stored, err := json.Marshal(state)
	if err := errors.Join(err, json.Unmarshal(stored, inherited)); err != nil {
		t.Fatal(err)
	}
	_, state = s.Shed((&balance.Snapshot{Now: 2000, Brokers: brokers}).Index(), inherited, nil)
	if at := state.(*hindsight.State).Changed; at != 0 {
		t.Errorf("a quiet time began at %d, although no broker left", at)
	}
}
