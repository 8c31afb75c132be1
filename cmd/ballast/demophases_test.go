package main

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// The demo's brokers update their statistics every 5s, so the first ones can cover any part of a surge.
func TestAHotBundleIsAnIncidentAtEveryPhaseOfTheStatistics(t *testing.T) {
	t.Parallel()
	for phase := time.Duration(0); phase < 5*time.Second; phase += 500 * time.Millisecond {
		t.Run(phase.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDemoRig(t, 1).start()
				time.Sleep(phase)
				pressed := time.Now().UnixMilli()
				d.press(stepHot)
				if peak, _, _ := d.truth(); peak < 1 {
					t.Fatalf("the highest utilization is %.2f", peak)
				}
				time.Sleep(25 * time.Second)
				d.expectRelief()
				var list struct {
					Incidents []struct {
						Kind, Outcome, Title, Result string
						PeakUtilization              float64
					}
				}
				d.get("", fmt.Sprint("incidents?from=", pressed), &list)
				t.Log(list)
				if all := list.Incidents; len(all) != 1 || all[0].Kind != "overload" || all[0].Outcome != "relieved" ||
					all[0].PeakUtilization < 0.85 || all[0].PeakUtilization > 1.1 {
					t.Errorf("want one relieved overload; the log has:\n%s", d.command("log", "--since", "25s"))
				}
			})
		})
	}
}
