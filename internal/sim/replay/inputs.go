// Package replay records a running engine and answers two questions about a recording: whether the engine reproduces
// the recorded decisions (Verify), and how another balancer would have handled the recorded traffic (Compare).
//
// docs/record-replay.md has the limits of the comparison. Besides those, simulated moves run in turn at the recorded
// pace, and a broker whose CPU is too high for its traffic throughout can be a busy host or have costly bundles.
package replay

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/util/valuediff"
	"github.com/ballast-lb/ballast/modular"
	"github.com/ballast-lb/ballast/simple"
)

// events maps the event names of the file format to their types.
var events = map[string]reflect.Type{
	"Tick":      reflect.TypeFor[engine.Tick](),
	"Elected":   reflect.TypeFor[engine.Elected](),
	"Looked":    reflect.TypeFor[engine.Looked](),
	"Asked":     reflect.TypeFor[engine.Asked](),
	"Ended":     reflect.TypeFor[engine.Ended](),
	"Recounted": reflect.TypeFor[engine.Recounted](),
	"Stopping":  reflect.TypeFor[engine.Stopping](),
	"Left":      reflect.TypeFor[engine.Left](),
}

// strategyStates are the types that a balance.State can have.
var strategyStates = []any{&hindsight.State{}, &extensible.State{}, &modular.State{}, &simple.State{}}

// omitted lists the fields that are not recorded.
var omitted = map[reflect.Type][]string{
	reflect.TypeFor[balance.Snapshot](): {"brokers", "bundles", "names", "load", "annexSlot"}, // derived
	reflect.TypeFor[engine.Options]():   {"Manager", "Explain"},                               // rebuilt from the settings
	reflect.TypeFor[engine.Engine]():    {"o", "out"},                                         // recorded separately
	reflect.TypeFor[extensible.State](): {"selection"},                                        // a cache for one snapshot
}

var codec = newCodec()

func newCodec() *valuediff.Codec {
	c := &valuediff.Codec{
		Skip: func(owner reflect.Type, f reflect.StructField) bool {
			logIndex := owner == reflect.TypeFor[engine.Replay]() && !f.IsExported() // only the leader reads it
			return logIndex || slices.Contains(omitted[owner], f.Name)
		},
		Patched: func(pointer any) {
			if snap, ok := pointer.(*balance.Snapshot); ok {
				snap.Index()
			}
		},
	}
	c.Register(strategyStates...)
	valuediff.Substitute(c, error.Error, func(text string) (error, error) { return errors.New(text), nil })
	valuediff.Substitute(c, (*time.Location).String, time.LoadLocation)
	valuediff.Substitute(c, func(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) },
		func(text string) (time.Time, error) { return time.Parse(time.RFC3339Nano, text) })
	valuediff.Substitute(c, (*policy.Set).Definition, func(d policy.Definition) (*policy.Set, error) {
		return d.Set(), nil
	})
	return c
}

// observation is the recorded form of engine.Looked.
type observation struct {
	Event engine.Looked
	// SameBundles: the snapshot shares its Bundles with the previous one. Hindsight skips work in that case.
	SameBundles bool
}

// inputStream encodes or decodes the events of one engine. An observation is a patch of the previous one, any other
// event a patch of its zero value.
type inputStream struct {
	previous observation // reset by every Engine entry, so that each file stands alone
	bundles  []balance.Bundle
}

func snapshotOf(event engine.Event) *balance.Snapshot {
	if x, ok := event.(engine.Looked); ok && x.Look != nil {
		return x.Look.Snapshot
	}
	return nil
}

func (s *inputStream) encode(event engine.Event) (name, patch string, err error) {
	t := reflect.TypeOf(event)
	looked, ok := event.(engine.Looked)
	if !ok {
		pointer := reflect.New(t)
		pointer.Elem().Set(reflect.ValueOf(event))
		patch, err = codec.Diff(nil, pointer.Interface())
		return t.Name(), patch, err
	}
	looked.Config = balancerConfig(looked.Config)
	now := observation{Event: looked}
	if snap := snapshotOf(event); snap != nil {
		now.SameBundles = len(s.bundles) > 0 && len(s.bundles) == len(snap.Bundles) && &s.bundles[0] == &snap.Bundles[0]
		s.bundles = snap.Bundles
	}
	patch, err = codec.Diff(&s.previous, &now)
	s.previous = now
	return t.Name(), patch, err
}

// balancerConfig keeps the load balancing keys of the brokers' configuration. The other keys include credentials.
func balancerConfig(config map[string]string) map[string]string {
	if config == nil {
		return nil
	}
	kept := map[string]string{}
	for name, value := range config {
		if key, ok := settings.Lookup(name); ok && !key.Own() && !key.Secret {
			kept[name] = value
		}
	}
	return kept
}

// decode also returns the recorded fields that this build does not have.
func (s *inputStream) decode(name, patch string) (event engine.Event, unknown []string, err error) {
	t, ok := events[name]
	if !ok {
		return nil, nil, fmt.Errorf("unknown event %.40q; upgrade Ballast", name)
	}
	if t != reflect.TypeFor[engine.Looked]() {
		pointer := reflect.New(t)
		unknown, err = codec.Apply(pointer.Interface(), patch)
		return pointer.Elem().Interface().(engine.Event), unknown, err
	}
	unknown, err = codec.Apply(&s.previous, patch)
	looked := s.previous.Event
	if snapshotOf(looked) != nil {
		look, snap := *looked.Look, *looked.Look.Snapshot
		if !s.previous.SameBundles || s.bundles == nil {
			s.bundles = slices.Clone(snap.Bundles)
		}
		looked.Look, look.Snapshot, snap.Bundles = &look, &snap, s.bundles
	}
	return looked, unknown, err
}
