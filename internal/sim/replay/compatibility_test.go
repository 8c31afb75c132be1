package replay

import (
	"fmt"
	"go/token"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

// These were recorded on Pulsar 4.2.4 with 100 msg/s: a drain, a killed leader and a broker's death. Never regenerate
// them. If a change makes these tests fail, migrate old recordings when reading them. Nothing that is asserted depends
// on the strategy.
var version1 = []struct {
	manager                      string
	seconds, coverage, imbalance float64
	bundles, topicsMoved, steps  int
}{
	{"modular", 61.445, 1, 1.44, 28, 9, 333},
	{"extensible", 52.02, 0.92, 1.33, 16, 12, 300}, // one broker's totals spike 50-fold after a move
}

func TestVersion1StaysReadable(t *testing.T) {
	for _, want := range version1 {
		t.Run(want.manager, func(t *testing.T) {
			dir := "testdata/v1-" + want.manager
			c := compare(t, dir, Options{})
			if c.LoadManager != want.manager || c.Seconds != want.seconds || c.Bundles != want.bundles ||
				c.Recorded.Brokers != 3 || c.Recorded.TopicsMoved != want.topicsMoved || len(c.Gaps) != 1 {
				t.Errorf("comparison = %+v", c)
			}
			near(t, "coverage", c.Coverage, want.coverage)
			near(t, "mean imbalance", c.Recorded.MeanImbalance, want.imbalance)
			expectInputs(t, dir, want.steps, 1)
		})
	}
}

// Release 26515f0 recorded its demo, and its own replay gave these figures.
func TestRecordingOf26515f0StaysReadable(t *testing.T) {
	const dir = "testdata/26515f0"
	if c := compare(t, dir, Options{}); c.Seconds != 15.083 || c.Bundles != 120 || c.Recorded.Brokers != 6 ||
		c.Recorded.TopicsMoved != 52 || c.Recorded.BundlesMoved != 21 {
		t.Errorf("comparison = %+v", c)
	}
	expectInputs(t, dir, 103, 0)
}

// Release 1.0.0 recorded this on real CPU-limited brokers, and its own replay gave these figures.
func TestRecordingOfE9ddb15aStaysReadable(t *testing.T) {
	const dir = "testdata/e9ddb15a"
	if c := compare(t, dir, Options{}); c.Seconds != 414.04 || c.Bundles != 29 || c.Recorded.Brokers != 3 ||
		c.Recorded.TopicsMoved != 10 || c.Recorded.BundlesMoved != 8 {
		t.Errorf("comparison = %+v", c)
	}
	expectInputs(t, dir, 1737, 0)
}

// Release 1.1.0 recorded this on real brokers that overstate their NIC speed, and its own replay gave these figures.
func TestRecordingOfE93bf04bStaysReadable(t *testing.T) {
	const dir = "testdata/e93bf04b"
	if c := compare(t, dir, Options{}); c.Seconds != 347.826 || c.Bundles != 36 || c.Recorded.Brokers != 3 ||
		c.Recorded.TopicsMoved != 7 || c.Recorded.BundlesMoved != 3 {
		t.Errorf("comparison = %+v", c)
	}
	expectInputs(t, dir, 1442, 0)
}

// Release 1.2.0 recorded this on real brokers with scheduled messages, and its own replay gave these figures.
func TestRecordingOfFc058520StaysReadable(t *testing.T) {
	const dir = "testdata/fc058520"
	if c := compare(t, dir, Options{}); c.Seconds != 138.926 || c.Bundles != 40 || c.Recorded.Brokers != 3 ||
		c.Recorded.TopicsMoved != 4 || c.Recorded.BundlesMoved != 4 {
		t.Errorf("comparison = %+v", c)
	}
	expectInputs(t, dir, 611, 0)
}

// Release 1.3.0 recorded the loss of a real host, with a failover, and its own replay gave these figures.
func TestRecordingOf489eabfdStaysReadable(t *testing.T) {
	const dir = "testdata/lost-host"
	if c := compare(t, dir, Options{}); c.Seconds != 290.338 || c.Bundles != 30 || c.Recorded.Brokers != 3 ||
		c.Recorded.TopicsMoved != 0 {
		t.Errorf("comparison = %+v", c)
	}
	expectInputs(t, dir, 1043, 0)
}

// A later engine may decide differently, but it must receive every recorded field.
func expectInputs(t *testing.T, dir string, wantSteps, wantDrains int) {
	t.Helper()
	var inputs inputStream
	steps, drains := 0, 0
	for r := open(t, dir).Steps(); r.Next(); {
		var event engine.Event
		var unknown []string
		var err error
		if step := r.Step(); step != nil {
			steps++
			event, unknown, err = inputs.decode(step.Event, step.Input)
		} else {
			inputs = inputStream{}
			unknown, err = codec.Apply(&engine.Options{}, r.Engine().Options)
		}
		if err != nil || len(unknown) > 0 {
			t.Fatalf("step %d: dropped fields %v, error %v", steps, unknown, err)
		}
		if asked, ok := event.(engine.Asked); ok && asked.What == engine.CommandDrain {
			drains++
		}
	}
	if steps != wantSteps || drains != wantDrains {
		t.Errorf("%d steps with %d drains, want %d with %d", steps, drains, wantSteps, wantDrains)
	}
	if v := verify(t, dir); v.Steps < 2 {
		t.Errorf("verification = %+v", v)
	}
}

// Inputs are keyed by Go field names, and a fixture holds only the fields that happened to be set. The list has all of
// them except the library's exported ones, which cannot change. Only the type names in it are not part of the format.
func TestInputFieldsKeepTheirNames(t *testing.T) {
	const path = "testdata/input-fields.txt"
	current := map[string]bool{}
	codec.EachField(func(owner reflect.Type, f reflect.StructField) {
		if !f.IsExported() || !token.IsExported(owner.Name()) || strings.Contains(owner.PkgPath(), "/internal/") {
			current[fmt.Sprintf("%s.%s %s\n", owner, f.Name, f.Type)] = true
		}
	}, append(slices.Collect(maps.Values(events)), reflect.TypeFor[observation](), reflect.TypeFor[engine.Options]())...)
	listed, err := os.ReadFile(path)
	check(t, err)
	for line := range strings.Lines(string(listed)) {
		if !current[line] {
			t.Errorf("recordings hold a field that is gone; restore it, or migrate it when reading: %s", line)
		}
		delete(current, line)
	}
	if len(current) > 0 {
		t.Errorf("add the new fields to %s:\n%s", path, strings.Join(slices.Sorted(maps.Keys(current)), ""))
	}
}
