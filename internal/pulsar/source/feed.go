package source

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

// feed brings the messages of one topic into a fold.
type feed struct {
	topic string
	fold  fold

	mu  sync.Mutex
	sub topics.Subscription
}

// fold takes in messages: a tableview.View does, and owners.
type fold interface {
	Apply(m topics.Message)
	// Run applies what a subscription delivers until that or ctx ends, and returns why.
	Run(ctx context.Context, s topics.Subscription) error
}

func (f *feed) subscription() topics.Subscription {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.sub
}

// replace puts another subscription in the place of the present one, which is returned.
func (f *feed) replace(sub topics.Subscription) (before topics.Subscription) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before, f.sub = f.sub, sub
	return before
}

// run feeds until ctx ends, going over to the next subscription when one takes the place of another.
func (f *feed) run(ctx context.Context) error {
	for {
		sub := f.subscription()
		if err := f.fold.Run(ctx, sub); !errors.Is(err, topics.ErrClosed) || f.subscription() == sub {
			return fmt.Errorf("%s: %w", f.topic, err)
		}
	}
}

const rereadLimit = 30 * time.Second

// reread reads the ownership topic again from its start when messages of it were lost: what the topic still holds tells
// who owns what. Until it has caught up the old fold stays, and the loss keeps everything frozen.
func (v *Published) reread(ctx context.Context) error {
	f := v.owning
	if !f.subscription().Status().Lossy() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, rereadLimit)
	defer cancel()
	sub, err := v.subscribe(ctx, f.topic)
	if err != nil {
		return err
	}
	next := newOwners(v.o.Logger)
	err = topics.Drain(ctx, sub, func(m topics.Message) error {
		next.Apply(m)
		return nil
	})
	if err != nil {
		return errors.Join(err, sub.Close())
	}
	v.owners.take(next)
	return f.replace(sub).Close()
}
