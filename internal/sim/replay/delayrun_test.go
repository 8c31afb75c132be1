package replay

import (
	"cmp"
	"compress/gzip"
	"encoding/csv"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// probedStep is a line of readings.jsonl.gz: the raw readings of a broker since the previous line about it.
type probedStep struct {
	Broker   string          `json:"broker"`
	Readings []delay.Reading `json:"readings"`
}

// precedes reports whether an observation that began at a Unix ms had the readings. It waits a second for them, and a
// slow one shows later ones among its broker's recorded topics.
func (s probedStep) precedes(began int64, b balance.Broker) bool {
	return s.Readings[len(s.Readings)-1].At <= began+1000 ||
		slices.ContainsFunc(b.Waits, func(w loadstate.TopicWait) bool { return w.At >= s.Readings[0].At })
}

func openData(t *testing.T, path string) io.Reader {
	file, err := os.Open(path)
	check(t, err)
	t.Cleanup(func() { file.Close() })
	if !strings.HasSuffix(path, ".gz") {
		return file
	}
	z, err := gzip.NewReader(file)
	check(t, err)
	return z
}

// readRows returns the rows of a CSV file, each by the names in its header.
func readRows(t *testing.T, path string) (rows []map[string]string) {
	all, err := csv.NewReader(openData(t, path)).ReadAll()
	check(t, err)
	for _, values := range all[1:] {
		row := map[string]string{}
		for i, name := range all[0] {
			row[name] = values[i]
		}
		rows = append(rows, row)
	}
	return rows
}

func numberIn(t *testing.T, row map[string]string, column string) float64 {
	x, err := strconv.ParseFloat(row[column], 64)
	check(t, err)
	return x
}

// readSteps returns the steps of each broker.
func readSteps(t *testing.T, dir string) map[string][]probedStep {
	steps := map[string][]probedStep{}
	for lines := json.NewDecoder(openData(t, filepath.Join(dir, "readings.jsonl.gz"))); ; {
		var s probedStep
		err := lines.Decode(&s)
		if errors.Is(err, io.EOF) {
			return steps
		}
		check(t, err)
		steps[s.Broker] = append(steps[s.Broker], s)
	}
}

// recordedSnapshots returns the snapshots that a recording's engine has seen.
func recordedSnapshots(t *testing.T, dir string) (all []*balance.Snapshot) {
	steps, inputs := open(t, dir).Steps(), new(inputStream)
	defer steps.Close()
	for steps.Next() {
		if steps.Step() == nil {
			inputs = new(inputStream)
			continue
		}
		x, _, err := inputs.decode(steps.Step().Event, steps.Step().Input)
		check(t, err)
		if snap := snapshotOf(x); snap != nil && snap.History != nil {
			snap.Brokers, snap.Load = slices.Clone(snap.Brokers), slices.Clone(snap.Load)
			all = append(all, snap)
		}
	}
	check(t, steps.Err())
	return all
}

// replayDelays returns the snapshots of a recording, with the delays and the history that this build derives from its
// raw readings. What was read when, and which bundles moved, stay as they were recorded.
func replayDelays(t *testing.T, dir string, copies float64) []*balance.Snapshot {
	snapshots, steps := recordedSnapshots(t, dir), readSteps(t, dir)
	tracker := loadmodel.Tracker{Delays: loadmodel.DelayRules{Sampled: true, Copies: copies}}
	meters, heard := map[string]*delay.Meter{}, map[string]delay.Heard{}
	for _, snap := range snapshots {
		for _, b := range snap.Brokers {
			for ; len(steps[b.ID]) > 0 && steps[b.ID][0].precedes(snap.Now, b); steps[b.ID] = steps[b.ID][1:] {
				meters[b.ID] = cmp.Or(meters[b.ID], new(delay.Meter))
				for _, x := range steps[b.ID][0].Readings {
					meters[b.ID].Add(x)
				}
				r := meters[b.ID].Readings()
				heard[b.ID] = delay.Heard{Readings: r, At: r.At}
			}
		}
		delay.Judge(snap, heard, delay.Hold)
		tracker.Observe(snap)
	}
	return snapshots
}
