package promimport

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"math"
	"strconv"
	"time"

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
// takes several minutes for them.
func decodeMatrix(body []byte, g grid) (found []series, err error) {
	var answer struct {
		Data struct {
			Result *[]struct {
				Metric map[model.LabelName]model.LabelValue `json:"metric"`
				Values values                               `json:"values"`
			} `json:"result"`
		} `json:"data"`
	}
	err = json.Unmarshal(body, &answer, jsontext.AllowInvalidUTF8(true),
		json.WithUnmarshalers(json.UnmarshalFromFunc(g.readValues)))
	if err != nil {
		return nil, err
	}
	if answer.Data.Result == nil {
		return nil, errors.New("it has no result")
	}
	for _, r := range *answer.Data.Result {
		if r.Values == nil {
			r.Values = newValues(g.n)
		}
		found = append(found, series{r.Metric, r.Values})
	}
	return found, nil
}

var errNoPairs = errors.New("the values are not pairs of a time and a number")

// readValues reads a series' pairs onto the grid. Negative and infinite values are no measurements.
func (g grid) readValues(in *jsontext.Decoder, to *values) error {
	*to = newValues(g.n)
	if open, err := in.ReadToken(); err != nil || open.Kind() != '[' {
		return cmp.Or(err, errNoPairs)
	}
	for in.PeekKind() != ']' {
		pair, err := in.ReadValue()
		if err != nil {
			return err
		}
		at, quoted, _ := bytes.Cut(pair, []byte(","))
		seconds, badTime := strconv.ParseFloat(string(bytes.Trim(at, "[ \t\r\n")), 64)
		v, badValue := strconv.ParseFloat(string(bytes.Trim(quoted, "]\" \t\r\n")), 64)
		if badTime != nil || badValue != nil {
			return errNoPairs
		}
		i := int(math.Round((1000*seconds - float64(g.start)) / float64(g.step)))
		if i >= 0 && i < g.n && v >= 0 && !math.IsInf(v, 0) {
			(*to)[i] = v
		}
	}
	_, err := in.ReadToken()
	return err
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
