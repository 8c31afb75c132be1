package operate

import (
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
)

// Nowhere reports whether a bundle stays because no other broker can own it.
func Nowhere(l plan.LeftOut) bool { return l.Why.Code == drain.Nowhere.ID }
