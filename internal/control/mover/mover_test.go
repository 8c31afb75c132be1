package mover_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func TestWhatCameOfAMoveIsVerified(t *testing.T) {
	for _, tc := range []struct {
		name   string
		faults simulate.AdminFaults
		d      func(bundles []string) plan.Decision
		want   engine.Result
		owner  string // of the bundle afterwards
	}{
		{name: "moved", want: engine.Done, owner: b, d: func(n []string) plan.Decision { return transfer(n[0], a, b) }},
		{name: "answered with success and nothing happens", faults: simulate.AdminFaults{Ignore: 1},
			want: engine.TimedOut, owner: a,
			d: func(n []string) plan.Decision { return transfer(n[0], a, b) }},
		{name: "destination gone since the plan", want: engine.Skipped, owner: a,
			d: func(n []string) plan.Decision { return transfer(n[0], a, "gone:8080") }},
		{name: "owned by another since the plan", want: engine.Skipped, owner: a,
			d: func(n []string) plan.Decision { return transfer(n[0], c, b) }},
		{name: "unknown bundle", want: engine.Skipped,
			d: func([]string) plan.Decision { return transfer("public/ns/0x00000001_0x00000002", a, b) }},
		{name: "the broker fails", faults: simulate.AdminFaults{Fail: 1}, want: engine.Failed, owner: a,
			d: func(n []string) plan.Decision { return transfer(n[0], a, b) }},
		{name: "the broker hangs", faults: simulate.AdminFaults{Hang: 1}, want: engine.Failed, owner: a,
			d: func(n []string) plan.Decision { return transfer(n[0], a, b) }},
		{name: "unloaded without a destination", want: engine.Done,
			d: func(n []string) plan.Decision {
				return plan.Decision{Action: plan.Unload, Bundle: n[0], Source: a}
			}},
		{name: "split", want: engine.Done,
			d: func(n []string) plan.Decision {
				return plan.Decision{Action: plan.Split, Bundle: n[0], Source: a}
			}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			e := simtest.Small(t, nil)
			v := source.NewPublished(source.PublishedOptions{Cluster: e, Log: e.Log(), Settings: settings.Defaults(),
				Version: "4.2.4", Stepwise: true,
				Logger: slog.New(slog.DiscardHandler)})
			if err := v.Open(t.Context()); err != nil {
				t.Fatal(err)
			}
			defer v.Close()
			names, err := e.Bundles(t.Context(), ns)
			if err != nil {
				t.Fatal(err)
			}
			if err := e.With(t.Context(), func(cl *simulate.Cluster) { cl.SetAdminFaults(tc.faults) }); err != nil {
				t.Fatal(err)
			}
			x := mover.New(mover.Options{Cluster: e, Owners: v, Clock: e, Request: time.Second, Verify: 5 * time.Second,
				Poll: 50 * time.Millisecond})
			d := tc.d(names)
			out := x.Run(t.Context(), d)
			if out.Result != tc.want {
				t.Errorf("result is %s (%s), want %s", out.Result, out.Why, tc.want)
			}
			o, err := v.Owner(t.Context(), d.Bundle)
			if err != nil || tc.owner != "" && o.Owner != tc.owner && d.Source == a {
				t.Errorf("the owner is %q, want %s (%v)", o.Owner, tc.owner, err)
			}
			if out.Result != engine.Done && out.Why == "" {
				t.Error("it does not say why")
			}
		})
	}
}
