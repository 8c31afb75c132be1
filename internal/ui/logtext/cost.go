package logtext

import (
	"fmt"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

// Cost states the CPU that the newest checkpoint attributes to a bundle beyond its traffic, or returns "".
func Cost(records []engine.Record, bundle string) string {
	for _, r := range slices.Backward(records) {
		if r.State == nil || r.State.Model == nil {
			continue
		}
		b, ok := r.State.Model.Bundles[bundle]
		if !ok {
			return ""
		}
		direction, evidence := "more", "this is presumed from its broker's CPU, and no move has tested it yet"
		if b.CPU < 0 {
			direction = "less"
		}
		if b.Followed {
			evidence = "the difference followed it to another broker"
		}
		return fmt.Sprintf("As of %s it costs %.2f cores %s than its traffic explains; %s.", At(r.At),
			math.Abs(b.CPU)/100, direction, evidence)
	}
	return ""
}
