package logtext

import (
	"fmt"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	reasons "github.com/ballast-lb/ballast/internal/model/outcome"
)

// moveCosts returns the lines that state what a move of a bundle costs its clients, as of the last record.
func moveCosts(records []engine.Record, bundle string) (lines []string) {
	var account balance.MoveCosts
	var at int64
	for i := range records {
		account, at = engine.CostsAfter(account, &records[i]), records[i].At
	}
	costs := account.Current(at).Of(bundle)
	for _, why := range engine.DescribeCosts(costs) {
		lines = append(lines, fmt.Sprintf("Cost of a move: %s (%s).", why, why.Code))
	}
	if balance.LevelOf(costs) == balance.CostSevere {
		why := reasons.Avoided(costs)
		lines = append(lines, fmt.Sprintf("Balancing skips it: %s (%s).", why, why.Code))
	}
	return lines
}

// warnings returns a sentence for each warning of a decision, each after a space.
func warnings(d plan.Decision) string {
	var text strings.Builder
	for _, why := range d.Warnings {
		text.WriteString(" Warning: " + why.Readable() + ".")
	}
	return text.String()
}
