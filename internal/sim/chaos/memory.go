package chaos

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// keptOnPurpose are the maps whose entries outlive calmAfter by design, each with the rule that bounds it. Most of them
// wait for a broker to return under its name.
var keptOnPurpose = map[string]string{
	"guard.State.Lost":         "an entry ends after placement.LossMemory",
	"hindsight.State.Lost":     "likewise",
	"guard.State.Swings":       "an entry ends after the oscillation window",
	"guard.State.Trails":       "likewise",
	"guard.State.Moved":        "entries past their cooldown go when one is added",
	"engine.State.Arrivals":    "entries of a day ago go when one is added",
	"engine.State.Faults":      "likewise",
	"mover.Mover.brokers":      "entries of ten minutes ago go when one is added",
	"reassign.Writer.asked":    "the next write replaces it",
	"loadstate.History.Limits": "an entry ends at its Until",
}

// remembers returns the maps of a running instance that have a key with a departed broker or namespace in it, as
// package.Type.field, and notes what refers to each. It reads their memory, so every goroutine of the bubble must be
// blocked.
func (in *instance) remembers(departed []string) []string {
	p, service := in.current()
	if service == nil || len(departed) == 0 {
		return nil
	}
	s := search{departed: departed, seen: map[visit]bool{}, found: map[string]string{}}
	for _, root := range []any{p.cluster, p.views, service} {
		s.walk(reflect.ValueOf(root), "")
	}
	places := slices.Sorted(maps.Keys(s.found))
	for _, place := range places {
		in.run.note("%s has a departed name in %s", in.name, s.found[place])
	}
	return places
}

// search walks everything that can be reached from a value, except through closures and channels.
type search struct {
	departed []string
	seen     map[visit]bool
	path     []string          // the fields that lead to the present value
	found    map[string]string // the first path to each field
}

type visit struct {
	address uintptr
	of      reflect.Type
}

// walk searches a value that is in the named field.
func (s *search) walk(v reflect.Value, field string) {
	if kind := v.Kind(); kind == reflect.Pointer || kind == reflect.Map {
		if s.seen[visit{v.Pointer(), v.Type()}] {
			return
		}
		s.seen[visit{v.Pointer(), v.Type()}] = true
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		s.walk(v.Elem(), field)
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() > reflect.Complex128; i++ { // numbers hold no maps
			s.walk(v.Index(i), field)
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			s.entry(key, value, field)
		}
	case reflect.Struct:
		s.fields(v, field)
	}
}

func (s *search) fields(v reflect.Value, field string) {
	t := v.Type()
	switch {
	case t == reflect.TypeFor[sync.Map]() && v.CanAddr():
		for key, value := range (*sync.Map)(v.Addr().UnsafePointer()).Range {
			s.entry(reflect.ValueOf(key), reflect.ValueOf(value), field)
		}
	case isProduct(t):
		name, _, _ := strings.Cut(t.String(), "[")
		for i := range t.NumField() {
			field := name + "." + t.Field(i).Name
			s.path = append(s.path, field)
			s.walk(v.Field(i), field)
			s.path = s.path[:len(s.path)-1]
		}
	}
}

// isProduct reports whether a struct is Ballast's, and not the simulation's or a library's.
func isProduct(t reflect.Type) bool {
	return t.Name() == "" || strings.Contains(t.PkgPath(), "/ballast/") && !strings.Contains(t.PkgPath(), "/sim/")
}

func (s *search) entry(key, value reflect.Value, field string) {
	if keptOnPurpose[field] != "" {
		return
	}
	if key.Kind() == reflect.String &&
		slices.ContainsFunc(s.departed, func(name string) bool { return strings.Contains(key.String(), name) }) {
		s.found[field] = cmp.Or(s.found[field], strings.Join(s.path, " > "))
		return
	}
	s.walk(value, field)
}
