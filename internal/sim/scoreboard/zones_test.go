package scoreboard

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
)

func withoutSpreading() Strategy {
	return Ballast(settings.Layer{Origin: settings.OriginFlag,
		Entries: []settings.Entry{{Key: "ballastSpread", Text: "off", Where: "test"}}})
}

func TestSpreadNamespacesSurgeToALowerPeak(t *testing.T) {
	x := Scenario{make: namespaceSurges}
	spread, gathered := mustRun(t, Ballast(), x.build(1)), mustRun(t, withoutSpreading(), x.build(1))
	if spread.Peak > gathered.Peak-0.1 || spread.Overload > gathered.Overload || spread.Saturated > 0 {
		t.Errorf("with spreading: %+v\nwithout: %+v", spread, gathered)
	}
}
