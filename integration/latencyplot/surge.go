package main

import (
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

const (
	lead = 20.0 // seconds of calm that are shown before a surge
	late = 1.0  // seconds of latency from which clients count as waiting
	well = 15.0 // seconds without waiting that must end a surge for it to count as relieved
)

// row is one second of a run. Times are in seconds.
type row struct {
	phase   string
	at      float64
	latency float64 // the higher p99 of publishing and delivery
	rate    float64 // offered to all brokers, in msg/s
	moved   int     // topics, since the run began
}

// surge has the rows from lead before a surge until its traffic was withdrawn. It began at time 0.
type surge struct {
	rows  []row
	moved int
}

func readRows(r io.Reader) (rows []row, err error) {
	records, err := csv.NewReader(r).ReadAll()
	if err != nil {
		return nil, err
	}
	for line := 1; line < len(records); line++ {
		cell := func(column string) string {
			if i := slices.Index(records[0], column); i >= 0 {
				return records[line][i]
			}
			return ""
		}
		number := func(column string) float64 {
			value, invalid := strconv.ParseFloat(cell(column), 64)
			if invalid != nil {
				err = fmt.Errorf("line %d: %s is %q, want a number", line+1, column, cell(column))
			}
			return value
		}
		rows = append(rows, row{phase: cell("phase"), at: number("unix_ms") / 1000, moved: int(number("topics_moved")),
			latency: max(number("publish_p99_ms"), number("delivery_p99_ms")) / 1000,
			rate:    number("rate1") + number("rate2") + number("rate3")})
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

func readSurge(r io.Reader, name string) (s surge, err error) {
	rows, err := readRows(r)
	if err != nil {
		return s, err
	}
	first := slices.IndexFunc(rows, func(r row) bool { return r.phase == name })
	if first < 1 {
		var surges []string
		for _, r := range rows {
			if strings.Contains(r.phase, "#") {
				surges = append(surges, r.phase)
			}
		}
		return s, fmt.Errorf("there is no surge %q: use one of %q", name, slices.Compact(surges))
	}
	before := rows[first-1]
	withdrawn := (before.rate + rows[first].rate) / 2
	for i, r := range rows {
		if i >= first && (r.phase != name || r.rate < withdrawn) {
			break
		}
		r.at -= before.at
		if r.at >= -lead {
			s.rows, s.moved = append(s.rows, r), r.moved-before.moved
		}
	}
	return s, nil
}

func (s surge) end() float64 { return s.rows[len(s.rows)-1].at }

func (s surge) summary() string {
	var waited, peak float64
	for _, r := range s.rows {
		if r.at > 0 && r.latency >= late {
			waited, peak = r.at, max(peak, r.latency)
		}
	}
	outcome := fmt.Sprintf("recovered after %.0fs, peak %.0fs", waited, peak)
	if waited == 0 {
		outcome = "latency stayed under 1s"
	} else if s.end()-waited < well {
		outcome = fmt.Sprintf("not recovered in %.0fs, peak %.0fs", s.end(), peak)
	}
	return fmt.Sprintf("%s, %d topics moved", outcome, s.moved)
}
