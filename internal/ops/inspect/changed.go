package inspect

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

const (
	managerEvery = 30 * time.Second // between two looks at what the brokers run
	managerLooks = 2                // in a row say that they run another one before that is believed
)

// ErrOtherManager ends a run: brokers that publish their load and their ownership are followed in another way than
// those that only report.
var ErrOtherManager = errors.New("the brokers have switched to another load manager: restart Ballast")

// managerWatch looks whether the brokers still run the load manager that the cluster is followed as.
type managerWatch struct {
	followed migrate.Kind
	// configured are the kinds of the brokers that answer by their configuration, and runs by what they really run, which
	// takes more requests. The configuration can show what a broker has not followed.
	configured, runs func(context.Context) ([]migrate.Kind, error)
	clock            cluster.Clock
	logger           *slog.Logger
}

// run returns an error that wraps ErrOtherManager once every broker that answers runs one other load manager, and that
// of ctx when it ends before. While brokers are mixed the views say why nothing is decided, and this waits.
func (w *managerWatch) run(ctx context.Context) error {
	for seen := 0; ; {
		if err := w.clock.Sleep(ctx, managerEvery); err != nil {
			return err
		}
		to, moved, err := w.look(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil: // the views say so, too, when they cannot look
			w.logger.Debug("cannot tell which load manager the brokers run", "error", err)
			seen = 0
		case !moved:
			seen = 0
		default:
			if seen++; seen == managerLooks {
				return fmt.Errorf("%w: %s, previously %s", ErrOtherManager, to, w.followed)
			}
		}
	}
}

func (w *managerWatch) look(ctx context.Context) (to migrate.Kind, moved bool, err error) {
	for _, ask := range []func(context.Context) ([]migrate.Kind, error){w.configured, w.runs} {
		kinds, err := ask(ctx)
		if err != nil {
			return migrate.Unknown, false, err
		}
		if to, moved = migrate.Moved(w.followed, kinds); !moved {
			return migrate.Unknown, false, nil
		}
	}
	return to, true, nil
}

// WatchManager follows which load manager the brokers run until ctx ends, or until every broker that answers runs one
// other than the cluster is followed as: the error wraps ErrOtherManager then.
func WatchManager(ctx context.Context, s *connect.Cluster) error {
	w := &managerWatch{
		followed: migrate.OfClass(s.Class), clock: cluster.SystemClock{}, logger: s.Logger,
		configured: func(ctx context.Context) ([]migrate.Kind, error) {
			// Any one broker will do: all of them are asked only once it has changed.
			config, err := s.Admin.RuntimeConfig(ctx)
			return []migrate.Kind{migrate.OfClass(config[migrate.Key])}, err
		},
		runs: func(ctx context.Context) ([]migrate.Kind, error) {
			c, err := Managers(ctx, s)
			if err != nil {
				return nil, err
			}
			var out []migrate.Kind
			for _, b := range c.Brokers {
				if b.Version != "" {
					out = append(out, b.Runs())
				}
			}
			return out, nil
		},
	}
	return w.run(ctx)
}
