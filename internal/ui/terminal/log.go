package terminal

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// Log writes what a command says on its way as sentences for people, "warning: ..." where something is wrong. A program
// that goes on running has a log with times instead.
type Log struct {
	out   io.Writer
	least slog.Leveler
	mu    *sync.Mutex
	attrs []slog.Attr
	said  map[string]time.Time // when each warning was last written; guarded by mu
}

// repeatAfter is how long a warning is not written again. The drains of a batch give the same ones together.
const repeatAfter = 5 * time.Second

// NewLog makes a handler that leaves out what is below a level.
func NewLog(w io.Writer, least slog.Leveler) *Log {
	return &Log{out: w, least: least, mu: new(sync.Mutex), said: map[string]time.Time{}}
}

// Enabled implements slog.Handler.
func (l *Log) Enabled(_ context.Context, level slog.Level) bool { return level >= l.least.Level() }

// WithAttrs implements slog.Handler.
func (l *Log) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *l
	with.attrs = append(with.attrs[:len(with.attrs):len(with.attrs)], attrs...)
	return &with
}

// WithGroup implements slog.Handler: a sentence has no groups.
func (l *Log) WithGroup(string) slog.Handler { return l }

// Handle implements slog.Handler.
func (l *Log) Handle(_ context.Context, r slog.Record) error {
	var about []string
	why := ""
	add := func(a slog.Attr) bool {
		switch text := a.Value.Resolve().String(); {
		case a.Key == "code": // the reason beside it says the same
		case text == "":
		case a.Key == "error" || a.Key == "why":
			why = ": " + text
		default:
			about = append(about, a.Key+" "+text)
		}
		return true
	}
	for _, a := range l.attrs {
		add(a)
	}
	r.Attrs(add)
	text := r.Message
	if len(about) > 0 {
		text += " (" + strings.Join(about, ", ") + ")"
	}
	if text += why; r.Level >= slog.LevelWarn {
		text = "warning: " + text
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.Level >= slog.LevelWarn {
		if at, ok := l.said[text]; ok && r.Time.Sub(at) < repeatAfter {
			return nil
		}
		l.said[text] = r.Time
	}
	_, err := fmt.Fprintln(l.out, strings.Map(harmless, text))
	return err
}
