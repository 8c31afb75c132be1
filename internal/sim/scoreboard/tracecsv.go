package scoreboard

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
)

const traceLayout = "each line must be a topic name or a time, followed by its values"

var (
	headerName   = regexp.MustCompile(`(?i)^((topics?|series)[ _]?)?(|name|id|field|time(stamp)?|date|minutes?|seconds)$`)
	totalName    = regexp.MustCompile(`(?i)^(grand |sub)?(totals?|sum):?$`)
	timeOrNumber = regexp.MustCompile(`^\d[\d\-/:.,+TZ ]*( [AP]M| UTC)?$`)
	timeLabel    = regexp.MustCompile(`(?i)^\d+([:/T-]\d|\.\d+\.\d{4}| ?((?-i:[smhd])|[ap]m)(\d|$)|[ -]?` +
		`(sec|min|hour|day|week|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec))`)
	unsplitRow    = regexp.MustCompile(`([,;|\t] ?[\d.]+){2}[,;|]?$|^\S+( +[\d.]+){3,}$`)
	separatorLine = regexp.MustCompile(`^"?sep=([,;|\t])"?\n`) // for Excel
)

// row is a line of a CSV file that is not empty.
type row struct {
	line  int
	cells []string // without the empty ones at the end
	width int      // with them
}

func (r row) cell(i int) string {
	if i < len(r.cells) {
		return r.cells[i]
	}
	return ""
}

// csvTrace reads a CSV file.
type csvTrace struct {
	*traceBuilder
	cellReader
}

func (b *traceBuilder) readCSV(text string) error {
	comma := separator(text)
	if m := separatorLine.FindStringSubmatch(text); m != nil {
		comma, text = rune(m[1][0]), text[len(m[0])-1:]
	}
	rows, err := readRows(text, comma)
	if err != nil {
		return err
	}
	c := &csvTrace{b, cellReader{commaSeparated: comma == ','}}
	if first, column, ok := findTimeColumn(rows); ok {
		err = c.readColumns(rows, first, column)
	} else {
		err = c.readLines(rows)
	}
	b.Bytes = c.bytes != "" || b.Bytes && c.messages == ""
	return err
}

var quoted = regexp.MustCompile(`"[^"\n]*"`)

// separator guesses the field separator. Commas may be decimal marks, so another one wins with half their count.
func separator(text string) rune {
	text = quoted.ReplaceAllString(text[:min(len(text), 1<<20)], "")
	best, most := ',', strings.Count(text, ",")/2
	for _, c := range ";\t|" {
		if n := strings.Count(text, string(c)); n > most {
			best, most = c, n
		}
	}
	return best
}

// checkSize refuses a file whose cells would take far more memory than its text.
func checkSize(text string, comma rune) error {
	lines, cells := 0, 0
	for line := range strings.Lines(text) {
		n := 1 + strings.Count(line, string(comma))
		if lines, cells = lines+1, cells+n; lines > maxTraceLines || cells > maxTraceCells || n > maxTraceLines {
			return fmt.Errorf("line %d: a trace may have %d million lines or columns, and %d million cells: use fewer "+
				"topics or a longer step", lines, maxTraceLines/1_000_000, maxTraceCells/1_000_000)
		}
	}
	return nil
}

func readRows(text string, comma rune) (rows []row, err error) {
	if err := checkSize(text, comma); err != nil {
		return nil, err
	}
	in := csv.NewReader(strings.NewReader(strings.NewReplacer("\u00a0", " ", "\u202f", " ").Replace(text)))
	in.Comma, in.Comment, in.FieldsPerRecord, in.TrimLeadingSpace = comma, '#', -1, comma != '\t'
	for {
		cells, err := in.Read()
		if errors.Is(err, io.EOF) {
			return rows, nil
		}
		if err != nil {
			return nil, fmt.Errorf("invalid CSV: %w", err)
		}
		r := row{width: len(cells)}
		r.line, _ = in.FieldPos(0)
		for i := range cells {
			if cells[i] = strings.TrimSpace(cells[i]); cells[i] != "" {
				r.cells = cells[:i+1]
			}
		}
		if r.cells != nil {
			rows = append(rows, r)
		}
	}
}

func (c *csvTrace) skip(r row, as string) {
	c.warn("Line %d (%.40q) is skipped as %s.", r.line, strings.Join(r.cells, ","), as)
}

// valueAt reads a cell, counted from 0. unit, from unitIn, applies unless the cell has its own.
func (c *csvTrace) valueAt(r row, column int, unit string) (float64, error) {
	cell := r.cell(column)
	if unit != "" && strings.TrimRight(cell, "0123456789") != cell {
		cell += " " + unit
	}
	x, err := c.value(cell)
	if err != nil {
		return 0, fmt.Errorf("line %d: column %d is %.40q: %w", r.line, column+1, r.cell(column), err)
	}
	return x, nil
}

// readLines reads a file with one topic per line. A header of times sets the step.
func (c *csvTrace) readLines(rows []row) error {
	var header row
	headed := false
	for ; len(rows) > 0 && isHeading(rows[0].cells); rows = rows[1:] {
		r := rows[0]
		if headed = headed || len(r.cells) > 2 || headerName.MatchString(r.cells[0]); header.cells == nil && hasTimes(r) {
			header = r
		} else {
			c.skip(r, "a title or header")
		}
	}
	longest := header
	for _, r := range rows {
		for _, cell := range r.cells[1:] {
			c.learn(cell)
		}
		if header.cells == nil && len(r.cells) > len(longest.cells) {
			longest = r
		}
	}
	values := len(longest.cells) - 1
	points, slot := values, func(i int) int { return i }
	if header.cells != nil {
		axis, slots, err := axisOf(header.cells[1:])
		if err == nil && len(slices.Compact(slices.Sorted(slices.Values(slots)))) < len(slots) {
			err = errors.New("a time occurs twice: " + repeatedTimeAdvice)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w (to ignore the times, start the line with #)", header.line, err)
		}
		c.Step, points, slot = axis.step, axis.points, func(i int) int { return slots[i] }
	}
	lines := map[string]int{}
	for _, r := range rows {
		if slices.Equal(r.cells, header.cells) {
			continue
		}
		series, err := c.readLine(r, longest, lines, header.cells != nil)
		if err == nil && len(lines) == 0 && !headed && isTimeAxis(series) {
			err = fmt.Errorf("line %d: %.80q rises in equal steps, like a header of times: if it is traffic, add a "+
				"header above it", r.line, r.cells[0])
		}
		if err != nil && len(lines) == 0 {
			err = fmt.Errorf("%w (to skip a title or header, start its line with #)", err)
		}
		if err != nil {
			return err
		}
		placed := gaps(points)
		for i, x := range series {
			placed[slot(i)] = x
		}
		if err := errors.Join(c.noteMetric(r.cells[0]), c.add(seriesName(r.cells[0]), placed)); err != nil {
			return fmt.Errorf("line %d: %w", r.line, err)
		}
		lines[r.cells[0]] = r.line
	}
	return nil
}

// readLine validates a topic's line against the longest one. lines has those read so far, by name.
func (c *csvTrace) readLine(r, longest row, lines map[string]int, timed bool) (series []float64, err error) {
	switch name, values := r.cells[0], len(longest.cells)-1; {
	case name == "" || timeOrNumber.MatchString(name):
		err = fmt.Errorf("%.40q is not a topic name: %s", name, traceLayout)
	case totalName.MatchString(name):
		err = fmt.Errorf("%q looks like a sum of other lines: remove or rename it", name)
	case lines[name] > 0 && !timed:
		err = fmt.Errorf("topic %.80q is already on line %d: %s", name, lines[name], traceLayout)
	case unsplitRow.MatchString(name) && len(r.cells) == 1:
		err = fmt.Errorf("%.40q uses another separator than the rest of the file: use one throughout", name)
	case values < 2 || values > maxTracePoints:
		err = fmt.Errorf("%.80q has %d values: a topic needs 2 to %d", name, values, maxTracePoints)
	case r.width <= values || len(r.cells)-1 > values:
		err = fmt.Errorf("%.80q has %d values, but line %d has %d: all topics must cover the same time",
			name, len(r.cells)-1, longest.line, values)
	default:
		series = make([]float64, values)
	}
	if err != nil {
		return nil, fmt.Errorf("line %d: %w", r.line, err)
	}
	unit := unitIn(r.cells[0])
	for i := range series {
		if series[i], err = c.valueAt(r, i+1, unit); err != nil {
			return nil, err
		}
	}
	return series, nil
}

// hasTimes reports whether a heading labels the columns with times.
func hasTimes(r row) bool {
	return len(r.cells) > 2 && !slices.ContainsFunc(r.cells[1:], func(cell string) bool { return !isTime(cell) })
}

// isHeading reports whether a row is a title or labels the columns. A row of gaps or malformed values is neither.
func isHeading(cells []string) bool {
	if len(cells) == 1 {
		return !unsplitRow.MatchString(cells[0])
	}
	if cells[0] != "" && headerName.MatchString(cells[0]) || cells[0] == "" && hasTimes(row{cells: cells}) {
		return true
	}
	return !slices.ContainsFunc(cells[1:], func(cell string) bool {
		return cell != "" && (gapText.MatchString(cell) || isValue(cell) ||
			strings.ContainsRune("0123456789+-.", rune(cell[0])) && !timeLabel.MatchString(cell) && !isTime(cell))
	})
}

// isTimeAxis reports whether values rise in equal steps that are many, or look like seconds or minutes.
func isTimeAxis(values []float64) bool {
	const many = 12
	step := values[1] - values[0]
	for i := range values[1:] {
		if values[i+1]-values[i] != step {
			return false
		}
	}
	return step > 0 && (len(values) >= many ||
		len(values) > 2 && (math.Mod(step, 60) == 0 || values[0] == 0 && math.Mod(step, 5) == 0))
}
