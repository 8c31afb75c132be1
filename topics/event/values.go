package event

import (
	"encoding/json/jsontext"
	"errors"
	"maps"
	"slices"
)

// A document lists its members once, for reading and for writing. Struct tags cannot say what Pulsar's mapper does:
// it tells null from absent, keeps the order of maps, and writes members that it derives from others.
type document interface {
	members() object
	reset() // to what an empty document means
}

// object is the members of a JSON object, in the order in which Pulsar writes them.
type object []member

// member is a name with its value: a pointer to a number, a flag or a string, a document, an object, a codec, or
// derived.
type member struct {
	name  string
	value any
}

// derived is a value that is written, but not read.
type derived struct{ value any }

// codec is a value that can be null.
type codec interface {
	read(*jsontext.Decoder) error
	write(*jsontext.Encoder) error
	null() bool
}

// optional is a document that is zero while a flag says that it is null.
type optional struct {
	value  document
	isNull *bool
}

func (o optional) null() bool                        { return *o.isNull }
func (o optional) write(out *jsontext.Encoder) error { return write(out, o.value) }

func (o optional) read(in *jsontext.Decoder) error {
	if *o.isNull = skipNull(in); *o.isNull {
		o.value.reset()
		return nil
	}
	return read(in, o.value)
}

// resource is optional for the usage of a resource, whose flag is in a set.
type resource struct {
	usage *ResourceUsage
	which Resource
	nulls *ResourceSet
}

func (r Resource) member(usage *ResourceUsage, nulls *ResourceSet) member {
	return member{r.String(), resource{usage, r, nulls}}
}

func (r resource) null() bool                        { return r.nulls.Has(r.which) }
func (r resource) write(out *jsontext.Encoder) error { return write(out, r.usage) }

func (r resource) read(in *jsontext.Decoder) error {
	if skipNull(in) {
		*r.usage, *r.nulls = ResourceUsage{}, r.nulls.With(r.which)
		return nil
	}
	*r.nulls = r.nulls.Without(r.which)
	return read(in, r.usage)
}

// hostUsage is a SystemResourceUsage that is nil if it is null.
type hostUsage struct{ usage **SystemResourceUsage }

func (h hostUsage) null() bool                        { return *h.usage == nil }
func (h hostUsage) write(out *jsontext.Encoder) error { return write(out, *h.usage) }

func (h hostUsage) read(in *jsontext.Decoder) error {
	if *h.usage = nil; skipNull(in) {
		return nil
	}
	*h.usage = new(SystemResourceUsage)
	return read(in, *h.usage)
}

// text is a string for which "" and null differ. empty may be nil: it is then never null, but "" is written as null.
type text struct {
	value *string
	empty *bool
}

func (t text) null() bool { return t.empty != nil && *t.value == "" && !*t.empty }

func (t text) write(out *jsontext.Encoder) error {
	if t.empty == nil && *t.value == "" {
		return out.WriteToken(jsontext.Null)
	}
	return write(out, t.value)
}

func (t text) read(in *jsontext.Decoder) error {
	null := in.PeekKind() == 'n'
	err := read(in, t.value)
	if t.empty != nil {
		*t.empty = !null && *t.value == ""
	}
	return err
}

// list is an array that is nil if it is null. An array of strings is a set, in which each counts once.
type list[T any] struct{ elements *[]T }

func (l list[T]) null() bool { return *l.elements == nil }

func (l list[T]) write(out *jsontext.Encoder) error {
	err := out.WriteToken(jsontext.BeginArray)
	for i := range *l.elements {
		err = errors.Join(err, write(out, &(*l.elements)[i]))
	}
	return errors.Join(err, out.WriteToken(jsontext.EndArray))
}

func (l list[T]) read(in *jsontext.Decoder) error {
	if *l.elements = nil; skipNull(in) {
		return nil
	}
	*l.elements = []T{}
	element, seen := new(T), map[string]bool{}
	return each(in, '[', "an array", func() error {
		name, inSet := any(element).(*string)
		if inSet && in.PeekKind() == 'n' {
			return expect(in, '"', "a string")
		}
		if err := read(in, element); err != nil || inSet && seen[*name] {
			return err
		}
		if *l.elements = append(*l.elements, *element); inSet {
			seen[*name] = true
		}
		return nil
	})
}

// table is a map that is nil if it is null. Entries that are null are left out, as Pulsar does when it writes.
type table[V any] struct{ entries *map[string]V }

func (t table[V]) null() bool { return *t.entries == nil }

func (t table[V]) write(out *jsontext.Encoder) error {
	err := out.WriteToken(jsontext.BeginObject)
	for _, key := range slices.Sorted(maps.Keys(*t.entries)) {
		err = errors.Join(err, write(out, &key), write(out, new((*t.entries)[key])))
	}
	return errors.Join(err, out.WriteToken(jsontext.EndObject))
}

func (t table[V]) read(in *jsontext.Decoder) error {
	if *t.entries = nil; skipNull(in) {
		return nil
	}
	*t.entries = map[string]V{}
	return eachMember(in, func(name []byte) error {
		key, value := string(name), new(V)
		if skipNull(in) {
			delete(*t.entries, key)
			return nil
		}
		err := read(in, value)
		(*t.entries)[key] = *value
		return err
	})
}

// ordered is a map that keeps the order of the document. As in Java, a repeated key has its last value at its first
// place.
type ordered[E any] struct {
	entries   *[]E
	parts     func(*E) (key *string, value any)
	skipsNull bool // entries that are null are left out
}

func (o ordered[E]) null() bool { return *o.entries == nil }

func (o ordered[E]) write(out *jsontext.Encoder) error {
	entry, err := new(E), out.WriteToken(jsontext.BeginObject)
	key, value := o.parts(entry)
	for _, *entry = range *o.entries {
		err = errors.Join(err, write(out, key), write(out, value))
	}
	return errors.Join(err, out.WriteToken(jsontext.EndObject))
}

func (o ordered[E]) read(in *jsontext.Decoder) error {
	if *o.entries = nil; skipNull(in) {
		return nil
	}
	*o.entries = []E{}
	var zero E
	entry, places := new(E), map[string]int{}
	key, value := o.parts(entry)
	return eachMember(in, func(name []byte) error {
		*entry = zero
		if *key = string(name); o.skipsNull && skipNull(in) {
			return nil
		}
		err := read(in, value)
		if at, again := places[*key]; again {
			(*o.entries)[at] = *entry
		} else {
			places[*key], *o.entries = len(*o.entries), append(*o.entries, *entry)
		}
		return err
	})
}

// readFunc is a value that is only looked at.
type readFunc func(*jsontext.Decoder) error

func (f readFunc) null() bool                      { return true }
func (f readFunc) write(*jsontext.Encoder) error   { return nil }
func (f readFunc) read(in *jsontext.Decoder) error { return f(in) }
