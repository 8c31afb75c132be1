package loadmodel_test

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// A dialogue has three brokers of 8 cores. Bundles 0 to 3 start on the first, 4 to 7 on the second and 8 to 11 on the
// third. Each carries 20 MB/s, which is 10% of a broker. Its commands are:
//
//	start [interval=SECONDS] [readings]    begins again; readings show each change from the next command on
//	after SECONDS                          observes later, with the input's changes, and prints what is not ordinary
//	failover                               hands the history to a new tracker
//	command                                does so for a process that hears no readings
//
// Changes that last are "move BUNDLE BROKER", "split BUNDLE", "traffic BUNDLE MB", "cost BUNDLE PERCENT" and
// "host BROKER PERCENT". Faults of one observation are "says BUNDLE MB|NaN|nothing|blank" and "stale", which repeats
// the brokers' previous reports.
func TestReconcile(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var w *dialogue
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "start":
				w = &dialogue{Cluster: loadtest.New(8, 8, 8), tracker: new(loadmodel.Tracker), interval: 60,
					cost: map[int]float64{}, readings: d.HasArg("readings")}
				d.MaybeScanArgs(t, "interval", &w.interval)
				for i := range 12 {
					w.Add("t/n", i/4, 20, 2)
				}
			case "failover", "command":
				w.tracker, w.readings = new(loadmodel.Tracker), w.readings && d.Cmd == "failover"
				w.tracker.Adopt(w.last.History)
			default:
				w.Now += 1000 * int64(number(t, d.CmdArgs[0].Key))
			}
			return w.observe(t, d.Input)
		})
	})
}

type dialogue struct {
	*loadtest.Cluster
	tracker  *loadmodel.Tracker
	interval int
	cost     map[int]float64 // by bundle, percent of a broker
	last     *balance.Snapshot

	readings bool
	windows  [3][]loadstate.CPUWindow // by broker
	process  [3]float64               // its CPU since the last observation
}

// read adds the windows of 5s since the last observation.
func (w *dialogue) read(snap *balance.Snapshot) {
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		for at := w.Now; w.last != nil && at > w.last.Now; at -= 5000 {
			w.windows[i] = append(w.windows[i], loadstate.CPUWindow{Millis: 5000, CPU: w.process[i]})
		}
		b.CPU, b.CPUHeard = &loadstate.CPUReadings{Version: 1, Windows: w.windows[i][max(0, len(w.windows[i])-24):]}, w.Now
		w.process[i] = b.Load.CPU.Usage - w.Background[i]
	}
}

func number(t *testing.T, text string) float64 {
	x, err := strconv.ParseFloat(text, 64)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func statsOf(mb float64) event.NamespaceBundleStats {
	return loadtest.New().Add("t/n", 0, mb, 2).Bundles[0].Stats
}

func (w *dialogue) change(t *testing.T, words []string) {
	i := int(number(t, words[1]))
	switch b := &w.Bundles[i]; words[0] {
	case "move":
		b.Owner, b.OwnerSince = loadtest.ID(int(number(t, words[2]))), w.Now-1000
	case "traffic":
		b.Stats = statsOf(number(t, words[2]))
	case "cost":
		w.cost[i] = number(t, words[2])
	case "host":
		w.Background[i] = 8 * number(t, words[2])
	case "split":
		upper, middle := *b, i<<12+1<<11
		b.Name, b.Stats = fmt.Sprintf("t/n/0x%08x_0x%08x", i<<12, middle), statsOf(10)
		upper.Name, upper.Stats = fmt.Sprintf("t/n/0x%08x_0x%08x", middle, (i+1)<<12), statsOf(10)
		w.cost[i] /= 2
		w.cost[len(w.Bundles)], w.Bundles = w.cost[i], append(w.Bundles, upper)
	}
}

func (w *dialogue) observe(t *testing.T, input string) string {
	for line := range strings.Lines(input) {
		if words := strings.Fields(line); len(words) > 1 {
			w.change(t, words)
		}
	}
	snap := w.Snapshot()
	snap.Settings.StatsUpdateFrequencyInSecs = int64(w.interval)
	for i := range snap.Bundles {
		snap.Bundles[i].MeasuredAt = w.Now
		snap.Brokers[snap.BrokerIndex(snap.Bundles[i].Owner)].Load.CPU.Usage += 8 * w.cost[i]
	}
	if w.readings {
		w.read(snap)
	}
	for line := range strings.Lines(input) {
		switch words := strings.Fields(line); {
		case words[0] == "stale":
			for i, b := range w.last.Brokers {
				snap.Brokers[i].Load, snap.Brokers[i].LoadHeard = b.Load, b.LoadHeard
			}
		case words[0] != "says":
		case words[2] == "nothing", words[2] == "blank":
			b := &snap.Bundles[int(number(t, words[1]))]
			b.Stats, b.Known = event.NamespaceBundleStats{}, words[2] == "blank"
		default:
			snap.Bundles[int(number(t, words[1]))].Stats = statsOf(number(t, words[2]))
		}
	}
	w.tracker.Observe(snap)
	w.last = snap
	return describe(snap)
}

func describe(snap *balance.Snapshot) string {
	var out strings.Builder
	m, readings := loadmodel.Of(snap), loadmodel.ReadingsOf(snap)
	for i := range snap.Brokers {
		fmt.Fprintf(&out, "broker %d: %.0f%%", i, 100*m.Utilization(i))
		if o := m.Observed(i); o.Source == loadmodel.FromProcess {
			fmt.Fprintf(&out, " (measured: %.0f%%)", 100*o.Utilization)
		}
		if state := m.State[i]; state != loadstate.Consistent {
			fmt.Fprintf(&out, " %s", state)
		}
		if host := m.Background[i] / 8; host > 0 {
			fmt.Fprintf(&out, ", %.0f%% stays (shown: %v)", host, m.HostIsBusy(i))
		}
		out.WriteString("\n")
	}
	for i, b := range snap.Bundles {
		r := readings.Of(i)
		if r.Quality != loadstate.Measured {
			quality := [...]string{loadstate.CarriedOver: "carried over", loadstate.Estimated: "estimated",
				loadstate.Rejected: "rejected"}
			fmt.Fprintf(&out, "bundle %d: %.0f MB/s, %s\n", i, r.Traffic.Bytes()/1e6, quality[r.Quality])
		}
		if cpu := r.Traffic.CPU / 8; math.Abs(cpu) >= 0.5 {
			fmt.Fprintf(&out, "bundle %d: %+.0f%% (followed: %v)\n", i, cpu, snap.History.Bundles[b.Name].Followed)
		}
	}
	for _, x := range m.Mismatches() {
		fmt.Fprintln(&out, x.Reason())
	}
	return out.String()
}

func TestTheUpperViewMovesUnexplainedCPU(t *testing.T) {
	c := equal(0.2)
	c.Background = []float64{399.2, 399.2, 399.2} // such as idle consumers on every broker
	m := loadmodel.Of(c.Snapshot())
	upper := m.Upper()
	near(t, "utilization", upper.Utilization(1), 0.5)
	if x := m.Unexplained(1); x < 0.45 {
		t.Errorf("%.2f is unexplained, want nearly all", x)
	}
	near(t, "unexplained", upper.Unexplained(1), m.Unexplained(1))
	upper.Move(0, 1)
	upper.Move(3, 1)
	near(t, "utilization of the emptied broker", upper.Utilization(0), 0.01)
	near(t, "utilization of the destination", upper.Utilization(1), 0.99)
	near(t, "utilization in the original", m.Utilization(1), 0.5)
}

// Real brokers reported these parts of their traffic for a minute after it began, and a drain then ignored NIC speeds.
func TestBothViewsChargeBytesThatNICReportsLack(t *testing.T) {
	for _, reported := range []float64{0, 0.01, 0.44, 0.55} {
		snap := equal(80).Snapshot()
		for _, b := range snap.Brokers {
			b.Load.CPU.Usage = 0
			b.Load.BandwidthIn.Usage *= reported
			b.Load.BandwidthOut.Usage *= reported
		}
		small := snap.Brokers[1].Load
		small.BandwidthIn.Limit /= 2
		small.BandwidthOut.Limit /= 2
		for _, m := range []*loadmodel.Model{loadmodel.Of(snap), loadmodel.Of(snap).Upper()} {
			m.Move(0, 1)
			traffic := m.Traffic(1)
			near(t, "the destination", m.Utilization(1), max(traffic.BytesIn, traffic.BytesOut)/125/small.BandwidthOut.Limit)
		}
	}
}

func TestBondedInterfacesDoubleThePrice(t *testing.T) {
	for name, c := range map[string]struct {
		factors [3]float64
		want    float64
	}{"all bonded": {[3]float64{2, 2.05, 2}, 2}, "one reads a backlog": {[3]float64{1, 2, 2}, 1}} {
		snap := equal(80).Snapshot()
		for i, b := range snap.Brokers {
			b.Load.BandwidthIn.Usage *= c.factors[i]
			b.Load.BandwidthOut.Usage *= c.factors[i]
		}
		near(t, name, loadmodel.NewScale(snap).Cost(loadmodel.Traffic{BytesOut: 125})[loadmodel.BandwidthOut], c.want)
	}
}
