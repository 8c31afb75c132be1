package event

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/ballast-lb/ballast/internal/util/jsonfloat"
)

// MaxPayload is the largest document that is decoded, in bytes. Pulsar's own limit for a message is 5 MiB by default.
const MaxPayload = 32 << 20

// Error says why a document was not decoded.
type Error struct {
	Document string // what was decoded, such as "BrokerLoadData"
	Field    string // where in the document, such as "cpu.usage"; "" = the document itself
	Value    string // what stands there, shortened
	Want     string // what would be right
	Offset   int    // of the value, in bytes from the start of the document
}

func (e *Error) Error() string {
	field := ""
	if e.Field != "" {
		field = " field " + e.Field + ":"
	}
	return fmt.Sprintf("%s:%s %s (at byte %d) is not %s", e.Document, field, e.Value, e.Offset, e.Want)
}

// Decode decodes one document, such as the payload of a message on a load topic. Unlike UnmarshalJSON it also refuses a
// payload that is empty (a tombstone has no value) or null. Errors are of type *Error.
//
//	load, err := event.Decode[event.BrokerLoadData](message.Payload)
func Decode[T any, P interface {
	*T
	json.Unmarshaler
}](payload []byte) (T, error) {
	var v T
	if isNull(payload) {
		return v, &Error{Document: reflect.TypeFor[T]().Name(), Value: shorten(payload), Want: "an object"}
	}
	err := P(&v).UnmarshalJSON(payload)
	return v, err
}

func isNull(text []byte) bool { return string(bytes.TrimSpace(text)) == "null" }

// lenient are the options under which JSON is read and written as by Jackson: the last of two equal names counts, and
// half of a surrogate pair is no error.
var lenient = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

// root lets the json package read and write a value as a whole document.
type root struct{ value any }

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (r *root) UnmarshalJSONFrom(in *jsontext.Decoder) error { return read(in, r.value) }

// unmarshal decodes a document. By the convention of encoding/json, null leaves it as it is.
func unmarshal(text []byte, to document) error {
	if isNull(text) {
		return nil
	}
	return decode(reflect.TypeOf(to).Elem().Name(), text, to)
}

// decode reads a text into a value of a member. name is the Document of its errors.
func decode(name string, text []byte, to any) error {
	if len(text) > MaxPayload {
		return &Error{Document: name, Value: fmt.Sprintf("a payload of %d bytes", len(text)),
			Want: fmt.Sprintf("allowed: the limit is %d bytes", MaxPayload)}
	}
	if !utf8.Valid(text) {
		return &Error{Document: name, Value: shorten(text), Want: "UTF-8"}
	}
	err := json.Unmarshal(text, &root{to}, lenient)
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return &Error{Document: name, Field: fieldOf(syntax.JSONPointer), Value: shorten(text[syntax.ByteOffset:]),
			Want: "JSON: " + syntax.Err.Error(), Offset: int(syntax.ByteOffset)}
	}
	if refused, ok := errors.AsType[*Error](err); ok {
		refused.Document = name
		return refused
	}
	return err
}

func fieldOf(p jsontext.Pointer) string { return strings.Join(slices.Collect(p.Tokens()), ".") }

// shorten is the beginning of a value, to be shown.
func shorten(b []byte) string {
	const limit = 40
	switch {
	case len(b) == 0:
		return "nothing"
	case len(b) <= limit:
		return strconv.QuoteToASCII(string(b))
	}
	return strconv.QuoteToASCII(string(b[:limit])) + "..."
}

// refused is the error about the value that was read last.
func refused(in *jsontext.Decoder, value jsontext.Value, want string) error {
	return &Error{Field: fieldOf(in.StackPointer()), Value: shorten(value), Want: want,
		Offset: int(in.InputOffset()) - len(value)}
}

// expect returns an error unless the next value is of a kind. It reads nothing otherwise.
func expect(in *jsontext.Decoder, kind jsontext.Kind, want string) error {
	if in.PeekKind() == kind {
		return nil
	}
	value, err := in.ReadValue()
	if err != nil {
		return err
	}
	return refused(in, value, want)
}

// skipNull reads the next value if it is null.
func skipNull(in *jsontext.Decoder) bool { return in.PeekKind() == 'n' && in.SkipValue() == nil }

// each reads an object or an array, and calls a function that reads each of its members or elements.
func each(in *jsontext.Decoder, kind jsontext.Kind, want string, readNext func() error) error {
	if err := expect(in, kind, want); err != nil {
		return err
	}
	_, err := in.ReadToken()
	for err == nil && in.PeekKind() != '}' && in.PeekKind() != ']' {
		err = readNext()
	}
	if err == nil {
		_, err = in.ReadToken()
	}
	return err
}

// eachMember reads an object. The function must read the value, and the name is valid only until then.
func eachMember(in *jsontext.Decoder, readValue func(name []byte) error) error {
	return each(in, '{', "an object", func() error {
		name, err := in.ReadValue()
		if err != nil {
			return err
		}
		return readValue(unquote(name))
	})
}

// unquote takes a valid JSON string, and copies it only if it has escapes.
func unquote(quoted jsontext.Value) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, quoted) // it replaces half of a surrogate pair, and reports that
	return text
}

// read reads the next value into the value of a member.
func read(in *jsontext.Decoder, to any) error {
	switch to := to.(type) {
	case *float64, *int64, *int32, *bool, *string:
		value, err := in.ReadValue()
		if err != nil {
			return err
		}
		if want := parseScalar(value, to); want != "" {
			return refused(in, value, want)
		}
		return nil
	case object:
		return to.read(in)
	case codec:
		return to.read(in)
	case document:
		to.reset()
		return to.members().read(in)
	}
	return in.SkipValue() // it is derived
}

// read ignores unknown members, and leaves those that are absent as they are.
func (o object) read(in *jsontext.Decoder) error {
	next := 0 // Pulsar writes the members in their order
	return eachMember(in, func(name []byte) error {
		for i := range o {
			if at := (next + i) % len(o); o[at].name == string(name) {
				next = at + 1
				return read(in, o[at].value)
			}
		}
		return in.SkipValue()
	})
}

// parseScalar stores a value, or zero for null. If its type is wrong, it returns what would be right.
func parseScalar(value jsontext.Value, to any) (want string) {
	kind, ok := value.Kind(), true
	if kind == 'n' {
		reflect.ValueOf(to).Elem().SetZero()
		return ""
	}
	switch to := to.(type) {
	case *float64:
		if want = `a number, "NaN", "Infinity" or "-Infinity"`; kind == '0' {
			*to, _ = strconv.ParseFloat(string(value), 64) // beyond its range it is infinite, as in Java
		} else {
			ok = (*jsonfloat.Float)(to).UnmarshalJSON(value) == nil
		}
	case *int64:
		want = "a whole number of 64 bits"
		*to, ok = parseWhole(value, 64)
	case *int32:
		n, whole := parseWhole(value, 32)
		*to, ok, want = int32(n), whole, "a whole number of 32 bits"
	case *bool:
		*to, ok, want = kind == 't', kind == 't' || kind == 'f', "true or false"
	case *string:
		if ok, want = kind == '"', "a string"; ok {
			*to = string(unquote(value))
		}
	}
	if ok {
		return ""
	}
	return want
}

func parseWhole(value jsontext.Value, bits int) (int64, bool) {
	if n, err := strconv.ParseInt(string(value), 10, bits); err == nil {
		return n, true
	}
	// 1.0E3 is whole, too; what is beyond 2^53 is always written in digits.
	x, err := strconv.ParseFloat(string(value), 64)
	return int64(x), err == nil && x == math.Trunc(x) && math.Abs(x) < math.Ldexp(1, min(bits-1, 53))
}
