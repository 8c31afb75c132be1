package pulsar

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/apache/pulsar-client-go/pulsar/log"
)

// The client library reconnects without telling its user, and may lose then what waited inside it (v0.21.0: the rest of
// the batch that it hands out, when messages wait behind it and its first attempt succeeds). Only its log says so.
// clientLogger is that log. It passes the lines on to slog as debug lines (what they complain of is expected here, and
// handled) and tells the subscription that lost its connection. If the library's words change, the library reconnects
// by itself and only such a loss is not noticed: logtest's "interrupted" fails then on a real cluster.
const lineClosed = "connection closed and send to connectClosedCh"

const (
	lineProducerConnected = "Connected producer"
	lineReady             = "Connection is ready"
)

// noConnection begins the lines that say why a connection failed; the library's errors only say that it did.
var noConnection = []string{"Failed to connect to broker", "Failed to configure TLS", "Failed to load auth credentials",
	"Failed to perform initial handshake", "Failed to establish connection with broker"}

// tap is told why a source has ended. It is called from the library's goroutines and must not block.
type tap func(why string)

// taps finds the tap of a subscription by its name, and remembers why connecting failed last, which the library's
// errors do not say.
type taps struct {
	hosts      lookupHosts
	reconnects sync.Map // producer name to a func() that is called before its pending messages are sent again

	mu     sync.Mutex
	byName map[string]tap
	reason string
}

func newTaps() *taps { return &taps{byName: map[string]tap{}} }

func (t *taps) add(subscription string, f tap) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.byName[subscription] = f
}

func (t *taps) remove(subscription string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byName, subscription)
}

func (t *taps) failed(text, err string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reason = strings.TrimRight(text, ". ")
	if err != "" {
		t.reason += ": " + err
	}
}

// takeReason is why the last connection failed, "" if none did since it was asked.
func (t *taps) takeReason() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.reason
	t.reason = ""
	return r
}

// clientLogger implements both log.Logger and log.Entry.
type clientLogger struct {
	out          *slog.Logger
	taps         *taps
	subscription string
	producer     string
	err          string
	host         string // of the connection

	producerConnected func() // may be nil; must not block
}

var (
	_ log.Logger = (*clientLogger)(nil)
	_ log.Entry  = (*clientLogger)(nil)
)

func newClientLogger(out *slog.Logger, taps *taps) *clientLogger {
	return &clientLogger{out: out.With("client", "pulsar"), taps: taps}
}

// with is the logger with one more field.
func (l *clientLogger) with(fields log.Fields) *clientLogger {
	next := *l
	args := make([]any, 0, 2*len(fields))
	for name, value := range fields {
		switch v := value.(type) {
		case error:
			next.err = v.Error()
		case *url.URL:
			if name == "remote_addr" {
				next.host = v.Host
			}
		case string:
			if name == "subscription" {
				next.subscription = v
			}
			if name == "producer_name" {
				next.producer = v
			}
		}
		args = append(args, name, value)
	}
	next.out = l.out.With(args...)
	return &next
}

// line logs one line and acts on it.
func (l *clientLogger) line(level slog.Level, text string) {
	l.out.Log(context.Background(), level, text)
	if text == lineProducerConnected {
		if reconnected, ok := l.taps.reconnects.Load(l.producer); ok {
			reconnected.(func())()
		}
		if l.producerConnected != nil {
			l.producerConnected()
		}
	}
	if text == lineReady {
		l.taps.hosts.connected(l.host)
	}
	if text != lineClosed {
		if slices.ContainsFunc(noConnection, func(begin string) bool { return strings.HasPrefix(text, begin) }) {
			l.taps.failed(text, l.err)
			l.taps.hosts.failed(l.host)
		}
		return
	}
	l.taps.mu.Lock()
	f := l.taps.byName[l.subscription]
	l.taps.mu.Unlock()
	if f != nil {
		f("the connection was lost")
	}
}

const levelTrace = slog.LevelDebug - 4

func (l *clientLogger) SubLogger(fields log.Fields) log.Logger { return l.with(fields) }
func (l *clientLogger) WithFields(fields log.Fields) log.Entry { return l.with(fields) }
func (l *clientLogger) WithField(name string, value any) log.Entry {
	return l.with(log.Fields{name: value})
}
func (l *clientLogger) WithError(err error) log.Entry { return l.with(log.Fields{"error": err}) }

// Debug is called for every message; it formats nothing unless someone listens.
func (l *clientLogger) Debug(args ...any) {
	if len(args) == 1 && args[0] == lineClosed {
		l.line(levelTrace, lineClosed)
	} else if l.out.Enabled(context.Background(), levelTrace) {
		l.line(levelTrace, fmt.Sprint(args...))
	}
}

func (l *clientLogger) Debugf(format string, args ...any) {
	if l.out.Enabled(context.Background(), levelTrace) {
		l.line(levelTrace, fmt.Sprintf(format, args...))
	}
}

func (l *clientLogger) Info(args ...any)  { l.line(slog.LevelDebug, fmt.Sprint(args...)) }
func (l *clientLogger) Warn(args ...any)  { l.line(slog.LevelDebug, fmt.Sprint(args...)) }
func (l *clientLogger) Error(args ...any) { l.line(slog.LevelDebug, fmt.Sprint(args...)) }
func (l *clientLogger) Infof(format string, args ...any) {
	l.line(slog.LevelDebug, fmt.Sprintf(format, args...))
}
func (l *clientLogger) Warnf(format string, args ...any) {
	l.line(slog.LevelDebug, fmt.Sprintf(format, args...))
}
func (l *clientLogger) Errorf(format string, args ...any) {
	l.line(slog.LevelDebug, fmt.Sprintf(format, args...))
}
