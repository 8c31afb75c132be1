package promimport

import (
	"errors"
	"math"
	"strconv"
	"time"

	jsoniter "github.com/json-iterator/go"
	"github.com/prometheus/common/model"
)

// grid is n points in time.
type grid struct {
	start, step int64 // Unix ms, ms
	n           int
}

func (g grid) at(i int) int64 { return g.start + int64(i)*g.step }

func (g grid) slice(from, to int) grid { return grid{g.at(from), g.step, min(to, g.n) - from} }

// roundUp returns the first multiple of step that is not before a time. Query frontends round both ends of a range
// down to multiples of its step, so every grid starts at one.
func roundUp(at, step int64) int64 { return (at + step - 1) / step * step }

// values has one value for each point of a grid, and NaN where there is none. nil has none at all.
type values []float64

func newValues(n int) values {
	v := make(values, n)
	for i := range v {
		v[i] = math.NaN()
	}
	return v
}

func (v values) has(i int) bool { return i < len(v) && !math.IsNaN(v[i]) }

// or0 is the value at a point, or 0.
func (v values) or0(i int) float64 {
	if v.has(i) {
		return v[i]
	}
	return 0
}

type series struct {
	labels model.LabelSet
	values values
}

// decodeMatrix reads the answer to a range query. A week has over 100 million values, and the API client's own decoder
// takes several minutes for them. Negative and infinite values are no measurements.
func decodeMatrix(body []byte, g grid) (found []series, err error) {
	in := jsoniter.ParseBytes(jsoniter.ConfigDefault, body)
	field := func(name string, read func()) {
		in.ReadObjectCB(func(_ *jsoniter.Iterator, key string) bool {
			if key == name {
				read()
			} else {
				in.Skip()
			}
			return in.Error == nil
		})
	}
	hasResult := false
	field("data", func() {
		field("result", func() {
			for hasResult = true; in.Error == nil && in.ReadArray(); {
				found = append(found, decodeSeries(in, g))
			}
		})
	})
	if in.Error == nil && !hasResult {
		return nil, errors.New("it has no result")
	}
	return found, in.Error
}

func decodeSeries(in *jsoniter.Iterator, g grid) series {
	x := series{model.LabelSet{}, newValues(g.n)}
	in.ReadObjectCB(func(_ *jsoniter.Iterator, key string) bool {
		switch key {
		case "metric":
			in.ReadMapCB(func(_ *jsoniter.Iterator, name string) bool {
				x.labels[model.LabelName(name)] = model.LabelValue(in.ReadString())
				return true
			})
		case "values":
			for in.Error == nil && in.ReadArray() && in.ReadArray() {
				i := int(math.Round((1000*in.ReadFloat64() - float64(g.start)) / float64(g.step)))
				in.ReadArray()
				v, err := parseFloat(in.ReadStringAsSlice())
				if in.ReadArray() || err != nil {
					in.ReportError("values", "not a pair of a time and a number")
				}
				if i >= 0 && i < g.n && v >= 0 && !math.IsInf(v, 0) {
					x.values[i] = v
				}
			}
		default:
			in.Skip()
		}
		return in.Error == nil
	})
	return x
}

// parseFloat is strconv.ParseFloat with a shortcut for plain decimals of up to 15 digits. Those digits and their power
// of ten are exact as floats, so one division rounds correctly.
func parseFloat(text []byte) (float64, error) {
	whole, divisor, point := int64(0), int64(1), false
	for _, c := range text {
		switch {
		case len(text) <= 15 && c-'0' <= 9:
			if whole = 10*whole + int64(c-'0'); point {
				divisor *= 10
			}
		case c == '.' && !point && len(text) > 1:
			point = true
		default:
			return strconv.ParseFloat(string(text), 64)
		}
	}
	if len(text) == 0 {
		return 0, strconv.ErrSyntax
	}
	return float64(whole) / float64(divisor), nil
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
