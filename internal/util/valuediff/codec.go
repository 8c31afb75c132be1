// Package valuediff encodes the difference between two Go values as a JSON patch, and applies such patches. Unlike
// encoding/json it is lossless: it keeps unexported fields, non-finite floats and the difference between nil and
// empty. A field added to a type is therefore encoded without further code. docs/reference/recording.md describes the
// patches.
//
// Values must not be modified after they were encoded: memory that two values share counts as unchanged.
package valuediff

import (
	"fmt"
	"reflect"
	"sync"
	"unsafe"
)

// Codec holds the rules for special types. Configure it before its first use; it is then safe for concurrent use.
type Codec struct {
	// Skip names the fields that are left out. They keep their previous value when a patch is applied. May be nil.
	Skip func(owner reflect.Type, field reflect.StructField) bool
	// Patched is called with a pointer to every struct that a patch changed, to rebuild skipped fields. May be nil.
	Patched func(pointer any)

	substitutes map[reflect.Type]substitute
	concrete    map[string]reflect.Type
	fieldCache  sync.Map // reflect.Type -> []reflect.StructField
}

type substitute struct {
	plain reflect.Type
	to    func(reflect.Value) reflect.Value
	from  func(reflect.Value) (reflect.Value, error)
}

// Substitute makes c encode every T as a P. Neither function is called for the zero value of T.
func Substitute[T, P any](c *Codec, to func(T) P, from func(P) (T, error)) {
	if c.substitutes == nil {
		c.substitutes = map[reflect.Type]substitute{}
	}
	c.substitutes[reflect.TypeFor[T]()] = substitute{
		plain: reflect.TypeFor[P](),
		to: func(v reflect.Value) reflect.Value {
			var plain P
			if !v.IsZero() {
				plain = to(v.Interface().(T))
			}
			return reflect.ValueOf(&plain).Elem()
		},
		from: func(v reflect.Value) (reflect.Value, error) {
			value, err := from(v.Interface().(P))
			return reflect.ValueOf(&value).Elem(), err
		},
	}
}

// Register allows the types of the examples inside interface values.
func (c *Codec) Register(examples ...any) {
	if c.concrete == nil {
		c.concrete = map[string]reflect.Type{}
	}
	for _, example := range examples {
		t := reflect.TypeOf(example)
		c.concrete[t.String()] = t
	}
}

// Unsupported lists what patches of a type cannot carry without further rules: skipped fields, functions and channels,
// and interfaces, whose types must be registered. Tests use it to notice such a field when it is added.
func (c *Codec) Unsupported(types ...reflect.Type) (fields []string) {
	c.walk(types, func(reflect.Type, reflect.StructField) {}, func(name string) { fields = append(fields, name) })
	return fields
}

// EachField visits the fields that patches of the types can name.
func (c *Codec) EachField(visit func(owner reflect.Type, field reflect.StructField), types ...reflect.Type) {
	c.walk(types, visit, func(string) {})
}

func (c *Codec) walk(types []reflect.Type, encoded func(reflect.Type, reflect.StructField), unsupported func(string)) {
	seen := map[reflect.Type]bool{}
	var visit func(t reflect.Type, name string)
	visit = func(t reflect.Type, name string) {
		if s, ok := c.substitutes[t]; ok {
			t = s.plain
		}
		switch t.Kind() {
		case reflect.Map:
			visit(t.Key(), name)
			fallthrough
		case reflect.Pointer, reflect.Slice, reflect.Array:
			visit(t.Elem(), name)
		case reflect.Struct:
			if seen[t] {
				return
			}
			seen[t] = true
			for f := range t.Fields() {
				if name := fmt.Sprintf("%s.%s", t, f.Name); c.Skip != nil && c.Skip(t, f) {
					unsupported(name)
				} else {
					encoded(t, f)
					visit(f.Type, name)
				}
			}
		case reflect.Interface, reflect.Func, reflect.Chan, reflect.UnsafePointer, reflect.Complex64, reflect.Complex128:
			unsupported(name)
		default:
		}
	}
	for _, t := range types {
		visit(t, t.String())
	}
}

func (c *Codec) fields(t reflect.Type) []reflect.StructField {
	if cached, ok := c.fieldCache.Load(t); ok {
		return cached.([]reflect.StructField)
	}
	var fields []reflect.StructField
	for f := range t.Fields() {
		if f.Name != "_" && (c.Skip == nil || !c.Skip(t, f)) {
			fields = append(fields, f)
		}
	}
	c.fieldCache.Store(t, fields)
	return fields
}

// field returns a field of an addressable struct, settable even if it is unexported.
func field(v reflect.Value, f *reflect.StructField) reflect.Value {
	x := v.Field(f.Index[0])
	if x.CanSet() {
		return x
	}
	return reflect.NewAt(f.Type, x.Addr().UnsafePointer()).Elem()
}

// identical reports whether two addressable values have the same bits, without following pointers.
func identical(a, b reflect.Value) bool {
	size := a.Type().Size()
	return unsafe.String((*byte)(unsafe.Pointer(a.UnsafeAddr())), size) ==
		unsafe.String((*byte)(unsafe.Pointer(b.UnsafeAddr())), size)
}

// copyOf returns an addressable shallow copy of v, or a zero t if v is invalid.
func copyOf(t reflect.Type, v reflect.Value) reflect.Value {
	out := zero(t)
	if v.IsValid() {
		out.Set(v)
	}
	return out
}

func zero(t reflect.Type) reflect.Value { return reflect.New(t).Elem() }

func nilable(k reflect.Kind) bool {
	return k == reflect.Pointer || k == reflect.Slice || k == reflect.Map || k == reflect.Interface
}
