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
		set            string
		least, most    time.Duration // without an owner
		doctor, whatif string
	}{
		{"ballastWriteOwnership=true", 2 * time.Second, 6 * time.Second, "about 5s to 15s", "placed by Ballast"},
		{"ballastWriteOwnership=false", 6 * time.Second, time.Minute, "ballastWriteOwnership is false", "placed by Least"},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDemoRig(t, 1).start(tc.set)
			says := func(want string, args ...string) {
				if got := d.command(append(args, "--set", tc.set)...); !strings.Contains(strings.Join(strings.Fields(got), " "),
					want) {
					t.Errorf("%s: %v does not say %q:\n%s", tc.set, args, want, got)
				}
			}
			says(tc.doctor, "doctor")
			says(tc.whatif, "whatif", "--lose", demoVictim)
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
