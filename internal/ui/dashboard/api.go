package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/danielgtaylor/huma/v2/sse"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
	"github.com/ballast-lb/ballast/internal/util/brokername"
)

const (
	keepAlive   = 15 * time.Second // between two signs of life on the event stream
	commandTime = 20 * time.Second
	prefix      = "/api/v1"
)

// api serves the documents under /api/v1, and says in /api/v1/openapi.json what they are.
type api struct {
	huma.API
	hub   *Hub
	o     Options
	order ordered
	gate  gate
}

// reply is a document as an answer.
type reply[T any] struct{ Body T }

// get makes an operation that only reads.
func get[I, T any](a *api, path, summary string, f func(context.Context, *I) (T, error)) {
	id := "get" + strings.NewReplacer("/", "-", "{", "", "}", "").Replace(path)
	addOperation(a, huma.Operation{OperationID: id, Method: http.MethodGet, Path: prefix + path, Summary: summary}, f)
}

func post[I, T any](a *api, path, id, summary string, f func(context.Context, *I) (T, error)) {
	addOperation(a, huma.Operation{OperationID: id, Method: http.MethodPost, Path: prefix + path, Summary: summary}, f)
}

// addOperation registers an operation. After a credential has expired only the status is served, which says so:
// other answers would be stale, and commands would time out.
func addOperation[I, T any](a *api, operation huma.Operation, f func(context.Context, *I) (T, error)) {
	huma.Register(a.API, operation, func(ctx context.Context, in *I) (*reply[T], error) {
		if now, _ := a.hub.Latest(); now.LockedOut() && operation.Path != prefix+"/now" {
			return nil, huma.Error503ServiceUnavailable(now.Verdict + " " + now.Detail)
		}
		out, err := f(ctx, in)
		return &reply[T]{out}, err
	})
}

// schemaPrefixes keeps the released schema names, which generated clients depend on, independent of package names.
var schemaPrefixes = map[string]string{"dashboard": "", "status": "", "loadreport": "Monitor"}

// schemaName names a type in the description: types of several packages have one name.
func schemaName(t reflect.Type, hint string) string {
	name := huma.DefaultSchemaNamer(t, hint)
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if at := strings.LastIndexByte(t.PkgPath(), '/'); at >= 0 {
		part := t.PkgPath()[at+1:]
		if prefix, ok := schemaPrefixes[part]; ok {
			return prefix + name
		}
		return strings.ToUpper(part[:1]) + part[1:] + name
	}
	return name
}

// number is how a plan.Number is written.
type number struct {
	Name  string `json:"name"`
	Value any    `json:"value" doc:"a number or a string"`
}

type nothing struct{}

func register(mux *router, h *Hub, o Options) {
	config := huma.DefaultConfig("Ballast", cmp.Or(o.Version, "unknown"))
	config.Info.Description = "Responses have the same format as the -o json output of the corresponding commands."
	config.OpenAPIPath, config.DocsPath, config.SchemasPath, config.CreateHooks = prefix+"/openapi", "", "", nil
	config.Components.Schemas = huma.NewMapRegistry("#/components/schemas/", schemaName)
	config.Components.Schemas.RegisterTypeAlias(reflect.TypeFor[plan.Number](), reflect.TypeFor[number]())
	config.Formats = map[string]huma.Format{"application/json": boundedJSON, "json": boundedJSON}
	config.Transformers = []huma.Transformer{shortenErrors}
	a := &api{API: humago.New(mux, config), hub: h, o: o}
	get(a, "/now", "Get the cluster status", func(ctx context.Context, _ *nothing) (status.Now, error) {
		now, _ := a.latest(ctx)
		return now, nil
	})
	sse.Register(a.API, huma.Operation{OperationID: "get-events", Method: http.MethodGet, Path: prefix + "/events",
		Summary: "Stream the cluster status on every change"}, map[string]any{"now": status.Now{}}, a.events)
	get(a, "/gate", "Check whether it is safe to restart a broker (ballast restart-gate)", a.restartGate)
	a.tables()
	a.topics()
	a.decisions()
	a.plans()
	post(a, "/commands", "command", "Send a command to the leader", a.command)
	if len(o.Stage) > 0 {
		post(a, "/stage/{deed}", "stage", "Inject a fault into the simulated cluster", a.stage)
	}
}

// latest is Hub.Latest for the user of a request.
func (a *api) latest(ctx context.Context) (status.Now, <-chan struct{}) {
	now, changed := a.hub.Latest()
	now.ReadOnly = a.o.Access.readOnly(whoAsks(ctx))
	return now, changed
}

// events sends every new document, until the client goes.
func (a *api) events(ctx context.Context, _ *nothing, send sse.Sender) {
	alive := time.NewTicker(keepAlive)
	defer alive.Stop()
	for {
		now, changed := a.latest(ctx)
		if send.Data(now) != nil {
			return
		}
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return
			case <-changed:
				waiting = false
			case <-alive.C:
				if send.Comment("alive") != nil {
					return
				}
			}
		}
	}
}

// errNothing is the answer while there is no snapshot of the cluster.
var errNothing = huma.Error503ServiceUnavailable("No cluster data yet. Try again in a few seconds.")

// getObserved is get for a document about the newest cycle with a snapshot.
func getObserved[I, T any](a *api, path, summary string, f func(*engine.Cycle, *I) (T, error)) {
	get(a, path, summary, func(_ context.Context, in *I) (out T, err error) {
		cy := a.hub.Last()
		if cy == nil {
			return out, errNothing
		}
		return f(cy, in)
	})
}

// whole puts the ids of brokers where somebody typed them as tables show them.
func (a *api) whole(names ...*string) error {
	cy := a.hub.Last()
	if cy == nil {
		return nil
	}
	ids := cy.Snapshot.BrokerIDs()
	for _, name := range names {
		id, err := brokername.Resolve("broker", *name, ids)
		if err != nil {
			return huma.Error422UnprocessableEntity(err.Error())
		}
		*name = id
	}
	return nil
}

type bundlesDocument struct {
	Total   int      `json:"total"` // how many there are with what was asked for
	Bundles []Listed `json:"bundles"`
}

func (a *api) tables() {
	get(a, "/brokers", "List brokers with their utilization and traffic",
		func(context.Context, *nothing) (BrokersDocument, error) { return a.hub.Brokers() })
	type bundlesAsked struct {
		Search string `query:"search" maxLength:"1000" doc:"part of a name, or a topic"`
		Broker string `query:"broker" maxLength:"300" doc:"host:port of the owner"`
		Sort   string `query:"sort" enum:"throughput,rate,topics,name,owner" default:"throughput"`
		Offset int    `query:"offset" minimum:"0"`
		Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
	}
	getObserved(a, "/bundles", "List bundles, one page at a time",
		func(cy *engine.Cycle, in *bundlesAsked) (bundlesDocument, error) {
			if err := a.whole(&in.Broker); err != nil {
				return bundlesDocument{}, err
			}
			rows := a.order.bundles(cy.Snapshot, wanted{Search: in.Search, Broker: in.Broker, Sort: in.Sort})
			part := rows[min(in.Offset, len(rows)):min(in.Offset+in.Limit, len(rows))]
			return bundlesDocument{len(rows), a.hub.listed(cy.Snapshot, part)}, nil
		})
	getObserved(a, "/policies", "Describe the placement policies that apply to a broker",
		func(cy *engine.Cycle, in *one) ([]string, error) {
			if err := a.whole(&in.Broker); err != nil {
				return nil, err
			}
			return bound(cy.Snapshot, in.Broker), nil
		})
	type searched struct {
		Text string `query:"q" minLength:"1" maxLength:"1000"`
	}
	getObserved(a, "/search", "Search brokers and bundles by substring, or find a topic's bundle",
		func(cy *engine.Cycle, in *searched) ([]Found, error) {
			return append([]Found{}, search(cy.Snapshot, in.Text)...), nil
		})
}

type one struct {
	Broker string `query:"broker" required:"true" maxLength:"300" doc:"host:port"`
}

// planned gives the response of /plan its released schema name.
type planned status.Plan

// Assumed is what the page Plan assumes.
type Assumed struct {
	Lose    []string          `json:"lose,omitempty" maxItems:"1000" doc:"brokers to remove, host:port"`
	Add     int               `json:"add,omitempty" minimum:"0" maximum:"1000" doc:"number of empty brokers to add"`
	Traffic float64           `json:"traffic,omitempty" minimum:"0" maximum:"1000000" doc:"traffic multiplier; default 1"`
	Set     map[string]string `json:"set,omitempty" maxProperties:"100" doc:"settings of the strategy, such as ballastBalanceTolerance"`
}

func (a *api) plans() {
	type period struct {
		Measure string `query:"measure" enum:"usage,throughput,messages,latency" default:"usage"`
		Broker  string `query:"broker" maxLength:"300" doc:"host:port; returns the last hour of its bundles' traffic"`
		From    int64  `query:"from" doc:"Unix ms"`
		Until   int64  `query:"until" doc:"Unix ms; 0 = now"`
	}
	get(a, "/loads", "Get up to five weeks of broker load history, or the bundle history of one broker",
		func(_ context.Context, in *period) (loadsDocument, error) {
			return a.hub.loads(in.Measure, in.Broker, in.From, in.Until), nil
		})
	type carried struct {
		Broker string `query:"broker" required:"true" maxLength:"300" doc:"host:port"`
		At     int64  `query:"at" doc:"Unix ms; bundle history covers one hour"`
		Limit  int    `query:"limit" minimum:"1" maximum:"100" default:"3"`
	}
	get(a, "/heaviest", "List a broker's busiest bundles at a given time",
		func(_ context.Context, in *carried) (carriedDocument, error) {
			return a.hub.carried(in.Broker, in.At, in.Limit)
		})
	getObserved(a, "/plan", "Get the latest plan (ballast plan)", func(cy *engine.Cycle, _ *nothing) (planned, error) {
		return planned(*a.hub.plan(cy)), nil
	})
	getObserved(a, "/plan/text", "Get the latest plan as ballast plan prints it", a.planText)
	getObserved(a, "/drain", "Plan the drain of a broker, as a dry run (ballast drain)",
		func(cy *engine.Cycle, in *one) (drain.Plan, error) {
			if err := a.whole(&in.Broker); err != nil {
				return drain.Plan{}, err
			}
			return operate.Drain{Broker: in.Broker}.Plan(cy.Snapshot, a.hub.about.Limits, a.hub.log.state().Drains), nil
		})
	post(a, "/plan", "project",
		"Project load and moves for a scenario, as a dry run (ballast whatif)", a.project)
}

type assumed struct{ Body Assumed }

type projection struct {
	whatif.Projection
	Answer string `json:"answer" doc:"whether the load fits, as ballast whatif says it"`
	Takes  int64  `json:"takes,omitempty" doc:"estimated duration of the planned moves in ms"`
}

const planningKeys = "ballastStrategy, ballastRepairs, ballastBalance... or loadBalancer... keys"

// plansWith reports whether a projection honors a setting.
func plansWith(key string) bool {
	return key == "ballastStrategy" || key == "ballastRepairs" || strings.HasPrefix(key, "ballastBalance") ||
		strings.HasPrefix(key, "loadBalance")
}

func (a *api) project(ctx context.Context, in *assumed) (out projection, err error) {
	cy := a.hub.Last()
	if cy == nil {
		return out, errNothing
	}
	for _, key := range slices.Sorted(maps.Keys(in.Body.Set)) {
		if len(key)+len(in.Body.Set[key]) > maxSetting {
			return out, huma.Error422UnprocessableEntity(
				fmt.Sprintf("%s is too long: a key and its value can have %d bytes together", key, maxSetting))
		}
		if !plansWith(key) {
			return out, huma.Error422UnprocessableEntity(key + " cannot be overridden here; use " + planningKeys)
		}
	}
	for i := range in.Body.Lose {
		if err := a.whole(&in.Body.Lose[i]); err != nil {
			return out, err
		}
	}
	drains := a.hub.log.state().Drains
	s := whatif.Scenario{Lose: in.Body.Lose, Add: in.Body.Add, Traffic: in.Body.Traffic, Brief: true,
		Drained: slices.Sorted(maps.Keys(drains)), Goal: a.hub.about.goal()}
	now, _ := a.hub.Latest()
	s.Reassigns = now.Balancer == "ballast" && now.Pause == nil
	if cy.Plan.Strategy != "" && len(in.Body.Set) == 0 {
		s.Present = &whatif.Planned{Plan: cy.Plan, LeftOut: cy.LeftOut}
	}
	if err := whatif.Check(cy.Snapshot, s); err != nil {
		return out, huma.Error422UnprocessableEntity(err.Error())
	}
	ctx, cancel := context.WithTimeout(ctx, projectionTime)
	defer cancel()
	s.Canceled = ctx.Done()
	if out.Projection, err = a.o.Engine.Project(cy.Snapshot, s, in.Body.Set); err != nil {
		return out, huma.Error422UnprocessableEntity(err.Error())
	}
	if ctx.Err() != nil {
		return projection{}, huma.Error422UnprocessableEntity(fmt.Sprintf(
			"the scenario takes longer than %v to plan: assume a smaller change, or run ballast whatif", projectionTime))
	}
	out.Answer, out.Takes = opstext.Fits(out.Projection), a.hub.takes(out.Plan.Decisions)
	return out, nil
}
