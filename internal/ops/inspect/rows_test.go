package inspect

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/topics/event"
)

// For a minute after a move two brokers have figures of the bundle: the owner's count, in whatever order they are.
func TestFiguresOfABundleThatHasMoved(t *testing.T) {
	const bundle = "t/n/0x00000000_0xffffffff"
	broker := func(id string, topics int64, owned ...string) BrokerLoad {
		return BrokerLoad{Broker: migrate.Broker{ID: id}, owned: owned,
			stats: []event.NamedBundleStats{{Bundle: bundle, Stats: event.NamespaceBundleStats{Topics: topics}}}}
	}
	for _, brokers := range [][]BrokerLoad{
		{broker("old:1", 1), broker("new:1", 2, bundle)},
		{broker("new:1", 2, bundle), broker("old:1", 1)},
	} {
		rows := (&Load{Brokers: brokers}).BundleRows(History{})
		if len(rows) != 1 || rows[0].Owner != "new:1" || *rows[0].Topics != 2 {
			t.Errorf("%s first: %+v", brokers[0].ID, rows)
		}
	}
}

func TestBundlesShowTheLeadersSamples(t *testing.T) {
	const bundle = "t/n/0x00000000_0xffffffff"
	p := &Load{Brokers: []BrokerLoad{{Broker: migrate.Broker{ID: "a:1"},
		stats: []event.NamedBundleStats{{Bundle: bundle, Stats: event.NamespaceBundleStats{MsgThroughputIn: 10}}}}}}
	for covered, want := range map[bool]float64{false: 25, true: 10} {
		var h History
		h.Orders.Model = &loadstate.History{Surges: map[string]loadstate.Surge{bundle: {Traffic: [3]float64{25},
			Covered: covered}}}
		if got := float64(p.BundleRows(h)[0].Now.MsgThroughputIn); got != want {
			t.Errorf("covered by statistics: %v; %v bytes/s, want %v", covered, got, want)
		}
	}
}

// After a move a broker's own statistics are of before for up to a minute: what the brokers carry goes by who owns the
// bundles now, and by the figures that plans are made from.
func TestBrokersAfterAMove(t *testing.T) {
	const moved, stays = "t/n/0x00000000_0x80000000", "t/n/0x80000000_0xffffffff"
	stats := func(rate float64) event.NamespaceBundleStats {
		return event.NamespaceBundleStats{MsgThroughputIn: rate}
	}
	p := &Load{Brokers: []BrokerLoad{
		{Broker: migrate.Broker{ID: "old:1"}, statsRead: true, owned: []string{stays},
			stats: []event.NamedBundleStats{{Bundle: moved, Stats: stats(100)}, {Bundle: stays, Stats: stats(100)}}},
		{Broker: migrate.Broker{ID: "new:1"}, statsRead: true, owned: []string{moved},
			stats: []event.NamedBundleStats{{Bundle: moved, Stats: stats(3)}}},
		{Broker: migrate.Broker{ID: "silent:1"}},
	}, states: map[string]balance.Bundle{
		moved: {Name: moved, Owner: "new:1", State: event.Owned, Known: true, Stats: stats(100)},
		stays: {Name: stays, Owner: "old:1", State: event.Owned},
	}}
	rows := p.BrokerRows(History{})
	if rows[0].Now.MsgThroughputIn != 100 || rows[1].Now.MsgThroughputIn != 100 || rows[2].Now != nil {
		t.Errorf("they carry %v, %v and %v; want 100, 100 and nothing known", rows[0].Now, rows[1].Now, rows[2].Now)
	}
}
