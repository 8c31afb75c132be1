package scoreboard

import (
	"fmt"
	"runtime"
	"slices"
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

// The cost of spreading: the sums over all scenarios, of the means of three seeds.
func BenchmarkCostOfSpreading(b *testing.B) {
	for b.Loop() {
		scores, err := Run(b.Context(), Options{Scenarios: Scenarios(), Strategies: []Strategy{Ballast(), withoutSpreading()},
			Seeds: 3, Workers: runtime.GOMAXPROCS(0)})
		if err != nil {
			b.Fatal(err)
		}
		var on, off Score
		for pair := range slices.Chunk(scores, 2) {
			on.add(pair[0], 1)
			off.add(pair[1], 1)
			fmt.Printf("%-20s %5.1f min, %4.0f topics; without spreading %5.1f, %4.0f\n", pair[0].Scenario, pair[0].Overload,
				pair[0].Topics, pair[1].Overload, pair[1].Topics)
		}
		b.ReportMetric(on.Topics, "topics")
		b.ReportMetric(off.Topics, "topics-without")
		b.ReportMetric(on.Overload, "overload-min")
		b.ReportMetric(off.Overload, "overload-min-without")
	}
}
