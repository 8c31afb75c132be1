package scoreboard

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	maxTraceBytes  = 64 << 20
	maxTracePoints = 100_000
	traceLayout    = "each line must be a topic name followed by its values"
)

var (
	headerName   = regexp.MustCompile(`(?i)^((topics?|series)[ _]?)?(|name|id|time(stamp)?|date|minutes?|seconds)$`)
	totalName    = regexp.MustCompile(`(?i)^(grand |sub)?(totals?|sum):?$`)
	timeOrNumber = regexp.MustCompile(`^\d[\d\-/:.,+TZ ]*( [AP]M| UTC)?$`)
	decimalComma = regexp.MustCompile(`^\d+,(\d{1,2}|\d{4,})$`) // three digits could be a thousands group
	timeLabel    = regexp.MustCompile(`(?i)^\d+([:/T-]\d|\.\d+\.\d{4}| ?((?-i:[smhd])|[ap]m)(\d|$)|[ -]?` +
		`(sec|min|hour|day|week|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec))`)
	unsplitRow = regexp.MustCompile(`([,;|\t] ?[\d.]+){2}[,;|]?$|^\S+( +[\d.]+){3,}$`)
)

// ReadTrace reads a CSV file of up to 64 MiB with one topic per line: its name, then equally spaced values. Fields are
// separated by commas, semicolons, tabs or bars. Blank lines, # comments, and title and header rows before the first
// topic are skipped. Any other irregularity is an error that names the line.
func ReadTrace(r io.Reader) (Trace, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxTraceBytes+1))
	switch {
	case err != nil:
		return Trace{}, fmt.Errorf("read the trace: %w", err)
	case len(data) > maxTraceBytes:
		return Trace{}, errors.New("the trace is larger than 64 MiB: use fewer topics or a longer step")
	case bytes.IndexByte(data, 0) >= 0:
		return Trace{}, errors.New("line 1: the file is UTF-16 or binary: save it as UTF-8 CSV")
	}
	text := strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n").Replace(string(data))
	rows := csv.NewReader(strings.NewReader(text))
	rows.Comma, rows.Comment, rows.FieldsPerRecord = separator(text), '#', -1
	p := traceParser{lines: map[string]int{}}
	for {
		row, err := rows.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return Trace{}, fmt.Errorf("invalid CSV: %w", err)
		}
		line, _ := rows.FieldPos(0)
		if err := p.add(row, line); err != nil {
			if len(p.Names) == 0 {
				err = fmt.Errorf("%w (to skip a title or header, start its line with #)", err)
			}
			return Trace{}, fmt.Errorf("line %d: %w", line, err)
		}
	}
	if !slices.ContainsFunc(p.Series, func(s []float64) bool { return slices.Max(s) > 0 }) {
		return Trace{}, errors.New("no line has traffic: " + traceLayout + ", separated by commas, semicolons or tabs")
	}
	return p.Trace, nil
}

// separator guesses the field separator. Commas may be decimal marks, so another one wins with half their count.
func separator(text string) rune {
	best, most := ',', strings.Count(text, ",")/2
	for _, c := range ";\t|" {
		if n := strings.Count(text, string(c)); n > most {
			best, most = c, n
		}
	}
	return best
}

type traceParser struct {
	Trace
	lines  map[string]int // by topic name
	headed bool           // a header row was skipped
}

// add validates a row and appends its series.
func (p *traceParser) add(row []string, line int) error {
	for i := range row {
		row[i] = strings.TrimSpace(row[i])
	}
	for len(row) > 0 && row[len(row)-1] == "" {
		row = row[:len(row)-1]
	}
	if len(row) == 0 {
		return nil
	}
	if len(p.Names) == 0 && isHeading(row) {
		p.headed = p.headed || len(row) > 2 || headerName.MatchString(row[0])
		return nil
	}
	name, cells := row[0], row[1:]
	switch {
	case name == "" || timeOrNumber.MatchString(name):
		return fmt.Errorf("%.40q is not a topic name: %s; transpose a file that has a column per topic", name, traceLayout)
	case totalName.MatchString(name):
		return fmt.Errorf("%q looks like a sum of other lines: remove or rename it", name)
	case p.lines[name] > 0:
		return fmt.Errorf("topic %.80q is already on line %d: %s", name, p.lines[name], traceLayout)
	case unsplitRow.MatchString(name) && len(cells) == 0:
		return fmt.Errorf("%.40q uses another separator than the rest of the file: use one throughout", name)
	case len(cells) < 2 || len(cells) > maxTracePoints:
		return fmt.Errorf("%.80q has %d values: a topic needs 2 to %d", name, len(cells), maxTracePoints)
	case len(p.Series) > 0 && len(cells) != len(p.Series[0]):
		return fmt.Errorf("%.80q has %d values, but line %d has %d: all topics must cover the same time",
			name, len(cells), p.lines[p.Names[0]], len(p.Series[0]))
	}
	series := make([]float64, len(cells))
	for i, cell := range cells {
		v, err := number(cell)
		if cell == "" {
			return fmt.Errorf("column %d is empty: fill the gap, with 0 for no traffic", i+2)
		}
		if err != nil || !(v >= 0 && v <= 1e18) {
			return fmt.Errorf("column %d is %.40q: expected a number from 0 to 1e18, such as 1234.5", i+2, cell)
		}
		series[i] = v
	}
	if len(p.Names) == 0 && !p.headed && isTimeAxis(series) {
		return fmt.Errorf("%.80q rises in equal steps, like a header of times: if it is traffic, add a header above it",
			name)
	}
	p.Names, p.Series, p.lines[name] = append(p.Names, name), append(p.Series, series), line
	return nil
}

// isHeading reports whether a row is a title or labels the columns. A row of malformed values, such as 1k, is neither.
func isHeading(row []string) bool {
	if len(row) == 1 {
		return !unsplitRow.MatchString(row[0])
	}
	return row[0] != "" && headerName.MatchString(row[0]) || !slices.ContainsFunc(row[1:], func(cell string) bool {
		_, err := number(cell)
		return err == nil || cell != "" && cell[0] >= '0' && cell[0] <= '9' && !timeLabel.MatchString(cell)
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

func number(cell string) (float64, error) {
	if strings.Contains(cell, ",") && decimalComma.MatchString(cell) {
		cell = strings.Replace(cell, ",", ".", 1)
	}
	return strconv.ParseFloat(cell, 64)
}
