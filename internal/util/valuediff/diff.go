package valuediff

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
)

// maxDepth stops Diff in a cyclic value.
const maxDepth = 200

// Diff returns the patch that turns *before into *after. Both point to the same type; a nil before is its zero value.
func (c *Codec) Diff(before, after any) (string, error) {
	return (&encoder{Codec: c}).run(before, after)
}

// Dump is Diff from the zero value, but also preserves pointers that are shared or cyclic.
func (c *Codec) Dump(value any) (string, error) {
	return (&encoder{Codec: c, ids: map[any]int{}}).run(nil, value)
}

type encoder struct {
	*Codec
	out   []byte
	ids   map[any]int // by pointer; nil = pointers are not tracked
	depth int
	err   error
}

func (e *encoder) run(before, after any) (string, error) {
	now := reflect.ValueOf(after).Elem()
	e.value(copyOf(now.Type(), reflect.Indirect(reflect.ValueOf(before))), now)
	return string(e.out), e.err
}

func (e *encoder) write(text string) { e.out = append(e.out, text...) }

// separate writes a comma unless an object or array has just been opened.
func (e *encoder) separate() {
	if last := e.out[len(e.out)-1]; last != '{' && last != '[' {
		e.write(",")
	}
}

func (e *encoder) quote(text any) {
	quoted, _ := json.Marshal(text) // cannot fail for strings and bytes
	e.out = append(e.out, quoted...)
}

// value always writes a patch, and reports whether it changes anything.
func (e *encoder) value(old, now reflect.Value) bool {
	if e.depth++; e.depth > maxDepth {
		e.err = fmt.Errorf("cannot encode %s: the value is cyclic", now.Type())
	}
	defer func() { e.depth-- }()
	s, substituted := e.substitutes[now.Type()]
	switch {
	case e.err != nil:
		return false
	case (substituted || nilable(now.Kind())) && now.IsZero():
		e.write("null")
		return !old.IsZero()
	case substituted:
		return e.value(s.to(old), s.to(now)) || old.IsZero()
	}
	switch now.Kind() {
	case reflect.Struct:
		return e.structure(old, now)
	case reflect.Pointer:
		return e.pointer(old, now) || old.IsNil()
	case reflect.Slice:
		return e.list(old, now) || old.IsNil()
	case reflect.Array:
		return e.list(old, now)
	case reflect.Map:
		return e.mapping(old, now) || old.IsNil()
	case reflect.Interface:
		return e.dynamic(old.Elem(), now.Elem())
	case reflect.String:
		e.quote(now.String())
		return old.String() != now.String()
	default:
		e.scalar(now)
		return !identical(old, now)
	}
}

func (e *encoder) scalar(v reflect.Value) {
	switch {
	case v.Kind() == reflect.Bool:
		e.out = strconv.AppendBool(e.out, v.Bool())
	case v.CanInt():
		e.out = strconv.AppendInt(e.out, v.Int(), 10)
	case v.CanUint():
		e.out = strconv.AppendUint(e.out, v.Uint(), 10)
	case !v.CanFloat():
		e.err = fmt.Errorf("cannot encode %s", v.Type())
	case math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0):
		e.quote(fmt.Sprint(v.Float()))
	default:
		e.out = strconv.AppendFloat(e.out, v.Float(), 'g', -1, v.Type().Bits())
	}
}

// member writes "name":patch if the value changed or is required.
func (e *encoder) member(name string, old, now reflect.Value, required bool) bool {
	mark := len(e.out)
	e.separate()
	e.write(`"`)
	e.write(name)
	e.write(`":`)
	if !e.value(old, now) && !required {
		e.out = e.out[:mark]
	}
	return len(e.out) > mark
}

func (e *encoder) structure(old, now reflect.Value) (changed bool) {
	e.write("{")
	fields := e.fields(now.Type())
	for i := range fields {
		if a, b := field(old, &fields[i]), field(now, &fields[i]); !identical(a, b) {
			changed = e.member(fields[i].Name, a, b, false) || changed
		}
	}
	e.write("}")
	return changed
}

func (e *encoder) pointer(old, now reflect.Value) bool {
	base := copyOf(now.Type().Elem(), old.Elem())
	if e.ids == nil {
		return e.value(base, now.Elem())
	}
	id, seen := e.ids[now.Interface()]
	if !seen {
		id = len(e.ids)
		e.ids[now.Interface()] = id
	}
	e.write(`{"$id":` + strconv.Itoa(id))
	if !seen {
		e.member("value", base, now.Elem(), true)
	}
	e.write("}")
	return true
}

func (e *encoder) dynamic(old, now reflect.Value) bool {
	t := now.Type()
	if e.concrete[t.String()] != t {
		e.err = fmt.Errorf("cannot encode %s in an interface: the type is not registered", t)
	}
	if old.IsValid() && old.Type() != t {
		old = reflect.Value{}
	}
	e.write(`{"type":`)
	e.quote(t.String())
	e.write(`,"value":`)
	changed := e.value(copyOf(t, old), copyOf(t, now))
	e.write("}")
	return changed || !old.IsValid()
}

func (e *encoder) list(old, now reflect.Value) bool {
	if now.Kind() == reflect.Slice && now.Type().Elem().Kind() == reflect.Uint8 {
		e.quote(now.Bytes())
		return !bytes.Equal(old.Bytes(), now.Bytes())
	}
	empty, changed := zero(now.Type().Elem()), old.Len() != now.Len()
	if old.Len() == 0 {
		e.write("[")
		for i := range now.Len() {
			e.separate()
			e.value(empty, now.Index(i))
		}
		e.write("]")
		return changed
	}
	e.write(`{"len":` + strconv.Itoa(now.Len()))
	for i := range now.Len() {
		if i >= old.Len() {
			e.member(strconv.Itoa(i), empty, now.Index(i), true)
		} else if !identical(old.Index(i), now.Index(i)) {
			changed = e.member(strconv.Itoa(i), old.Index(i), now.Index(i), false) || changed
		}
	}
	e.write("}")
	return changed
}

// mapping writes [key, patch] for each new or changed entry and [key] for each deleted one, sorted by key.
func (e *encoder) mapping(old, now reflect.Value) (changed bool) {
	t, keys := now.Type(), map[string]reflect.Value{}
	for _, key := range append(old.MapKeys(), now.MapKeys()...) {
		text, err := e.Diff(nil, copyOf(t.Key(), key).Addr().Interface())
		if err != nil {
			e.err = err
		}
		keys[text] = key
	}
	e.write("[")
	for _, text := range slices.Sorted(maps.Keys(keys)) {
		mark := len(e.out)
		e.separate()
		e.write("[" + text)
		if a, b := old.MapIndex(keys[text]), now.MapIndex(keys[text]); b.IsValid() {
			e.write(",")
			if !e.value(copyOf(t.Elem(), a), copyOf(t.Elem(), b)) && a.IsValid() {
				e.out = e.out[:mark]
				continue
			}
		}
		e.write("]")
		changed = true
	}
	e.write("]")
	return changed
}
