package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ops/rollout"
	"github.com/ballast-lb/ballast/internal/ops/tail"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
)

var release = flag.String("release", "", "record the current interface as testdata/released/`NAME`.txt")

// removed has the names that the manual of 1.4.0 does not show, by subject. docs/upgrade.md has the step for each.
var removed = surface{
	"command ballast run":    {"--via:string"},
	"command ballast demo":   {"--cycles:int", "--pause:duration"},
	"command ballast drain":  {"--beside-leader:bool"},
	"command ballast move":   {"--beside-leader:bool"},
	"command ballast split":  {"--beside-leader:bool"},
	"command ballast unload": {"--beside-leader:bool"},
	"codes K":                {"KEY_DEPRECATED"},
}

// TestReleasedInterface fails if a name that users' scripts, files or dashboards rely on has disappeared. Each file in
// testdata/released has lines of "subject<TAB>names". Add a file for each release; never edit one.
func TestReleasedInterface(t *testing.T) {
	s := surface{}
	s.command(newRoot(&app{}))
	s.settings()
	s.metrics(t)
	s.routes(t)
	s.outputs(t)
	s.literals(t)
	s.chart(t)
	if *release != "" {
		var text strings.Builder
		for _, subject := range slices.Sorted(maps.Keys(s)) {
			slices.Sort(s[subject])
			fmt.Fprintf(&text, "%s\t%s\n", subject, strings.Join(slices.Compact(s[subject]), " "))
		}
		noError(t, os.WriteFile("testdata/released/"+*release+".txt", []byte(text.String()), 0o644))
	}
	files, _ := filepath.Glob("testdata/released/*.txt")
	if len(files) == 0 {
		t.Fatal("no release is recorded")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		noError(t, err)
		for line := range strings.Lines(string(text)) {
			subject, names, _ := strings.Cut(line, "\t")
			for _, name := range strings.Fields(names) {
				if !slices.Contains(s[subject], name) && !slices.Contains(removed[subject], name) {
					t.Errorf("%s: %s no longer has %s", filepath.Base(file), subject, name)
				}
			}
		}
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// surface is the program's interface: names by subject.
type surface map[string][]string

func (s surface) add(subject string, names ...string) { s[subject] = append(s[subject], names...) }

func (s surface) command(cmd *cobra.Command) {
	subject := "command " + cmd.CommandPath()
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		s.add(subject, "--"+f.Name+":"+f.Value.Type())
		if f.Shorthand != "" {
			s.add(subject, "-"+f.Shorthand+":"+f.Name)
		}
	})
	for _, sub := range cmd.Commands() {
		s.add(subject, append([]string{sub.Name()}, sub.Aliases...)...)
		s.command(sub)
	}
}

func (s surface) settings() {
	for _, k := range slices.Concat(settings.Keys(), settings.BallastKeys()) {
		s.add("setting "+k.Name, slices.Concat([]string{string(k.Type)}, strings.Fields(k.Alias), k.OneOf)...)
	}
}

func (s surface) metrics(t *testing.T) {
	row := regexp.MustCompile("(?m)^\\| `(\\w+)` \\| (\\S*) \\|")
	for _, m := range row.FindAllStringSubmatch(metricsReference(t), -1) {
		s.add("metric "+m[1], strings.Split(strings.Trim("cluster,"+m[2], ","), ",")...)
	}
}

// jsonSchema is the part of a JSON schema that names fields.
type jsonSchema struct {
	Ref                  string `json:"$ref"`
	Type                 any
	Properties           map[string]jsonSchema
	Items                *jsonSchema
	AdditionalProperties json.RawMessage
	OneOf                []jsonSchema
}

// fields adds every field below a schema by its path, so that Go types can be renamed and moved.
func (s surface) fields(path string, x jsonSchema, all map[string]jsonSchema) {
	if x.Ref != "" {
		x = all[filepath.Base(x.Ref)]
	}
	if _, reason := x.Properties["numbers"]; reason && strings.Contains(path, ".") {
		return // listed once, as "json reason"
	}
	var values jsonSchema
	if json.Unmarshal(x.AdditionalProperties, &values) == nil {
		x.Items = &values
	}
	if x.Items != nil {
		s.fields(path+"[]", *x.Items, all)
	}
	for _, choice := range x.OneOf {
		s.fields(path, choice, all)
	}
	for name, field := range x.Properties {
		kind, _ := field.Type.(string)
		if nullable, ok := field.Type.([]any); ok {
			kind = nullable[0].(string)
		}
		s.add(path, strings.TrimSuffix(name+":"+kind, ":"))
		s.fields(path+"."+name, field, all)
	}
}

func (s surface) routes(t *testing.T) {
	hub, probes := dashboard.NewHub(dashboard.About{Mode: engine.Govern}), http.NewServeMux()
	addProbes(probes, hub.Latest)
	handler := dashboard.Handler(hub, dashboard.Options{Probes: probes, Metrics: promhttp.Handler()})
	get := func(path string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)
		r.RemoteAddr = "127.0.0.1:1"
		handler.ServeHTTP(w, r)
		return w
	}
	for _, page := range strings.Fields("/ /now /map /decisions /plan /brokers /bundles /metrics /healthz /readyz") {
		if get(page).Code < 400 {
			s.add("route "+page, "get")
		}
	}
	type body struct {
		Content map[string]struct{ Schema jsonSchema }
	}
	var api struct {
		Components struct{ Schemas map[string]jsonSchema }
		Paths      map[string]map[string]struct {
			Parameters  []struct{ Name string }
			RequestBody body
			Responses   map[string]body
		}
	}
	noError(t, json.Unmarshal(get("/api/v1/openapi.json").Body.Bytes(), &api))
	for path, methods := range api.Paths {
		for method, op := range methods {
			s.add("route "+path, method)
			for _, p := range op.Parameters {
				s.add("route "+path, "?"+p.Name)
			}
			for part, b := range map[string]body{"request": op.RequestBody, "response": op.Responses["200"]} {
				for _, c := range b.Content {
					s.fields("json "+path+" "+part, c.Schema, api.Components.Schemas)
				}
			}
		}
	}
}

// outputs adds what commands print with -o json.
func (s surface) outputs(t *testing.T) {
	registry := huma.NewMapRegistry("#/", func(of reflect.Type, _ string) string {
		return strings.TrimLeft(of.String(), "*")
	})
	for name, document := range map[string]any{
		"brokers": brokersDocument{}, "bundles": bundlesDocument{}, "config": configOutput{}, "doctor": diagnosis{},
		"explain": explained{}, "log": engine.Record{}, "manager show": managerDocument{}, "manager check": migrate.Check{},
		"manager switch": operate.Switched{}, "migrate": migrate.Migration{}, "move": operate.Result{},
		"plan": status.Plan{}, "restart-gate": drain.Opening{}, "rollout": rollout.Plan{}, "tail": tail.Event{},
		"scoreboard": scoreboard.Score{}, "whatif": whatif.Projection{}, "reason": plan.Reason{},
	} {
		ref := registry.Schema(reflect.TypeOf(document), true, "").Ref
		text, err := json.Marshal(registry.Map())
		noError(t, err)
		var all map[string]jsonSchema
		noError(t, json.Unmarshal(text, &all))
		s.fields("json "+name, jsonSchema{Ref: ref}, all)
	}
}

var codeLiteral = regexp.MustCompile(`(?:ID:|Code:|Code\{|Error,|Warning,|note\()\s*"([A-Z][A-Z0-9_]+)"`)

// literals adds the reason codes, which have no registry to ask.
func (s surface) literals(t *testing.T) {
	noError(t, filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range codeLiteral.FindAllStringSubmatch(string(text), -1) {
			s.add("codes "+m[1][:1], m[1])
		}
		return err
	}))
}

func (s surface) chart(t *testing.T) {
	text, err := os.ReadFile("../../deploy/chart/values.yaml")
	noError(t, err)
	var values any
	noError(t, yaml.Unmarshal(text, &values))
	var walk func(string, any)
	walk = func(path string, v any) {
		m, _ := v.(map[string]any)
		for key, value := range m {
			s.add(path, key)
			walk(path+"."+key, value)
		}
	}
	walk("chart values", values)
}
