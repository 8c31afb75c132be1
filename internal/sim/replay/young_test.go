package replay

import (
	"testing"

	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// The recording is from TestFaultSchedule/Extensible, and begins before the brokers have measured their usage. A drain
// and a crash then put all topics, each with one subscription, on one broker. Their backlog fills its link.
func TestAFullLinkIsRelievedOnYoungBrokers(t *testing.T) {
	tracker := loadmodel.Tracker{Delays: loadmodel.DelayRules{Sampled: true, Copies: 1}}
	strategy, due := hindsight.Strategy{Rules: hindsight.DefaultRules()}, 0
	for _, snap := range recordedSnapshots(t, "testdata/young-brokers") {
		tracker.Observe(snap)
		m, full := loadmodel.Of(snap), snap.BrokerIndex("198.18.10.13:8080")
		if m.Relief(full) != loadstate.ReliefDue {
			continue
		}
		due++
		if x := m.Traffic(full); x.BytesOut > 1.5*x.BytesIn {
			t.Errorf("at %d, the demand is %.0f bytes/s in and %.0f out", snap.Now, x.BytesIn, x.BytesOut)
		}
		planned, _ := strategy.Shed(snap, nil, nil)
		if after := m.Apply(planned.Decisions).Utilization(full); after >= 1 {
			t.Errorf("at %d, the broker stays at %.0f%%: %s", snap.Now, 100*after, planned.Outcome.Text)
		}
	}
	if due == 0 {
		t.Error("no relief was due")
	}
}
