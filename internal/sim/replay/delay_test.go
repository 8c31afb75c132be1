package replay

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

var timeline = flag.Bool("timeline", false, "log each change of a delay in TestDelaysInRecordings")

// incident is a row of verdicts.csv, and the snapshots of its time.
type incident struct {
	verdict   string  // quiet, application, harmless, storage, hiccup, starved or link
	broker    string  // "" = none in particular
	from      int64   // Unix ms when the disturbance began
	link      float64 // the broker's true speed in kbit/s
	snapshots []*balance.Snapshot
}

// Each directory of testdata/delay is a run on real brokers; its README says how to record one.
func TestDelaysInRecordings(t *testing.T) {
	tables, err := filepath.Glob("testdata/delay/*/verdicts.csv")
	if err != nil || len(tables) == 0 {
		t.Fatalf("found %d recordings: %v", len(tables), err)
	}
	for _, table := range tables {
		dir := filepath.Dir(table)
		t.Run(filepath.Base(dir), func(t *testing.T) {
			rows := readRows(t, table)
			snapshots := replayDelays(t, dir, numberIn(t, rows[0], "write_quorum"))
			for _, row := range rows {
				x := incident{verdict: row["verdict"], broker: row["broker"], from: int64(numberIn(t, row, "from_ms")),
					link: numberIn(t, row, "link_kbit")}
				x.snapshots = slices.DeleteFunc(slices.Clone(snapshots), func(snap *balance.Snapshot) bool {
					return snap.Now < x.from || snap.Now > int64(numberIn(t, row, "to_ms"))
				})
				t.Run(row["scenario"], x.check)
			}
		})
	}
}

func (x incident) check(t *testing.T) {
	if len(x.snapshots) == 0 {
		t.Fatal("the recording has no observation of that time")
	}
	if *timeline {
		x.logTimeline(t)
	}
	switch x.verdict {
	case "quiet", "application":
		x.never(t, "a broker is delayed", func(b *balance.Broker,
			_ loadstate.DelayHistory) bool {
			return b.Delay.Confirmed()
		})
		x.never(t, "a limit is found", x.hasNewLimit)
		reported := func(b *balance.Broker, _ loadstate.DelayHistory) bool {
			topics, _ := delay.Applications(b)
			return len(topics) > 0
		}
		if x.verdict == "application" {
			x.within(t, math.Inf(1), "its topics are reported", reported)
		}
	case "storage":
		x.within(t, 30, "the storage is blamed", inState(loadstate.EpisodeHeld, loadstate.CauseStorage))
		fallthrough
	case "harmless":
		x.never(t, "a limit is found", x.hasNewLimit)
		x.never(t, "a link is blamed", func(b *balance.Broker, _ loadstate.DelayHistory) bool {
			return x.verdict == "storage" && b.Delay.Confirmed() && b.Delay.Cause == loadstate.CauseLink
		})
		x.never(t, "a broker is evacuated", inState(loadstate.EpisodeEvacuating, loadstate.CauseCPU))
	case "hiccup":
		x.never(t, "a NIC limit is found", func(b *balance.Broker, h loadstate.DelayHistory) bool {
			return x.hasNewLimit(b, h) && h.Limit.Resource != loadmodel.CPU
		})
	case "starved":
		x.within(t, 45, "it is evacuated", inState(loadstate.EpisodeEvacuating, loadstate.CauseCPU))
		x.never(t, "a backlog tests a limit that is too low", func(_ *balance.Broker, h loadstate.DelayHistory) bool {
			return h.Episode.Tested && h.Limit.Value > 0 && h.Limit.Value < 0.8*x.link
		})
	case "link":
		x.within(t, 30, "it sheds load", inState(loadstate.EpisodeShedding, loadstate.CauseLink))
		x.checkLimit(t)
	default:
		t.Fatalf("unknown verdict %q", x.verdict)
	}
}

// condition is about a broker in one snapshot.
type condition func(*balance.Broker, loadstate.DelayHistory) bool

func inState(state loadstate.EpisodeState, cause loadstate.Cause) condition {
	return func(_ *balance.Broker, h loadstate.DelayHistory) bool {
		return h.Episode.State == state && h.Episode.Cause == cause
	}
}

func (x incident) hasNewLimit(_ *balance.Broker, h loadstate.DelayHistory) bool {
	return h.Limit.At >= x.from
}

// first returns the seconds until a condition first holds for a broker, or for any with "", and that broker.
func (x incident) first(broker string, holds condition) (seconds float64, id string) {
	for _, snap := range x.snapshots {
		for i := range snap.Brokers {
			if b := &snap.Brokers[i]; cmp.Or(broker, b.ID) == b.ID && holds(b, delay.HistoryOf(snap, i)) {
				return float64(snap.Now-x.from) / 1000, b.ID
			}
		}
	}
	return 0, ""
}

func (x incident) never(t *testing.T, what string, holds condition) {
	if seconds, id := x.first("", holds); id != "" {
		t.Errorf("%s after %.0fs: %s", what, seconds, id)
	}
}

func (x incident) within(t *testing.T, limit float64, what string, holds condition) {
	if seconds, id := x.first(x.broker, holds); id == "" || seconds > limit {
		t.Errorf("want that %s within %.0fs; broker %q, after %.0fs", what, limit, id, seconds)
	} else {
		t.Logf("%s after %.0fs", what, seconds)
	}
}

// checkLimit requires that a link's relief leaves a verified limit within 20% of the truth, unless its broker reports
// that speed.
func (x incident) checkLimit(t *testing.T) {
	last := x.snapshots[len(x.snapshots)-1]
	i := last.BrokerIndex(x.broker)
	reported, _ := last.Brokers[i].Resources()
	l := delay.HistoryOf(last, i).Limit
	if t.Logf("its limit is %+v", l); reported.BandwidthOut.Limit == x.link {
		return
	}
	if !l.Verified || l.At < x.from || math.Abs(l.Value/x.link-1) > 0.2 {
		t.Errorf("want a verified limit within 20%% of %.0f kbit/s", x.link)
	}
}

func (x incident) logTimeline(t *testing.T) {
	logged := map[string]string{}
	for _, snap := range x.snapshots {
		for i, b := range snap.Brokers {
			h, d := delay.HistoryOf(snap, i), b.Delay
			line := fmt.Sprintf("%s: %s %s %s; episode %s %s; limit %s %.0f", b.ID, d.State, d.Cause, d.Evidence,
				h.Episode.State, h.Episode.Cause, h.Limit.Kind, h.Limit.Value)
			if line != logged[b.ID] {
				t.Logf("%3ds %s; wait %.0fms", (snap.Now-x.from)/1000, line, d.Wait)
			}
			logged[b.ID] = line
		}
	}
}
