package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The chart gives the watchdog its instances' extra arguments, because they can say how to reach the cluster.
func TestWatchdogIgnoresTheFlagsOfRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rig := newDemoRig(t, 1)
		time.Sleep(time.Second)
		line := "watchdog --after 3m --timeout 2m --mode govern --take-over --review --record /missing/recordings"
		if out := rig.command(strings.Fields(line)...); out != "" {
			t.Errorf("it prints %s", out)
		}
		if out := rig.command("watchdog", "--afer", "3m"); !strings.Contains(out, "--afer") {
			t.Errorf("a mistyped flag: %s", out)
		}
	})
}
