package terminal

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ballast-lb/ballast/internal/util/brokername"
)

// Paper is what a person reads. Broker names are cut by what all of them end in, which is said once at the end, and on
// a terminal lines are folded. Tables on it are made by NewTable.
type Paper struct {
	w     io.Writer
	width int // columns of a line; 0 = any
	names Names
	ids   []string
	known map[string]bool // the same
	rest  []byte          // of a line that has not ended
	named bool            // a broker was named
	bold  bool            // the first line is the answer: on a terminal it stands out
}

// NewPaper makes the paper of one command. Width 0 leaves lines as long as they are.
func NewPaper(w io.Writer, width int, bold bool) *Paper {
	return &Paper{w: w, width: width, bold: bold}
}

// Brokers says which brokers there are.
func (p *Paper) Brokers(ids []string) {
	p.ids, p.names = ids, brokername.Of(ids)
	p.known = map[string]bool{}
	for _, id := range ids {
		p.known[id] = true
	}
}

// Write takes text of any length; whole lines are printed at once.
func (p *Paper) Write(b []byte) (int, error) {
	p.rest = append(p.rest, b...)
	for {
		at := bytes.IndexByte(p.rest, '\n')
		if at < 0 {
			return len(b), nil
		}
		line := string(p.rest[:at])
		p.rest = p.rest[at+1:]
		if err := p.line(line); err != nil {
			return 0, err
		}
	}
}

func (p *Paper) line(text string) error { return p.print(fold(p.names.In(text), p.width)) }

// print prints lines that are laid out.
func (p *Paper) print(text string) error {
	text = strings.Map(harmless, text)
	p.named = p.named || p.names.Suffix != "" && slices.ContainsFunc(p.ids, func(id string) bool {
		return strings.Contains(text, p.names.Short(id)) && !strings.Contains(text, id)
	})
	if p.bold && text != "" {
		text, p.bold = "\x1b[1m"+text+"\x1b[0m", false
	}
	_, err := fmt.Fprintln(p.w, text)
	return err
}

// cell is a cell of a table with short names. In sentences a port stays where only that is shared: they may be about
// it.
func (p *Paper) cell(text string) string {
	if p.known[text] {
		return p.names.Short(text)
	}
	return p.names.In(text)
}

// End prints what is left, and what the names are short for.
func (p *Paper) End() error {
	if len(p.rest) > 0 {
		if err := p.line(string(p.rest)); err != nil {
			return err
		}
		p.rest = nil
	}
	if !p.named {
		return nil
	}
	_, err := fmt.Fprintf(p.w, "Full broker IDs end in %s\n", p.names.Suffix)
	return err
}

// harmless takes out of a text what a terminal would obey: names come from the cluster, and whoever made them.
func harmless(r rune) rune {
	if r != '\n' && r != '\t' && unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
		return '?'
	}
	return r
}

// hanging is where the lines after the first begin: under the last column that two spaces set apart, or under the text.
var hanging = regexp.MustCompile(`^(\s*(\d+\. |watch: |stop:  )?)`)

// fold breaks a line at spaces. What has none is not broken.
func fold(text string, width int) string {
	if width == 0 || utf8.RuneCountInString(text) <= width {
		return text
	}
	return hang(text, len(hanging.FindString(text)), width)
}

// hang breaks a text whose further lines begin at a column.
func hang(text string, column, width int) string {
	var out strings.Builder
	line := column // columns used; the first ones stand there already
	out.WriteString(text[:column])
	for i, word := range words(text[column:]) {
		size := utf8.RuneCountInString(word)
		switch {
		case i == 0:
		case line+1+size > width:
			out.WriteString("\n" + strings.Repeat(" ", column))
			line = column
		default:
			out.WriteByte(' ')
			line++
		}
		out.WriteString(word)
		line += size
	}
	return out.String()
}

// words are the words of a text; a figure keeps its sign, and more spaces than one stay.
func words(text string) []string {
	out := strings.Split(strings.ReplaceAll(text, " %", "\x00%"), " ")
	for i := range out {
		out[i] = strings.ReplaceAll(out[i], "\x00", " ")
	}
	return out
}

// Fold breaks paragraphs at Width. Lines that begin with a space, and those of lists with columns, stay.
func Fold(text string) string {
	var out []string
	for _, paragraph := range strings.Split(text, "\n\n") {
		if !strings.HasPrefix(paragraph, " ") && !strings.Contains(paragraph, "   ") {
			paragraph = fold(strings.ReplaceAll(paragraph, "\n", " "), Width)
		}
		out = append(out, paragraph)
	}
	return strings.Join(out, "\n\n")
}
