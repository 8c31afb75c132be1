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

// version1 was recorded on a Pulsar 4.2.4 Modular cluster with 100 msg/s: a drain, a killed leader and a broker's
// death. Never regenerate it. If a change makes these tests fail, migrate old recordings when reading them.
const version1 = "testdata/v1"

func TestVersion1SamplesStayReadable(t *testing.T) {
	c := compare(t, version1, Options{})
	if c.LoadManager != "modular" || c.Seconds != 61.445 || c.Bundles != 28 || c.Recorded.Brokers != 3 ||
		c.Recorded.TopicsMoved != 9 || len(c.Gaps) != 1 {
		t.Errorf("comparison = %+v", c)
	}
	near(t, "coverage", c.Coverage, 1)
	near(t, "mean imbalance", c.Recorded.MeanImbalance, 1.33)
}

// A later engine may decide differently, but it must receive every recorded field.
func TestVersion1InputsStayReadable(t *testing.T) {
	var inputs inputStream
	steps, drains := 0, 0
	for r := open(t, version1).Steps(); r.Next(); {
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
	if steps != 333 || drains != 1 {
		t.Errorf("%d steps with %d drains, want 333 with 1", steps, drains)
	}
	if v := verify(t, version1); v.Steps < 2 {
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
