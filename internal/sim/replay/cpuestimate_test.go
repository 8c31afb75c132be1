package replay

import (
	"encoding/csv"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// quota is the CPU limit of the brokers in testdata/cpu, in percent of one core.
const quota = 25

// cpuRun is a recording of integration's TestRecordCPURuns, judged by this build's load model.
type cpuRun struct {
	snapshots []*balance.Snapshot
	brokers   []string    // the columns of kernel; the last is the bookie
	kernel    [][]float64 // Unix ms, then percent of one core since the previous row
}

func readCPURun(t *testing.T, name string) (r cpuRun) {
	dir := filepath.Join("testdata/cpu", name)
	file, err := os.Open(filepath.Join(dir, "kernel.csv"))
	check(t, err)
	defer file.Close()
	rows, err := csv.NewReader(file).ReadAll()
	check(t, err)
	r.brokers = rows[0][1:]
	for _, row := range rows[1:] {
		values := make([]float64, len(row))
		for i := range row {
			values[i], err = strconv.ParseFloat(row[i], 64)
			check(t, err)
		}
		r.kernel = append(r.kernel, values)
	}
	var tracker loadmodel.Tracker
	r.snapshots = recordedSnapshots(t, dir)
	for _, snap := range r.snapshots {
		tracker.Observe(snap)
	}
	return r
}

// used returns the kernel's figure for a container between two Unix ms, in percent of the quota.
func (r cpuRun) used(id string, from, to int64) float64 {
	sum, n := 0.0, 0.0
	for _, row := range r.kernel {
		if at := int64(row[0]); at > from && at <= to {
			sum, n = sum+row[1+slices.Index(r.brokers, id)], n+1
		}
	}
	return 100 * sum / n / quota
}

// shownError compares what Ballast shows from a Unix ms on with the kernel's last ten seconds. It returns the mean
// error in points, and the longest time in which a broker's was above 20 points.
func (r cpuRun) shownError(from int64) (mean, longest float64) {
	n, since := 0.0, map[string]int64{}
	for _, snap := range r.snapshots {
		m := loadmodel.Of(snap)
		for i, id := range snap.BrokerIDs() {
			o, kernel := m.Observed(i), r.used(id, snap.Now-10_000, snap.Now)
			if !m.Known(i) || math.IsNaN(kernel) || snap.Now < from {
				continue
			}
			off := math.Abs(100*o.Utilization - kernel)
			if mean, n = mean+off, n+1; off <= 20 || since[id] == 0 {
				since[id] = snap.Now
			}
			longest = max(longest, float64(snap.Now-since[id])/1000)
		}
	}
	return mean / n, longest
}

// cpuStep is a set of moves: the last snapshot before them, and the first in which all are done.
type cpuStep struct{ before, after *balance.Snapshot }

func (r cpuRun) steps() (steps []cpuStep) {
	for k := 1; k < len(r.snapshots); k++ {
		before, after := r.snapshots[k-1], r.snapshots[k]
		if !slices.ContainsFunc(after.Bundles, func(b balance.Bundle) bool {
			i := before.BundleIndex(b.Name)
			return event.IsOrdinary(b.Name) && i >= 0 && before.Bundles[i].Owner != b.Owner
		}) {
			continue
		}
		if n := len(steps); n > 0 && after.Now-steps[n-1].after.Now < 15_000 {
			steps[n-1].after = after
		} else {
			steps = append(steps, cpuStep{before, after})
		}
	}
	return steps
}

// predict applies the moves of a step to a model of the snapshot before it.
func (s cpuStep) predict(m *loadmodel.Model) *loadmodel.Model {
	for i, b := range s.before.Bundles {
		if k := s.after.BundleIndex(b.Name); k >= 0 && s.after.Bundles[k].Owner != b.Owner {
			m.Move(i, s.before.BrokerIndex(s.after.Bundles[k].Owner))
		}
	}
	return m
}

// The estimate against real brokers; -v prints its errors in points. It was tuned without the last two recordings.
func TestCPUEstimateOnRecordings(t *testing.T) {
	for _, c := range []struct {
		name                      string
		shown, seconds, predicted float64 // the most that each error may be
	}{
		{"surge", 7, 45, 10}, {"unbatched", 7, 45, 10}, {"drain", 7, 45, 10},
		{"busy-host", 11, 65, 10}, // only a report shows the other process, and takes 90s to cover it
		{"fan-out", 7, 45, 15},    // the speed of the host changed by a third between two steps
	} {
		t.Run(c.name, func(t *testing.T) {
			r := readCPURun(t, c.name)
			first, last := r.snapshots[0].Now, r.snapshots[len(r.snapshots)-1].Now
			mean, longest := r.shownError(first)
			t.Logf("shown: off by %.1f on average, by over 20 for at most %.0fs; the bookie used %.0f%% of a quota", mean,
				longest, r.used("bookie", first, last))
			// At first there are no readings, and the reports still show the search for the workload's rate.
			mean, longest = r.shownError(first + 60_000)
			t.Logf("shown after the first minute: off by %.1f on average, by over 20 for at most %.0fs", mean, longest)
			if mean > c.shown || longest > c.seconds {
				t.Errorf("want at most %.0f points and %.0fs", c.shown, c.seconds)
			}
			var errors []float64
			for k, step := range r.steps() {
				m := loadmodel.Of(step.before)
				if c.name == "drain" {
					m = m.Upper()
				}
				step.predict(m)
				for i, id := range step.before.BrokerIDs() {
					e, kernel := m.Estimate(i, m.AllTraffic(i)), r.used(id, step.after.Now+5000, step.after.Now+24_000)
					t.Logf("step %d, broker %d: from %.0f%% to %.0f%%; predicted %.0f%% (%.0f%% to %.0f%%)", k+1, i+1,
						r.used(id, step.before.Now-20_000, step.before.Now), kernel, 100*e.Expected, 100*e.Low, 100*e.High)
					errors = append(errors, math.Abs(100*e.Expected-kernel))
					if off := 100*e.Expected - kernel; c.name == "drain" && i > 0 && (off < -5 || off > 10) {
						t.Error("want a drain's prediction at most 5 points too low, and 10 too high")
					}
				}
			}
			sum := 0.0
			for _, x := range errors {
				sum += x
			}
			mean = sum / float64(len(errors))
			if t.Logf("predicted: off by %.1f on average, and at most by %.0f", mean, slices.Max(errors)); mean > c.predicted {
				t.Errorf("want at most %.0f points", c.predicted)
			}
		})
	}
}
