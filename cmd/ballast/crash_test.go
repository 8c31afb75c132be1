package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func TestAKilledBrokerIsReplacedInSeconds(t *testing.T) {
	for _, tc := range []struct {
		set         string
		least, most time.Duration // without an owner
		whatif      string
	}{
		{"ballastWriteOwnership=true", 2 * time.Second, 6 * time.Second, "placed by Ballast"},
		{"ballastWriteOwnership=false", 6 * time.Second, time.Minute, "placed by Least"},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDemoRig(t, 1).start(tc.set)
			if got := d.command("whatif", "--lose", demoVictim, "--set", tc.set); !strings.Contains(got, tc.whatif) {
				t.Errorf("%s: whatif does not say %q:\n%s", tc.set, tc.whatif, got)
			}
			d.press("Kill " + demoVictim)
			d.watch(40 * time.Second)
			var gap time.Duration
			err := d.cluster.With(t.Context(), func(c *simulate.Cluster) { gap = c.CutOff().Longest })
			if err != nil || gap < tc.least || gap > tc.most {
				t.Errorf("%s: a bundle had no owner for %v, want %v to %v: %v", tc.set, gap, tc.least, tc.most, err)
			}
		})
	}
}
