package pulsar

import (
	"context"
	"errors"
	"strings"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"

	"github.com/ballast-lb/ballast/topics"
)

// Brokers have two faults that would block exclusive publishers forever. If adding a producer fails after the topic was
// reserved for it, as when storage fails, the topic stays reserved until it is unloaded (AbstractTopic.addProducer).
// And the producers that wait in line are not told when their topic is unloaded.

const (
	// vacantFor is how long a reserved topic must have no producer. Handing it over takes one metadata write.
	vacantFor = 2 * time.Second
	// lineCheck is the time between two checks of a publisher that waits in line.
	lineCheck = 20 * time.Second
	// reservedWords are part of the broker's refusal of a reserved topic.
	reservedWords = "existing exclusive producer"
)

// errLineMoved means that a publisher may be waiting in a line that no longer exists.
var errLineMoved = errors.New("the topic's exclusive producer has changed")

// createExclusive creates an exclusive publisher's producer. After errLineMoved, the caller starts again.
func (p *publisher) createExclusive(ctx context.Context) (*producer, error) {
	if p.options.ProducerAccessMode == client.ProducerAccessModeExclusive {
		producer, err := p.createAcrossMove(ctx)
		if err != nil && strings.Contains(err.Error(), reservedWords) && p.log.free(ctx, p.name) {
			return p.createAcrossMove(ctx)
		}
		return producer, err
	}
	waiting, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	p.log.work.Go(func() { leave(p.log.watchLine(waiting, p.name)) })
	producer, err := p.create(waiting)
	if err != nil && ctx.Err() == nil && errors.Is(context.Cause(waiting), errLineMoved) {
		return nil, errLineMoved
	}
	return producer, err
}

// watchLine returns errLineMoved when another producer has got the topic, or when it has freed the topic.
func (l *Log) watchLine(ctx context.Context, n topics.Name) error {
	first := ""
	for pause := vacantFor; elapse(ctx, pause); pause = lineCheck {
		switch holder, err := l.admin.holder(ctx, n); {
		case err != nil:
		case holder == "" && l.free(ctx, n), holder != "" && first != "" && holder != first:
			return errLineMoved
		case first == "":
			first = holder
		}
	}
	return ctx.Err()
}

// free unloads a reserved topic that has no producer, and reports whether it did. A producer that gets the topic at
// the last moment loses it again, as when the topic's bundle moves.
func (l *Log) free(ctx context.Context, n topics.Name) bool {
	vacant := func() bool {
		holder, err := l.admin.holder(ctx, n)
		return err == nil && holder == ""
	}
	if !vacant() || !elapse(ctx, vacantFor) || !vacant() {
		return false
	}
	if err := l.admin.unload(ctx, n); err != nil {
		l.options.Logger.Warn("the topic is reserved for a producer that is gone; unload it with pulsar-admin topics unload",
			"topic", n.String(), "error", err)
		return false
	}
	l.options.Logger.Warn("unloaded a topic that was reserved for a producer that is gone", "topic", n.String())
	return true
}

// elapse waits for d, and reports false if ctx ends first.
func elapse(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
