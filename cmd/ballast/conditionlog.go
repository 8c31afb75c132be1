package main

import (
	"log/slog"

	"github.com/ballast-lb/ballast/internal/status"
)

// conditionLog has the reason code that was last logged for each subject of an urgent condition.
type conditionLog map[[2]string]string

// log warns when a critical condition begins to hold for a subject or its reason changes, and says when it has ended.
// Missing data ends none.
func (told conditionLog) log(logger *slog.Logger, now *status.Now) {
	present := map[[2]string]bool{}
	for _, c := range now.Conditions {
		for _, s := range c.Subjects {
			key := [2]string{string(c.Kind), s.Name}
			if code, known := told[key]; c.Severity == status.Critical && (!known || code != s.Code) {
				logger.Warn("condition", "kind", c.Kind, "subject", s.Name, "code", s.Code, "why", s.Text)
				told[key] = s.Code
			}
			present[key] = true
		}
	}
	for key := range told {
		if !present[key] && now.Balance != status.Unknown {
			logger.Info("condition ended", "kind", key[0], "subject", key[1])
			delete(told, key)
		}
	}
}
