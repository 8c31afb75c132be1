package main

import (
	"errors"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ops/rollout"
)

func TestCanaryComesFromTheBusiestNamespace(t *testing.T) {
	const jobs, orders = "int/jobs/0x00000000_0x80000000", "shop/orders/0x00000000_0x80000000"
	const nextJobs, nextOrders = "int/jobs/0x80000000_0xffffffff", "shop/orders/0x80000000_0xffffffff"
	const foreign = "other/ns/0x00000000_0xffffffff"
	own := []operate.Canary{{Bundle: jobs, Throughput: 1}, {Bundle: orders, Throughput: 8}}
	for _, tc := range []struct {
		next []operate.Canary
		want []string
	}{
		{nil, []string{orders, jobs}},
		{[]operate.Canary{{Bundle: foreign}, {Bundle: nextJobs}, {Bundle: nextOrders}},
			[]string{nextOrders, orders, nextJobs, jobs, foreign}},
	} {
		var got []string
		for _, x := range rankCanaries(own, tc.next) {
			got = append(got, x.Bundle)
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("got %v, want %v", got, tc.want)
		}
	}
}

func TestCanaryOfADrainBlamesARestartedBroker(t *testing.T) {
	stuck := errors.New("not empty")
	for name, tc := range map[string]struct {
		out      engine.Outcome
		drainErr error
		blamed   bool
	}{
		"unreachable":                  {engine.Outcome{Faulty: "a", Unreachable: true}, nil, true},
		"unreachable, and no other":    {engine.Outcome{Faulty: "a", Unreachable: true}, stuck, true},
		"only it failed to load":       {engine.Outcome{Faulty: "a"}, nil, true},
		"no broker loads it":           {engine.Outcome{Faulty: "a"}, stuck, false},
		"the broker was not restarted": {engine.Outcome{Faulty: "c", Unreachable: true}, nil, false},
	} {
		err := cannotServe([]*operate.Result{{Outcomes: []engine.Outcome{tc.out}}}, []string{"a"}, tc.drainErr)
		if faulty, ok := errors.AsType[*rollout.CannotServe](err); ok != tc.blamed || ok && faulty.Broker != "a" {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
