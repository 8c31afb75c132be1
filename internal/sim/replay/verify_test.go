package replay

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// recordRun records the shipped engine on the demo cluster, which loses a broker. tamper may change what is recorded.
func recordRun(t testing.TB, maxBytes int64, tamper func(*engine.Effects)) (dir string) {
	dir, rotating := t.TempDir(), t.TempDir()
	start := recording.Start{Settings: []recording.Setting{
		{Key: "ballastMaintenanceWindows", Value: "not Sun 01:00-02:00 Europe/Berlin", Origin: "flag"}}}
	r := &Recorder{Writer: newWriter(t, rotating, maxBytes, start.Settings...)}
	config := simulate.DemoCluster(1)
	config.Policies = policy.New(nil, map[string]string{config.Namespaces[1].Name: "apart"}, nil, nil)
	kill := scenario.Change{After: 3 * time.Minute, Do: func(c *simulate.Cluster) error { return c.Kill(c.Brokers()[2]) }}
	stepped := func(e *engine.Engine, now time.Time, event engine.Event, out engine.Effects) {
		tamper(&out)
		if r.Stepped(e, now, event, out); len(out.Planned) > 0 {
			check(t, r.Writer.Flush())
			paths, _ := filepath.Glob(filepath.Join(rotating, "*"))
			for _, path := range paths {
				_ = os.Link(path, filepath.Join(dir, filepath.Base(path))) // outlives rotation; fails once it exists
			}
		}
	}
	_, err := drive.Shipped{Layers: start.Layers(), Stepped: stepped}.Run(t.Context(),
		scenario.Scenario{Config: config, Settle: 3 * time.Minute, Duration: 6 * time.Minute,
			Changes: []scenario.Change{kill}})
	check(t, errors.Join(err, r.Writer.Close()))
	return dir
}

func verify(t testing.TB, path string) *Verification {
	t.Helper()
	v, err := Verify(t.Context(), open(t, path), noProgress)
	check(t, err)
	return v
}

func TestVerifyReproducesDecisionsFromEveryFile(t *testing.T) {
	dir := recordRun(t, 400<<10, func(*engine.Effects) {})
	files := open(t, dir).Files
	if v := verify(t, dir); len(files) < 3 || v.Moves < 10 || v.Engines != 1 || files[0].Sequence != 1 {
		t.Fatalf("%d files from number %d: %+v, %s", len(files), files[0].Sequence, v, v.Difference)
	}
	for i, f := range files { // as rotation deletes them
		if i == len(files)-1 {
			break // it may hold nothing but a checkpoint
		}
		if v := verify(t, dir); !v.Identical || len(v.Gaps)+len(v.UnknownFields) > 0 {
			t.Errorf("from file %d: %+v, %s", f.Sequence, v, v.Difference)
		}
		check(t, os.Remove(f.Path))
	}
}

func TestVerifyShowsTheFirstDifference(t *testing.T) {
	intents := 0
	v := verify(t, recordRun(t, 0, func(out *engine.Effects) {
		out.Store = slices.Clone(out.Store)
		for i, r := range out.Store {
			if r.Kind != engine.KindIntent {
				continue
			}
			if intents++; intents >= 3 {
				out.Store[i].Decision = new(*r.Decision)
				out.Store[i].Decision.Destination = strings.Repeat("x", intents)
			}
		}
	}))
	if v.Identical || !strings.Contains(v.Difference.Summary, `"xxx"`) {
		t.Errorf("%+v, %s", v, v.Difference)
	}
}

func TestVerifyRefusesARecordingWithoutSteps(t *testing.T) {
	_, err := Verify(t.Context(), open(t, synthesize(t, time.Minute, hotStart)), noProgress)
	if !errors.Is(err, ErrNoSteps) {
		t.Errorf("error = %v", err)
	}
}

// Plain fields are recorded automatically. This fails for a new event, and for a new field of any other kind.
func TestEveryEngineInputIsRecorded(t *testing.T) {
	sources, err := filepath.Glob("../../control/engine/*.go")
	check(t, err)
	var types []reflect.Type
	for _, path := range sources {
		text, err := os.ReadFile(path)
		check(t, err)
		for _, m := range regexp.MustCompile(`(\w+)\) isEvent\(\)`).FindAllStringSubmatch(string(text), -1) {
			if types = append(types, events[m[1]]); events[m[1]] == nil {
				t.Fatalf("engine.%s is missing from events", m[1])
			}
		}
	}
	if len(types) != len(events) {
		t.Fatalf("found %d of %d events in the engine's source", len(types), len(events))
	}
	types = append(types, reflect.TypeFor[engine.Options](), reflect.TypeFor[engine.Engine]())
	for _, state := range strategyStates {
		types = append(types, reflect.TypeOf(state))
	}
	handled := regexp.MustCompile(`^(balance.Snapshot.(brokers|bundles|names|load|annexSlot)|` +
		`engine.Options.(Manager|Explain)|` +
		`engine.Engine.(o|out|memory)|hindsight.State.Base|modular.State.Other|extensible.State.selection|` +
		`engine.Replay.[a-z]\w*)$`)
	for _, field := range codec.Unsupported(types...) {
		if !handled.MatchString(field) {
			t.Errorf("recordings drop %s: make it plain data, or add a rule to newCodec", field)
		}
	}
	if n := reflect.TypeFor[policy.Set]().NumField(); n != 11 { // roles and policies only cache what the others imply
		t.Errorf("policy.Set has %d fields now: carry the new ones in policy.Definition", n)
	}
}

func TestRecordedInputsHoldNoSecrets(t *testing.T) {
	dir, now := t.TempDir(), time.UnixMilli(startMillis)
	r := &Recorder{Writer: newWriter(t, dir, 0), Secrets: []string{"hunter2<token>"}}
	e := engine.New(engine.Options{Mode: engine.Advise})
	for _, event := range []engine.Looked{
		{Look: &cluster.Look{Snapshot: &balance.Snapshot{}}, Config: map[string]string{"loadBalancerEnabled": "true",
			"tokenSecretKey": "hunter2", "brokerClientAuthenticationParameters": "hunter2", "authParams": "hunter2"}},
		{Err: errors.New("GET https://admin:hunter2@broker/: bad token hunter2<token>, " +
			"Bearer hunter2-from-a-file or eyJhbGc.hunter2.c2ln")},
	} {
		r.Stepped(e, now, event, e.Step(now, event))
	}
	check(t, r.Writer.Close())
	text := ""
	for steps := open(t, dir).Steps(); steps.Next(); {
		if s := steps.Step(); s != nil {
			text += s.Input + s.Decisions
		}
	}
	if strings.Contains(text, "hunter2") || !strings.Contains(text, "loadBalancerEnabled") ||
		!strings.Contains(text, "bad token ***") {
		t.Errorf("recorded: %s", text)
	}
}
