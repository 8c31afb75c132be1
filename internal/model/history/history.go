// Package history keeps how loaded every broker was for five weeks, in columns that are longer the older they are. A
// cell is one byte, so that 1,000 brokers take less than 1 MB a measure. It is pure: whoever has a topic keeps there
// what Add returns, under the same keys, and hands it to Take later, in this process or in another one.
package history

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics"
)

// layers are the columns by age: an hour in minutes, and four weeks in the end in columns of four hours.
var layers = []struct {
	every time.Duration
	keep  int64
}{{time.Minute, 60}, {2 * time.Minute, 210}, {6 * time.Minute, 160}, {30 * time.Minute, 288}, {4 * time.Hour, 168}}

// Measures are what is kept of each broker.
var Measures = []string{"usage", "throughput", "messages", "latency"}

// Load is one broker at one moment; a negative figure is not known.
type Load struct {
	Broker     string
	Usage      float64 // of its most used resource, a fraction
	Throughput float64 // bytes/s
	Messages   float64 // msg/s
	Latency    float64 // µs: 99 % of the messages were published within it
}

// unknown is the cell of a broker of which nothing is known.
const unknown = 255

// column is what was seen in one stretch of time: of each broker the most.
type column struct {
	From  int64             `json:"from"`  // Unix ms
	Until int64             `json:"until"` // likewise
	Ratio float64           `json:"ratio"` // most over mean of the brokers' throughput
	Cells map[string][]byte `json:"cells"` // by measure, a byte a broker
}

// History is the columns of all layers. The zero value is empty. It is for one goroutine at a time.
type History struct {
	// a column's cells are in this order; it only grows, and names that no column has any more are replaced
	brokers []string
	places  map[string]int // of brokers
	columns [5]map[int64]*column
	current *column // of this minute, not yet among the others
}

// Kept is something to be kept under a key.
type Kept struct {
	Key     string
	Payload []byte
}

// formatVersion is written into every column; absent means 1. In version 1 the list of brokers is a bare array.
const formatVersion = 1

const brokersKey = "brokers"

// Add takes in what is seen now (Unix ms). When a minute is over it returns what has changed.
func (h *History) Add(now int64, loads []Load) (changed []Kept) {
	minute := layers[0].every.Milliseconds()
	from := now - now%minute
	before := slices.Clone(h.brokers)
	if h.current != nil && h.current.From != from {
		changed = h.age(h.current)
		h.current = nil
	}
	next := &column{From: from, Until: from + minute, Cells: map[string][]byte{}}
	most, sum := 0.0, 0.0
	for _, l := range loads {
		at := h.index(l.Broker, loads)
		for i, x := range []float64{l.Usage, l.Throughput, l.Messages, l.Latency} {
			next.set(Measures[i], at, code(Measures[i], x))
		}
		most, sum = max(most, l.Throughput), sum+max(l.Throughput, 0)
	}
	if sum > 0 {
		next.Ratio = math.Round(100*most*float64(len(loads))/sum) / 100
	}
	if h.current == nil {
		h.current = &column{From: from, Until: from + minute}
	}
	h.current.merge(next)
	if len(changed) > 0 || !slices.Equal(before, h.brokers) {
		changed = append(changed, keep(brokersKey, h.brokers))
	}
	return changed
}

// age puts a minute that is over among the others, and what is too old for its layer into the next one.
func (h *History) age(c *column) (changed []Kept) {
	until := c.From
	for i, l := range layers {
		every := l.every.Milliseconds()
		if h.columns[i] == nil {
			h.columns[i] = map[int64]*column{}
		}
		if i == 0 {
			h.columns[0][c.From/every] = c
			changed = append(changed, keep(key(0, c.From/every), c))
		}
		until -= until % every
		until -= (l.keep - 1) * every // the oldest column that stays
		for slot, old := range h.columns[i] {
			if old.From >= until {
				continue
			}
			delete(h.columns[i], slot)
			if i+1 == len(layers) {
				continue
			}
			longer := layers[i+1].every.Milliseconds()
			if h.columns[i+1] == nil {
				h.columns[i+1] = map[int64]*column{}
			}
			into := h.columns[i+1][old.From/longer]
			if into == nil {
				into = &column{From: old.From - old.From%longer, Until: old.From - old.From%longer + longer}
				h.columns[i+1][old.From/longer] = into
			}
			into.merge(old)
			changed = append(changed, keep(key(i+1, old.From/longer), into))
		}
	}
	return changed
}

// key is that of a column: it takes the place of the one that has left the layer.
func key(layer int, slot int64) string { return fmt.Sprintf("%d/%d", layer, slot%layers[layer].keep) }

// index is the place of a broker in every column.
func (h *History) index(id string, present []Load) int {
	if h.places == nil {
		h.places = make(map[string]int, len(h.brokers))
		for i, name := range h.brokers {
			h.places[name] = i
		}
	}
	if at, ok := h.places[id]; ok {
		return at
	}
	at := len(h.brokers)
	if at >= 2*len(present) { // some have gone
		if i := h.forgotten(present); i >= 0 {
			delete(h.places, h.brokers[i])
			at = i
		}
	}
	if at == len(h.brokers) {
		h.brokers = append(h.brokers, "")
	}
	h.brokers[at], h.places[id] = id, at
	return at
}

// forgotten is the place of a broker that is not there and that no column knows; -1 = there is none.
func (h *History) forgotten(present []Load) int {
	known := make([]bool, len(h.brokers))
	for _, l := range present {
		if at, ok := h.places[l.Broker]; ok {
			known[at] = true
		}
	}
	for _, c := range h.all() {
		for _, cells := range c.Cells {
			for at, cell := range cells[:min(len(cells), len(known))] {
				known[at] = known[at] || cell != unknown
			}
		}
	}
	return slices.Index(known, false)
}

// all are the columns, oldest first.
func (h *History) all() (out []*column) {
	for _, layer := range h.columns {
		for _, c := range layer {
			out = append(out, c)
		}
	}
	if h.current != nil {
		out = append(out, h.current)
	}
	slices.SortFunc(out, func(a, b *column) int { return int(a.From/1000 - b.From/1000) })
	return out
}

func (c *column) set(measure string, at int, value byte) {
	cells := c.Cells[measure]
	for len(cells) <= at {
		cells = append(cells, unknown)
	}
	cells[at] = value
	c.Cells[measure] = cells
}

// merge takes in a column of the same time: the most counts, so that a column may come twice.
func (c *column) merge(other *column) {
	if c.Cells == nil {
		c.Cells = map[string][]byte{}
	}
	c.Ratio = max(c.Ratio, other.Ratio)
	for measure, cells := range other.Cells {
		for at, value := range cells {
			if value == unknown {
				continue
			}
			if mine := c.Cells[measure]; at >= len(mine) || mine[at] == unknown || mine[at] < value {
				c.set(measure, at, value)
			}
		}
	}
}

// steps is how many cells a doubling of a rate has: they differ by 9 %.
const steps = 8

// code is a figure as a cell.
func code(measure string, x float64) byte {
	switch {
	case !(x >= 0):
		return unknown
	case measure == "usage":
		return byte(min(math.Round(x*200), unknown-1))
	case x < 1:
		return 0
	}
	return byte(min(1+math.Round(steps*math.Log2(x)), unknown-1))
}

// value is the figure of a cell.
func value(measure string, cell byte) float64 {
	switch {
	case measure == "usage":
		return float64(cell) / 200
	case cell == 0:
		return 0
	}
	return math.Exp2(float64(cell-1) / steps)
}

func keep(key string, document any) Kept {
	if c, ok := document.(*column); ok {
		document = struct {
			Version int `json:"version"`
			*column
		}{formatVersion, c}
	}
	payload, err := json.Marshal(document)
	if err != nil {
		panic(fmt.Sprintf("history: a document of our own cannot be written: %v", err))
	}
	return Kept{key, payload}
}

// Take takes in what was kept under a key.
func (h *History) Take(key string, payload []byte) error {
	if err := cluster.CheckFormat(topics.History, payload, formatVersion); err != nil {
		return err
	}
	if key == brokersKey {
		var names []string
		if err := json.Unmarshal(payload, &names); err != nil {
			return fmt.Errorf("history: %s: %w", key, err)
		}
		h.brokers, h.places = names, nil
		return nil
	}
	var layer int
	var slot int64
	c := new(column)
	if _, err := fmt.Sscanf(key, "%d/%d", &layer, &slot); err != nil || layer < 0 || layer >= len(layers) {
		return fmt.Errorf("history: key is %q: it must be a layer and a column, as 0/17", key)
	}
	if err := json.Unmarshal(payload, c); err != nil {
		return fmt.Errorf("history: %s: %w", key, err)
	}
	if h.columns[layer] == nil {
		h.columns[layer] = map[int64]*column{}
	}
	at := c.From / layers[layer].every.Milliseconds()
	if mine := h.columns[layer][at]; mine != nil {
		c.merge(mine)
	}
	h.columns[layer][at] = c
	return nil
}

// Grid is one measure of all brokers over time, or of what else was added.
type Grid struct {
	Measure string    `json:"measure"`
	Rows    []string  `json:"rows"`   // names, in the order of Cells
	From    []int64   `json:"from"`   // Unix ms at which each column begins, oldest first
	Until   []int64   `json:"until"`  // and at which it ends
	Ratio   []float64 `json:"ratio"`  // of each column: the most loaded broker over the mean
	Cells   []byte    `json:"cells"`  // a row after the other; an index of Values, 255 = nothing is known
	Values  []float64 `json:"values"` // what the cells stand for: a fraction, bytes/s, msg/s or µs
}

// Grid is what is known of a time (Unix ms).
func (h *History) Grid(measure string, from, until int64) Grid {
	g := Grid{
		Measure: measure,
		Rows:    append([]string{}, h.brokers...),
		From:    []int64{},
		Until:   []int64{},
		Ratio:   []float64{},
		Values:  make([]float64, unknown),
	}
	for i := range g.Values {
		g.Values[i] = value(measure, byte(i))
	}
	var chosen []*column
	for _, c := range h.all() {
		if c.From >= from && c.From < until {
			chosen = append(chosen, c)
			g.From, g.Until, g.Ratio = append(g.From, c.From), append(g.Until, c.Until), append(g.Ratio, c.Ratio)
		}
	}
	g.Cells = bytes.Repeat([]byte{unknown}, len(g.Rows)*len(chosen))
	for x, c := range chosen {
		for y, cell := range c.Cells[measure] {
			if y < len(g.Rows) {
				g.Cells[y*len(chosen)+x] = cell
			}
		}
	}
	return g
}
