package loadtable

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/topics/event"
)

// TestBlankIsNotZero: what is not known is blank in a table and null as JSON.
func TestBlankIsNotZero(t *testing.T) {
	var b strings.Builder
	if err := WriteBrokers(&b, []loadreport.Broker{{ID: "a:8080", Leads: true},
		{ID: "b:8080", Usage: loadreport.UsageOf(event.SystemResourceUsage{
			CPU:          event.ResourceUsage{Usage: 50, Limit: 200},
			DirectMemory: event.ResourceUsage{Usage: 1, Limit: 4},
			BandwidthIn:  event.ResourceUsage{Usage: 5, Limit: -1000},
			BandwidthOut: event.ResourceUsage{Usage: -1, Limit: 10}})}}); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(b.String(), "\n")
	if got := strings.Fields(lines[1]); !slices.Equal(got, []string{"a:8080", "*"}) {
		t.Errorf("nothing is known of it, printed is %q", got)
	}
	// CPU, direct memory, maximum
	if got := strings.Fields(lines[2]); !slices.Equal(got, []string{"b:8080", "25.00", "25.00", "25.00"}) {
		t.Errorf("printed is %q", got)
	}
	doc, err := json.Marshal(loadreport.Bundle{Name: "t/n/0x00000000_0xffffffff"})
	if err != nil || !strings.Contains(string(doc), `"topics":null`) || !strings.Contains(string(doc), `"rates":null`) ||
		!strings.Contains(string(doc), `"longTerm":null`) {
		t.Errorf("%s, %v", doc, err)
	}
	if loadreport.AverageOf(&event.TimeAverageMessageData{MaxSamples: 10, MsgRateIn: 50}) != nil {
		t.Error("an average without a sample holds defaults, which are no measurement")
	}
}

// TestAverages: one sample for each report that says something new, as a Modular leader folds them.
func TestAverages(t *testing.T) {
	report := func(at int64, rate float64) *event.LocalBrokerData {
		return &event.LocalBrokerData{LastUpdate: at,
			LastStats: []event.NamedBundleStats{{Bundle: "t/n/0x00000000_0x80000000",
				Stats: event.NamespaceBundleStats{MsgRateIn: rate}}}}
	}
	var a Averages
	for i, x := range []struct {
		at         int64
		rate, want float64
	}{{1, 10, 10}, {1, 10, 10}, {2, 20, 15}, {3, 30, 20}} {
		if got := a.Hear("a:8080", report(x.at, x.rate)); got.ShortTermMsgRateIn != x.want ||
			got.LongTermMsgRateIn != x.want {
			t.Errorf("report %d: %+v, want %v", i, got, x.want)
		}
	}
	if a.Samples() != 3 {
		t.Errorf("%d samples, want 3", a.Samples())
	}
}
