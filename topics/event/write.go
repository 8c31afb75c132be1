package event

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/ballast-lb/ballast/internal/util/jsonfloat"
)

func marshal(d document) ([]byte, error) { return json.Marshal(&root{d}, lenient) }

// MarshalJSONTo implements json.MarshalerTo.
func (r *root) MarshalJSONTo(out *jsontext.Encoder) error { return write(out, r.value) }

// write writes the value of a member.
func write(out *jsontext.Encoder, value any) error {
	switch v := value.(type) {
	case *float64:
		return out.WriteValue(appendDouble(out.AvailableBuffer(), *v))
	case *int64:
		return out.WriteToken(jsontext.Int(*v))
	case *int32:
		return out.WriteToken(jsontext.Int(int64(*v)))
	case *bool:
		return out.WriteToken(jsontext.Bool(*v))
	case *string:
		return out.WriteToken(jsontext.String(*v))
	case derived:
		return write(out, v.value)
	case object:
		return v.write(out)
	case codec:
		return v.write(out)
	case document:
		return v.members().write(out)
	case nil:
		return out.WriteToken(jsontext.Null)
	}
	return fmt.Errorf("%T is no value of a document", value)
}

// leftOut reports whether the value of a member is null, which Pulsar does not write.
func leftOut(value any) bool {
	switch v := value.(type) {
	case *string:
		return *v == ""
	case derived:
		return leftOut(v.value)
	case codec:
		return v.null()
	}
	return false
}

func (o object) write(out *jsontext.Encoder) error {
	err := out.WriteToken(jsontext.BeginObject)
	for _, m := range o {
		if err == nil && !leftOut(m.value) {
			err = errors.Join(out.WriteToken(jsontext.String(m.name)), write(out, m.value))
		}
	}
	return errors.Join(err, out.WriteToken(jsontext.EndObject))
}

// appendDouble writes a number so that Java reads it back as the same double, and as a double: with a point.
func appendDouble(out []byte, x float64) []byte {
	switch size := math.Abs(x); {
	case math.IsNaN(x) || math.IsInf(x, 0):
		quoted, _ := jsonfloat.Float(x).MarshalJSON() // it never fails
		return append(out, quoted...)
	case size != 0 && (size < 1e-3 || size >= 1e7):
		return strconv.AppendFloat(out, x, 'E', -1, 64)
	}
	if out = strconv.AppendFloat(out, x, 'f', -1, 64); bytes.IndexByte(out, '.') < 0 {
		return append(out, ".0"...)
	}
	return out
}
