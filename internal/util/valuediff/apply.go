package valuediff

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Apply patches *target. It copies what it changes, so values that share memory with *target stay intact. It returns
// the fields of the patch that the types do not have, as "package.Type.Field".
func (c *Codec) Apply(target any, patch string) (unknown []string, err error) {
	in := json.NewDecoder(strings.NewReader(patch))
	in.UseNumber()
	var tree any
	if err := in.Decode(&tree); err != nil {
		return nil, fmt.Errorf("invalid patch: %w", err)
	}
	d := &decoder{Codec: c, pointers: map[pointerID]reflect.Value{}, unknown: map[string]bool{}}
	err = d.value(reflect.ValueOf(target).Elem(), tree)
	return slices.Sorted(maps.Keys(d.unknown)), err
}

type decoder struct {
	*Codec
	pointers map[pointerID]reflect.Value
	unknown  map[string]bool
}

type pointerID struct {
	id json.Number
	to reflect.Type
}

func mismatch(v reflect.Value) error { return fmt.Errorf("the patch does not fit %s", v.Type()) }

func (d *decoder) value(v reflect.Value, patch any) error {
	if patch == nil {
		v.SetZero()
		return nil
	}
	if s, ok := d.substitutes[v.Type()]; ok {
		plain := s.to(v)
		if err := d.value(plain, patch); err != nil {
			return err
		}
		restored, err := s.from(plain)
		v.Set(restored)
		return err
	}
	object, isObject := patch.(map[string]any)
	array, isArray := patch.([]any)
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		return d.pointer(v, patch)
	case kind == reflect.Struct && isObject:
		return d.structure(v, object)
	case kind == reflect.Interface && isObject:
		return d.dynamic(v, object)
	case kind == reflect.Map && isArray:
		return d.mapping(v, array)
	case kind == reflect.Slice && isArray:
		return d.newList(v, array)
	case (kind == reflect.Slice || kind == reflect.Array) && isObject:
		return d.list(v, object)
	case isObject || isArray:
		return mismatch(v)
	}
	return setScalar(v, fmt.Sprint(patch))
}

func setScalar(v reflect.Value, text string) error {
	switch {
	case v.Kind() == reflect.String:
		v.SetString(text)
		return nil
	case v.Kind() == reflect.Bool:
		x, err := strconv.ParseBool(text)
		v.SetBool(x)
		return err
	case v.CanInt():
		x, err := strconv.ParseInt(text, 10, v.Type().Bits())
		v.SetInt(x)
		return err
	case v.CanUint():
		x, err := strconv.ParseUint(text, 10, v.Type().Bits())
		v.SetUint(x)
		return err
	case v.CanFloat():
		x, err := strconv.ParseFloat(text, v.Type().Bits())
		v.SetFloat(x)
		return err
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		x, err := base64.StdEncoding.DecodeString(text)
		v.SetBytes(x)
		return err
	}
	return mismatch(v)
}

func (d *decoder) structure(v reflect.Value, object map[string]any) error {
	fields := d.fields(v.Type())
	for i := range fields {
		f := &fields[i]
		if patch, ok := object[f.Name]; ok {
			if err := d.value(field(v, f), patch); err != nil {
				return fmt.Errorf("%s: %w", f.Name, err)
			}
			delete(object, f.Name)
		}
	}
	for name := range object {
		d.unknown[v.Type().String()+"."+name] = true
	}
	if d.Patched != nil {
		d.Patched(v.Addr().Interface())
	}
	return nil
}

func (d *decoder) pointer(v reflect.Value, patch any) error {
	target := copyOf(v.Type().Elem(), v.Elem())
	object, _ := patch.(map[string]any)
	id, tracked := object["$id"].(json.Number)
	if !tracked {
		v.Set(target.Addr())
		return d.value(target, patch)
	}
	key := pointerID{id, v.Type()}
	if shared, ok := d.pointers[key]; ok {
		target = shared
	}
	d.pointers[key] = target
	v.Set(target.Addr())
	if content, ok := object["value"]; ok {
		return d.value(target, content)
	}
	return nil
}

func (d *decoder) dynamic(v reflect.Value, object map[string]any) error {
	name, _ := object["type"].(string)
	t, ok := d.concrete[name]
	if !ok || !t.AssignableTo(v.Type()) {
		return fmt.Errorf("unknown type %.80q", name)
	}
	content := zero(t)
	if !v.IsNil() && v.Elem().Type() == t {
		content.Set(v.Elem())
	}
	err := d.value(content, object["value"])
	v.Set(content)
	return err
}

func (d *decoder) newList(v reflect.Value, array []any) error {
	v.Set(reflect.MakeSlice(v.Type(), len(array), len(array)))
	for i, patch := range array {
		if err := d.value(v.Index(i), patch); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) list(v reflect.Value, object map[string]any) error {
	length, err := strconv.Atoi(fmt.Sprint(object["len"]))
	delete(object, "len")
	if err != nil || length < 0 || length > v.Len()+len(object) { // every added element is in the patch
		return mismatch(v)
	}
	if v.Kind() == reflect.Slice {
		resized := reflect.MakeSlice(v.Type(), length, length)
		reflect.Copy(resized, v)
		v.Set(resized)
	}
	for index, patch := range object {
		i, err := strconv.Atoi(index)
		if err != nil || i < 0 || i >= v.Len() {
			return mismatch(v)
		}
		if err := d.value(v.Index(i), patch); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) mapping(v reflect.Value, changes []any) error {
	t := v.Type()
	out := reflect.MakeMapWithSize(t, v.Len())
	for key, value := range v.Seq2() {
		out.SetMapIndex(key, value)
	}
	v.Set(out)
	for _, change := range changes {
		pair, _ := change.([]any)
		if len(pair) == 0 {
			return mismatch(v)
		}
		key, value := zero(t.Key()), reflect.Value{} // an invalid value deletes the key
		err := d.value(key, pair[0])
		if err == nil && len(pair) > 1 {
			value = copyOf(t.Elem(), out.MapIndex(key))
			err = d.value(value, pair[1])
		}
		if err != nil {
			return err
		}
		out.SetMapIndex(key, value)
	}
	return nil
}
