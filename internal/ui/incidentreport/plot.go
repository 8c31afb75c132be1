package incidentreport

import (
	"fmt"
	"math"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/incident"
)

// Plot is one measure over time. Positions are percentages of its width, and of its height from the top.
type Plot struct {
	Title  string  `json:"title"`
	Own    string  `json:"own"`    // SVG path
	Peers  string  `json:"peers"`  // SVG path
	Levels []Mark  `json:"levels"` // of the vertical axis
	Limit  *Mark   `json:"limit,omitempty"`
	From   float64 `json:"from"` // where the incident begins
	For    float64 `json:"for"`  // its width
	Moves  []Mark  `json:"moves,omitempty"`
	Times  []int64 `json:"times"` // Unix ms at the left, in the middle and at the right
}

// Mark is a labeled position.
type Mark struct {
	At   float64 `json:"at"`
	Text string  `json:"text"`
}

// measure is what a Plot shows.
type measure struct {
	title      string
	own, peers int   // indexes into a Point
	least      int64 // that the axis reaches
	limit      int64 // 0 = none
	format     func(int64) string
}

// Plots lays out utilization and client delay around an incident.
func Plots(x *incident.Incident) []Plot {
	percent := func(n int64) string { return fmt.Sprint(n, "%") }
	delay := "Client delay"
	if x.Kind == incident.Application {
		delay = "Delay of the slowest subscription"
	}
	return []Plot{
		draw(x, measure{"Utilization", incident.OwnUtilization, incident.PeerUtilization, 100,
			int64(math.Round(100 * x.Limit)), percent}),
		draw(x, measure{delay, incident.OwnWait, incident.PeerWait, 1000, 0, duration}),
	}
}

func draw(x *incident.Incident, m measure) Plot {
	from, until, top := x.Start, max(x.Until(), x.Series.Last(), x.Start+1), max(m.least, m.limit)
	for _, p := range x.Series {
		from, top = min(from, p[incident.At]), max(top, p[m.own], p[m.peers])
	}
	for _, move := range x.Moves {
		from, until = min(from, move.Start), max(until, move.End)
	}
	top = roundUp(top)
	across := func(at int64) float64 { return percentage(at-from, until-from) }
	down := func(value int64) float64 { return percentage(top-value, top) }
	path := func(column int) string {
		var d strings.Builder
		for i, p := range x.Series {
			switch {
			case p[column] < 0:
			case i == 0 || x.Series[i-1][column] < 0:
				fmt.Fprintf(&d, "M%g %gh0", across(p[incident.At]), down(p[column])) // a dot, if nothing follows
			default:
				fmt.Fprintf(&d, "L%g %g", across(p[incident.At]), down(p[column]))
			}
		}
		return d.String()
	}
	out := Plot{Title: m.title, Own: path(m.own), Peers: path(m.peers), From: across(x.Start),
		For: percentage(x.Until()-x.Start, until-from), Times: []int64{from, (from + until) / 2, until},
		Levels: []Mark{{0, m.format(top)}, {50, m.format(top / 2)}, {100, "0"}}}
	if m.limit > 0 {
		out.Limit = &Mark{down(m.limit), "limit " + m.format(m.limit)}
	}
	for _, move := range x.Moves {
		out.Moves = append(out.Moves, Mark{across(move.Start), describe(x, move)})
	}
	return out
}

func percentage(part, whole int64) float64 { return math.Round(1e4*float64(part)/float64(whole)) / 100 }

// roundUp returns the next number, from 10 on, whose half has two significant digits at most.
func roundUp(n int64) int64 {
	unit := 2 * int64(math.Pow10(int(math.Log10(float64(n)/3))))
	return (n + unit - 1) / unit * unit
}
