package mover_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	a, b, c = simtest.A, simtest.B, simtest.C
	ns      = simtest.Namespace
)

func transfer(bundle, from, to string) plan.Decision {
	return plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: from, Destination: to, Topics: 3}
}
