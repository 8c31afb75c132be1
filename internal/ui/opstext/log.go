package opstext

import (
	"encoding/json/jsontext"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

// Log prints records of the decision log.
type Log struct {
	Details bool // print every record, with its evidence and caveats

	out   io.Writer
	json  bool
	table *terminal.Table
	begun bool

	last  leader.Stored // is not printed yet: what follows may say the same
	times int
}

// NewLog returns a printer that writes a table, or one JSON record per line.
func NewLog(w io.Writer, asJSON bool) *Log { return &Log{out: w, json: asJSON} }

// Print adds a record. Consecutive idle cycles share one row, and so do moves that were skipped for one reason.
func (p *Log) Print(r leader.Stored) {
	if p.json {
		line := jsontext.Value(slices.Clone(r.Payload))
		_ = line.Compact() // it has been decoded
		fmt.Fprintln(p.out, line)
		return
	}
	if gist := logtext.Gist(r.Record); p.times > 0 && !p.Details && gist != "" && gist == logtext.Gist(p.last.Record) {
		p.last, p.times = r, p.times+1
		return
	}
	p.line()
	p.last, p.times = r, 1
}

func (p *Log) line() {
	r, times := p.last, ""
	switch p.times {
	case 0:
		return
	case 1:
	default:
		times = fmt.Sprintf(" (%d times)", p.times)
		if r.Outcome != nil { // they share the reason, not the bundle
			times = fmt.Sprintf(" (and %d more for that reason)", p.times-1)
		}
	}
	p.times = 0
	if p.table == nil {
		p.table = terminal.NewTable(p.out)
	}
	if !p.begun {
		fmt.Fprintln(p.table, "TIME\tCYCLE\tKIND\tWHAT")
		p.begun = true
	}
	describe := logtext.Brief
	if p.Details {
		describe = logtext.Line
	}
	fmt.Fprintf(p.table, "%s\t%s\t%s\t%s%s\n", time.UnixMilli(r.At).UTC().Format("01-02 15:04:05"), orDash(r.Cycle),
		r.Kind, describe(r.Record), times)
}

// Flush writes the buffered rows.
func (p *Log) Flush() {
	p.line()
	if p.table != nil {
		p.table.Flush()
	}
}

func orDash(n int64) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprint(n)
}
