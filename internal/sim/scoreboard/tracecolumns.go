package scoreboard

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
)

const repeatedTimeAdvice = "export in UTC, with seconds, and with one line per time"

var (
	timeName  = regexp.MustCompile(`(?i)^(time|date|date[ _]?time|time[ _]?stamp|ts)( ?\(.*\))?$`)
	otherTime = regexp.MustCompile(`^Time \d+$`)
	labelName = regexp.MustCompile(`(?i)^(topic|series|bundle|metric|name|field|legend)([ _]?name)?$`)
)

// findTimeColumn returns the first row of values and the column of its time, if the file has a line per time.
func findTimeColumn(rows []row) (first, column int, ok bool) {
	const titles = 20
	for i, r := range rows[:min(len(rows), titles)] {
		if i+1 == len(rows) {
			break
		}
		next := rows[i+1]
		if k := slices.IndexFunc(r.cells, timeName.MatchString); k >= 0 && len(r.cells) > 1 && isTime(next.cell(k)) {
			return i + 1, k, true
		}
		if r.width > 1 && isTime(r.cells[0]) && isTime(next.cells[0]) {
			return i, 0, true
		}
	}
	return 0, 0, false
}

// readColumns reads a file with a time column, and either a column per topic or a column of topic names.
func (c *csvTrace) readColumns(rows []row, first, timeColumn int) error {
	var header, units row
	headerAt := first - 1
	if first > 1 && timeName.MatchString(rows[first-2].cell(timeColumn)) &&
		!timeName.MatchString(rows[first-1].cell(timeColumn)) {
		headerAt, units = headerAt-1, rows[first-1]
	}
	for i, r := range rows[:first] {
		if i == headerAt && len(r.cells) > 1 {
			header = r
		} else if i != headerAt+1 || !slices.ContainsFunc(r.cells, func(cell string) bool { return unitIn(cell) != "" }) {
			c.skip(r, "a title or header")
		}
	}
	var data []row
	var times []string
	width := len(header.cells)
	for _, r := range rows[first:] {
		switch at := r.cell(timeColumn); {
		case slices.Equal(r.cells, header.cells):
		case isTime(at) && header.cells != nil && (len(r.cells) > header.width || r.width < len(header.cells)):
			return fmt.Errorf("line %d has %d columns, but the header on line %d has %d: leave a missing value empty, "+
				"and quote one that contains the separator", r.line, len(r.cells), header.line, len(header.cells))
		case isTime(at):
			data, times, width = append(data, r), append(times, at), max(width, len(r.cells))
		case totalName.MatchString(r.cells[0]) ||
			len(r.cells) == 1 && !unsplitRow.MatchString(at) && !timeLabel.MatchString(at):
			c.skip(r, "a total or remark")
		default:
			return fmt.Errorf("line %d: column %d is %.40q: expected a time, such as 2026-03-01 18:00:00", r.line,
				timeColumn+1, at)
		}
	}
	axis, slots, err := axisOf(times)
	if err != nil {
		return fmt.Errorf("column %d: %w", timeColumn+1, err)
	}
	c.Step = axis.step
	labels, values := c.classify(header, data, width, timeColumn)
	if i := slices.IndexFunc(values, func(k int) bool { return otherTime.MatchString(header.cell(k)) }); i >= 0 {
		return fmt.Errorf("column %d is a second time column: export the series joined by time", values[i]+1)
	}
	for _, r := range data {
		for _, k := range values {
			c.learn(r.cell(k))
		}
	}
	if len(labels) > 0 {
		return c.readLong(header, data, labels, values, axis.points, slots)
	}
	lines := make([]int, axis.points)
	for i, r := range data {
		if lines[slots[i]] > 0 {
			return fmt.Errorf("line %d: the time %.40q is already on line %d: %s", r.line, times[i], lines[slots[i]],
				repeatedTimeAdvice)
		}
		lines[slots[i]] = r.line
	}
	for _, k := range values {
		series, name := gaps(axis.points), header.cell(k)
		unit := cmp.Or(unitIn(units.cell(k)), unitIn(name))
		for i, r := range data {
			if series[slots[i]], err = c.valueAt(r, k, unit); err != nil {
				return err
			}
		}
		if name == "" {
			name = fmt.Sprint("column ", k+1)
		}
		if err := errors.Join(c.noteMetric(name), c.add(seriesName(name), series)); err != nil {
			return fmt.Errorf("column %d: %w", k+1, err)
		}
	}
	return nil
}

// classify sorts the columns into labels and values. There are labels only if a column names the topics.
func (c *csvTrace) classify(header row, data []row, width, timeColumn int) (labels, values []int) {
	isText := func(k int) bool {
		return !slices.ContainsFunc(data, func(r row) bool { return isValue(r.cell(k)) }) &&
			slices.ContainsFunc(data, func(r row) bool { return !gapText.MatchString(r.cell(k)) })
	}
	long := false
	for k, name := range header.cells {
		long = long || labelName.MatchString(name) && isText(k)
	}
	for k := range width {
		switch name := header.cell(k); {
		case k == timeColumn:
		case long && (isText(k) || strings.EqualFold(name, "partition")):
			labels = append(labels, k)
		case totalName.MatchString(name), name == "" && header.cells != nil:
			c.warn("Column %d (%q) is skipped: it is a total or has no name.", k+1, name)
		case !slices.ContainsFunc(data, func(r row) bool { return strings.ContainsAny(r.cell(k), "0123456789") }):
			c.warn("Column %d (%.40q) is skipped: it has no numbers.", k+1, name)
		default:
			values = append(values, k)
		}
	}
	return labels, values
}

// readLong reads a file with a line per time and series, like Grafana's tables.
func (c *csvTrace) readLong(header row, data []row, labels, values []int, points int, slots []int) error {
	if len(values) != 1 {
		return fmt.Errorf("line %d: %d columns have numbers: with a column of topics, keep exactly one", header.line,
			len(values))
	}
	var all traceBuilder // by all labels
	var names []string
	unit := unitIn(header.cell(values[0]))
	for i, r := range data {
		var parts []string
		for _, k := range labels {
			parts = append(parts, fmt.Sprintf("%s=%q", strings.ToLower(header.cell(k)), r.cell(k)))
		}
		key := "{" + strings.Join(parts, ",") + "}"
		series, err := all.series(key, points)
		if err != nil {
			return err
		}
		if len(names) < len(all.Names) {
			if len(labels) == 1 {
				key = r.cell(labels[0])
			}
			names = append(names, key)
		}
		if !math.IsNaN(series[slots[i]]) {
			return fmt.Errorf("line %d: %.80q already has a value at this time: %s and topic", r.line, seriesName(key),
				repeatedTimeAdvice)
		}
		if series[slots[i]], err = c.valueAt(r, values[0], unit); err != nil {
			return err
		}
	}
	for i, name := range names {
		if err := errors.Join(c.noteMetric(name), c.add(seriesName(name), all.Series[i])); err != nil {
			return err
		}
	}
	return nil
}
