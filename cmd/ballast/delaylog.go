package main

import (
	"log/slog"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/status"
)

// delayLog maps each broker with waiting clients to the cause that was last logged.
type delayLog map[string]loadstate.Cause

// log reports when a delay begins, when its cause changes, and when it has ended. An application's is no warning.
func (told delayLog) log(logger *slog.Logger, now *status.Now) {
	for _, b := range now.All {
		switch d := b.Delay; {
		case d == nil || d.Cause == loadstate.CauseNone || told[b.Name] == d.Cause:
			continue
		case d.Confirmed():
			logger.Warn("clients are waiting", "broker", b.Name, "cause", d.Cause, "evidence", d.Evidence,
				"waitMillis", d.Wait)
		default:
			logger.Info("an application is delayed", "broker", b.Name, "topics", d.Topics, "why", d.Text)
		}
		told[b.Name] = b.Delay.Cause
	}
	for _, id := range slices.Sorted(maps.Keys(told)) {
		if d, _ := now.DelayOf(id); now.DelayEnded(id) && (d == nil || d.Cause == loadstate.CauseNone) {
			logger.Info("clients no longer wait", "broker", id)
			delete(told, id)
		}
	}
}
