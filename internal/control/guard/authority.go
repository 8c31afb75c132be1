package guard

import "github.com/ballast-lb/ballast/balance/plan"

// Authority is on whose behalf a decision is made. It determines which rules apply.
type Authority int

// The authorities.
const (
	ByStrategy Authority = iota // subject to every rule
	ByDrain                     // exempt from pauses and cooldowns; planned again in every cycle
	ByOperator                  // likewise exempt, but requested only once
)

// AuthorityOf decodes the authority of a decision from the fields that every version of the decision log has.
func AuthorityOf(d plan.Decision) Authority {
	switch {
	case ForADrain(d):
		return ByDrain
	case Ordered(d):
		return ByOperator
	}
	return ByStrategy
}
