package inspect

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/migrate"
)

// stepClock moves on when somebody sleeps.
type stepClock struct {
	now    time.Time
	pauses []time.Duration
	each   func() // at each sleep; may be nil
}

func (c *stepClock) Now() time.Time { return c.now }

func (c *stepClock) Sleep(ctx context.Context, d time.Duration) error {
	if c.each != nil {
		c.each()
	}
	c.now = c.now.Add(d)
	c.pauses = append(c.pauses, d)
	return ctx.Err()
}

func quietLogger() *slog.Logger { return slog.New(slog.DiscardHandler) }

// A change is believed when two looks in a row show it on every broker, by what they
// really run; the looks have a bounded rate.
func TestManagerWatch(t *testing.T) {
	const m, e = migrate.Modular, migrate.Extensible
	type look struct {
		configured, runs []migrate.Kind
		err              error
	}
	through := look{configured: []migrate.Kind{e, e}, runs: []migrate.Kind{e, e}}
	for _, x := range []struct {
		name  string
		looks []look
		after int // looks until it ends
	}{
		{"a rolling migration", []look{{configured: []migrate.Kind{m, m}}, {configured: []migrate.Kind{e, m}},
			{configured: []migrate.Kind{e, m}}, through, through}, 5},
		{"once is not enough", []look{through, {configured: []migrate.Kind{m, e}}, through, through}, 4},
		{"nor beside a failure", []look{through, {err: errors.New("refused")}, through, through}, 4},
		{"the configuration shows what no broker has followed",
			[]look{{configured: []migrate.Kind{e, e}, runs: []migrate.Kind{m, m}},
				{configured: []migrate.Kind{e, e}, runs: []migrate.Kind{m, m}},
				{configured: []migrate.Kind{e, e}, runs: []migrate.Kind{migrate.Unknown, e}}, through, through}, 5},
	} {
		n, really := 0, 0
		clock := &stepClock{now: time.Unix(0, 0)}
		w := &managerWatch{followed: m, clock: clock, logger: quietLogger(),
			configured: func(context.Context) ([]migrate.Kind, error) { n++; return x.looks[n-1].configured, x.looks[n-1].err },
			runs:       func(context.Context) ([]migrate.Kind, error) { really++; return x.looks[n-1].runs, nil }}
		err := w.run(t.Context())
		if !errors.Is(err, ErrOtherManager) || !strings.Contains(err.Error(), "extensible") ||
			!strings.Contains(err.Error(), "modular") {
			t.Errorf("%s: %v", x.name, err)
		}
		if n != x.after || clock.now.Sub(time.Unix(0, 0)) != time.Duration(n)*managerEvery {
			t.Errorf("%s: %d looks in %v, want %d, one every %v", x.name, n, clock.now.Sub(time.Unix(0, 0)),
				x.after, managerEvery)
		}
		if really == 0 || really > n {
			t.Errorf("%s: what runs was asked %d times", x.name, really)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	clock := &stepClock{each: cancel}
	if err := (&managerWatch{clock: clock}).run(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("the end of the run: %v", err)
	}
}
