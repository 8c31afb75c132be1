package operate

import (
	"fmt"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

// Silenced returns an error if the moves of some results have left clients connected without a flow of messages.
func Silenced(results ...*Result) error {
	var silent []engine.Absent
	for _, r := range results {
		silent = append(silent, engine.Silent(r.Outcomes...)...)
	}
	if len(silent) == 0 {
		return nil
	}
	return fmt.Errorf("%s; restart those clients", engine.DescribeAbsent(silent))
}
