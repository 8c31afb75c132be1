package doctor_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/ops/doctor"
)

func TestDoctorSaysHowLongACrashLasts(t *testing.T) {
	short := map[string]string{"zooKeeperSessionTimeoutMillis": "-1", "metadataStoreSessionTimeoutMillis": "10000"}
	for want, crash := range map[string]doctor.CrashFacts{
		"because Ballast reassigns":      {},
		"about 10s to 30s":               {Config: short, Obstacle: "it is off"},
		"cannot shorten that: it is off": {Obstacle: "it is off"},
	} {
		facts := healthy()
		facts.Crash = &crash
		found := doctor.Check(facts)
		says := func(f doctor.Finding) bool { return strings.Contains(f.Why.Readable(), want) }
		if !slices.ContainsFunc(found, says) || doctor.Worst(found) != doctor.OK {
			t.Errorf("no information says %q: %v", want, found)
		}
	}
}
