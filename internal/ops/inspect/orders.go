package inspect

import (
	"context"
	"errors"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/topics"
)

// Orders are what operators ordered and what still holds, by the decision log: also of a leader that is gone.
func Orders(ctx context.Context, log topics.Log) (engine.State, error) {
	state, err := leader.ReadState(ctx, log)
	if errors.Is(err, topics.ErrNoTopic) {
		return engine.State{}, nil
	}
	if err != nil {
		return engine.State{}, err
	}
	return state.Orders(time.Now().UnixMilli()), nil
}
