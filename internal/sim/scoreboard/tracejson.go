package scoreboard

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

var queryResult = regexp.MustCompile(`(?s)^\s*[\[{].*"(status|metric|values)"\s*:|"resultType"\s*:`)

// IsQueryResult reports whether a text begins like a JSON answer of Prometheus.
func IsQueryResult(text string) bool { return queryResult.MatchString(text[:min(len(text), 1<<20)]) }

const rangeQueryAdvice = "save the answer of /api/v1/query_range, such as for the query pulsar_rate_in"

type jsonSeries struct {
	Metric model.Metric
	Values [][]any
}

// decodeQueryResult accepts the whole answer, its data, or the list of series as promtool and jq print it.
func (b *traceBuilder) decodeQueryResult(text string) ([]jsonSeries, error) {
	type data struct{ Result []jsonSeries }
	var answer struct {
		data
		Data      data
		Error     string
		Warnings  []string
		IsPartial bool
	}
	var into any = &answer
	if strings.HasPrefix(strings.TrimSpace(text), "[") {
		into = &answer.Result
	}
	err := json.Unmarshal([]byte(text), into)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, fmt.Errorf("line %d: invalid JSON (%w): save one answer, unchanged",
			1+strings.Count(text[:syntax.Offset], "\n"), err)
	}
	all := append(answer.Result, answer.Data.Result...)
	switch {
	case answer.Error != "":
		return nil, fmt.Errorf("the query failed with %.200q: fix it and save the answer again", answer.Error)
	case err != nil || len(all) > 0 && all[0].Values == nil:
		return nil, errors.New("the JSON is not the answer to a range query: " + rangeQueryAdvice)
	case len(all) == 0:
		return nil, errors.New("the answer has no series: " + rangeQueryAdvice)
	case answer.IsPartial:
		b.warn("The server marked the answer as partial, so topics may be missing.")
	}
	for _, warning := range answer.Warnings {
		b.warn("The server warned: %.200q.", warning)
	}
	return all, nil
}

func (b *traceBuilder) readQueryResult(text string) error {
	all, err := b.decodeQueryResult(text)
	if err != nil {
		return err
	}
	type point struct {
		at    time.Duration
		value float64
	}
	points, seen := make([][]point, len(all)), map[time.Duration]bool{}
	for i, x := range all {
		for _, pair := range x.Values {
			var p point
			ok := len(pair) == 2
			if ok {
				p.at, p.value, ok = readPair(pair[0], pair[1])
			}
			if !ok {
				return fmt.Errorf(`series %.80q has the point %.60q: expected [Unix time, "number from 0 to 1e18"]`,
					x.Metric, fmt.Sprint(pair))
			}
			points[i], seen[p.at] = append(points[i], p), true
		}
	}
	axis, err := newAxis(slices.Collect(maps.Keys(seen)))
	if err != nil {
		return err
	}
	b.Step = axis.step
	for i, x := range all {
		values := gaps(axis.points)
		for _, p := range points[i] {
			values[axis.slot(p.at)] = p.value
		}
		if err := errors.Join(b.noteMetric(x.Metric.String()), b.add(seriesName(x.Metric.String()), values)); err != nil {
			return err
		}
	}
	return nil
}

// readPair reads a time and a value, each a string or a number.
func readPair(when, what any) (at time.Duration, value float64, ok bool) {
	if seconds, isNumber := when.(float64); isNumber && math.Abs(seconds) < 1e13 {
		at, ok = unixTime(seconds), true
	} else if text, isText := when.(string); isText {
		at, ok = parseTime(text, false)
	}
	switch what := what.(type) {
	case nil:
		return at, math.NaN(), ok
	case float64:
		return at, what, ok && what >= 0 && what <= maxTraceValue
	case string:
		value, err := (&cellReader{dotIsDecimal: true}).value(what)
		return at, value, ok && err == nil
	}
	return 0, 0, false
}
