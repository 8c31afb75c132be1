package drive_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// exception says on which clusters a snapshot field is not filled in contractScenario, and why.
type exception struct {
	on  []simulate.Kind
	why string
}

var (
	allKinds = []simulate.Kind{simulate.Extensible, simulate.Modular, simulate.Simple}
	sources  = map[string]struct {
		kind      simulate.Kind
		tableView string // "" = the default
	}{
		"Extensible":    {kind: simulate.Extensible},
		"MetadataStore": {simulate.Extensible, "ServiceUnitStateMetadataStoreTableViewImpl"},
		"Modular":       {kind: simulate.Modular},
		"Simple":        {kind: simulate.Simple},
	}

	byEngine = exception{allKinds, "the engine derives it after the observation"}
)

const ofOtherStrategies = "only the strategies of Modular and Simple read it"

func except(why string, on ...simulate.Kind) exception { return exception{on, why} }

// exceptions are the fields that decisions must not expect of a source. The simulator has to leave them empty too, so
// that no rule works only there.
var exceptions = map[string]exception{
	"Snapshot.Stays":       byEngine,
	"Snapshot.Pinned":      byEngine,
	"Snapshot.Drained":     byEngine,
	"Snapshot.Maintenance": byEngine,
	"Snapshot.Preview":     byEngine,
	"Broker.Losses":        byEngine,
	"Broker.LostAt":        byEngine,

	"Snapshot.Costs":       except("only bundles that are about to move are searched; see connect's tests", allKinds...),
	"Broker.Waits":         except("only topics that wait or are checked are listed; see prober's tests", allKinds...),
	"Snapshot.Exclusive":   except("only older recordings have it", allKinds...),
	"Bundle.NonPersistent": except("brokers do not tell which kinds of topics were looked up", allKinds...),

	"Broker.Local":         except(ofOtherStrategies, simulate.Extensible),
	"Broker.Report":        except(ofOtherStrategies, simulate.Extensible),
	"Broker.TimeAverage":   except(ofOtherStrategies, simulate.Extensible),
	"Bundle.Data":          except(ofOtherStrategies, simulate.Extensible),
	"Broker.Estimated":     except("load reports are read on demand", simulate.Modular, simulate.Simple),
	"BrokerLoad.Estimated": except("load reports are read on demand", simulate.Modular, simulate.Simple),
	"Bundle.Heading":       except("only Extensible names the destination of a move", simulate.Modular, simulate.Simple),
}

// TestSnapshotContract observes one scenario twice: through the admin client and the sources that `ballast run` uses,
// and through the simulator's shortcuts. Every snapshot field must be filled by the former or be an exception.
func TestSnapshotContract(t *testing.T) {
	for name, source := range sources {
		kind := source.kind
		build := func() scenario.Scenario {
			s := contractScenario(kind)
			if source.tableView != "" {
				s.Config.Settings.LoadManagerServiceUnitStateTableViewClassName = source.tableView
			}
			return s
		}
		t.Run(name, func(t *testing.T) {
			real, simulated := filled{}, filled{}
			synctest.Test(t, func(t *testing.T) {
				s := build()
				stop := govern(t, runLive(t, s), "leader", real.step)
				time.Sleep(s.Duration)
				must(t, stop())
			})
			_, err := drive.Shipped{Kind: kind, Stepped: simulated.step,
				Wrap: func(e *simulate.Embedded) connect.SimulatedCluster { return checked{e} },
			}.Run(t.Context(), build())
			if err != nil {
				t.Fatal(err)
			}
			for _, field := range snapshotFields() {
				switch declared := slices.Contains(exceptions[field].on, kind); {
				case !declared && !real[field]:
					t.Errorf("no real source fills %s. Fill it in internal/pulsar (if only some event does, add that to "+
						"contractScenario, and its admin API to inProcess), or add it to exceptions", field)
				case declared && real[field]:
					t.Errorf("%s is filled now. Remove this kind of cluster from its entry in exceptions", field)
				case declared && simulated[field]:
					t.Errorf("only the simulator fills %s (%s). Leave it empty there, or fill it in internal/pulsar", field,
						exceptions[field].why)
				}
			}
		})
	}
	for field := range exceptions {
		if !slices.Contains(snapshotFields(), field) {
			t.Errorf("%s does not exist. Remove it from exceptions", field)
		}
	}
}

// snapshotFields names the exported fields of a snapshot and of its elements, as in "Broker.ID".
func snapshotFields() (names []string) {
	for _, x := range []any{balance.Snapshot{}, balance.Broker{}, balance.BrokerLoad{}, balance.Bundle{}} {
		t := reflect.TypeOf(x)
		for _, f := range reflect.VisibleFields(t) {
			if f.IsExported() {
				names = append(names, t.Name()+"."+f.Name)
			}
		}
	}
	return names
}

// filled has the fields that were not empty in some observation of a leader.
type filled map[string]bool

func (f filled) step(_ *engine.Engine, _ time.Time, e engine.Event, _ engine.Effects) {
	if x, ok := e.(engine.Looked); ok && x.Err == nil {
		f.note(reflect.ValueOf(*x.Look.Snapshot))
	}
}

func (f filled) note(v reflect.Value) {
	for i := range v.NumField() {
		field, value := v.Type().Field(i), v.Field(i)
		list := value.Kind() == reflect.Slice || value.Kind() == reflect.Map
		if !field.IsExported() || value.IsZero() || list && value.Len() == 0 {
			continue
		}
		f[v.Type().Name()+"."+field.Name] = true
		if value.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct {
			for k := range value.Len() {
				f.note(value.Index(k))
			}
		}
	}
}

// unhealthyBroker fails its health check in contractScenario.
var unhealthyBroker = fourCores(3).ID

// contractScenario has every event that fills a field: a broker that has not published its load, an unhealthy one, a
// surge whose relief takes several cycles, and a broker that stops answering.
func contractScenario(kind simulate.Kind) scenario.Scenario {
	set := settings.Defaults()
	set.LoadBalancerReportUpdateMaxIntervalMinutes = 1
	timing := simulate.DefaultTiming
	timing.Close, timing.Load = 8*time.Second, 8*time.Second
	s := scenario.Scenario{Settle: 3 * time.Minute, Duration: 4 * time.Minute, Every: time.Hour,
		Config: simulate.Config{Kind: kind, Start: bubbleStart, Settings: set, Timing: timing,
			Cost: simulate.Cost{CPUPerMB: 4, HeapFloor: 0.2, HeapCeiling: 0.9}}}
	for i := range 5 {
		b, ns := fourCores(i), simulate.Namespace{Name: "shop/" + string(rune('a'+i))}
		for range 4 {
			ns.Bundles = append(ns.Bundles, simulate.Bundle{Traffic: simulate.Messages(5000, 1000), NumTopics: 2, Owner: b.ID})
		}
		s.Config.Brokers, s.Config.Namespaces = append(s.Config.Brokers, b), append(s.Config.Namespaces, ns)
	}
	quiet := fourCores(4).ID
	s.Changes = []scenario.Change{
		{After: -s.Settle, Do: func(c *simulate.Cluster) error { return c.Mute(quiet, kind == simulate.Extensible) }},
		{After: 90 * time.Second, Do: func(c *simulate.Cluster) error { return c.Scale("shop/a", 2.7) }},
		{After: 200 * time.Second, Do: func(c *simulate.Cluster) error { return c.Freeze(quiet) }},
	}
	return s
}

// checked gives a simulated cluster health checks and latencies.
type checked struct{ *simulate.Embedded }

func (checked) Healthy(_ context.Context, broker string) error {
	if broker == unhealthyBroker {
		return errors.New("no bookie")
	}
	return nil
}

func (checked) Counters(context.Context, string) (cluster.Counters, error) {
	return cluster.Counters{Latency: 5}, nil
}
