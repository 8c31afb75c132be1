package terminal

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestLog(t *testing.T) {
	var out strings.Builder
	logger := slog.New(NewLog(&out, slog.LevelInfo)).With("topic", "t")
	logger.Debug("nobody reads this")
	logger.Info("reading")
	logger.Warn("a broker is stale", "broker", "b\x1b[2J:1", "code", "X", "why", "it does not answer")
	logger.WithGroup("g").Error("messages were lost", "error", errors.New("closed"))
	const want = "reading (topic t)\n" +
		"warning: a broker is stale (topic t, broker b?[2J:1): it does not answer\n" +
		"warning: messages were lost (topic t): closed\n"
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &out, want)
	}
}

func TestAWarningIsNotRepeatedAtOnce(t *testing.T) {
	var out strings.Builder
	log, start := NewLog(&out, slog.LevelInfo), time.Unix(1000, 0)
	for _, r := range []struct {
		seconds time.Duration
		text    string
	}{{0, "a"}, {0, "b"}, {1, "a"}, {1, "b"}, {60, "a"}} {
		if err := log.Handle(t.Context(), slog.NewRecord(start.Add(r.seconds*time.Second), slog.LevelWarn, r.text,
			0)); err != nil {
			t.Fatal(err)
		}
	}
	if want := "warning: a\nwarning: b\nwarning: a\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
