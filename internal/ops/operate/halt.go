package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics"
)

// haltStep is how long a command that halts moves waits for the lock's broker, and for its last attempt to be stored.
const haltStep = 3 * time.Second

// halt sends a command that halts moves. It needs only the topic of commands: if the brokers of the lock and the
// decision log do not answer, the command is stored all the same, and the error says that it is unconfirmed.
func (s *Session) halt(ctx context.Context, c cluster.Cluster, k engine.Command) (engine.Record, error) {
	r, err := s.send(ctx, presumedLeader{c}, k)
	if err == nil || ctx.Err() != nil || errors.Is(err, leader.ErrNoLeader) || errors.Is(err, leader.ErrNoAnswer) ||
		errors.Is(err, webclient.Unauthorized) {
		return r, err
	}
	ctx, cancel := context.WithTimeout(ctx, haltStep)
	defer cancel()
	if failed := leader.Post(ctx, s.Topics, k); failed != nil {
		return r, fmt.Errorf("%s has failed, so moves may continue: %w; run it again, or stop the Ballast instances",
			k.What, failed)
	}
	return r, fmt.Errorf("%w: %w; %s is stored, and takes effect as soon as a leader reads it", leader.ErrNoAnswer, err,
		k.What)
}

// presumedLeader counts one leader if the broker that has the lock does not answer.
type presumedLeader struct{ cluster.Cluster }

func (c presumedLeader) Publishers(ctx context.Context, topic string) (int, error) {
	limited, cancel := context.WithTimeout(ctx, haltStep)
	defer cancel()
	n, err := c.Cluster.Publishers(limited, topic)
	if err != nil && topic == topics.Leader && limited.Err() != nil && ctx.Err() == nil {
		return 1, nil
	}
	return n, err
}
