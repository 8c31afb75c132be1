package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/status"
)

// An operator looks for waiting clients every glancePause, and asks again after askPause.
const glancePause, askPause = 5 * time.Second, 2 * time.Minute

// Command returns the verdict of "ballast brokers". Play is given one, because this package cannot import commands.
type Command func(context.Context, *connect.Cluster) (status.Balance, error)

// answer is a run of "ballast brokers".
type answer struct {
	began, ended time.Duration
	balance      status.Balance
}

// askWhenDelayed runs "ballast brokers" whenever a broker has kept its clients waiting, until ctx ends.
func (r *run) askWhenDelayed(ctx context.Context) {
	for pause := glancePause + tick/2; sleep(ctx, pause) == nil; {
		delayed := false
		_ = r.cluster.With(ctx, func(*simulate.Cluster) { // it fails only with ctx
			delayed = r.world.film.delayedFor(delayNotice, now()).ID != ""
		})
		if pause = glancePause; !delayed {
			continue
		}
		began := now()
		if balance, err := r.askBrokers(ctx); err != nil {
			r.note("ballast brokers fails: %v", err)
		} else {
			r.note("ballast brokers says %s", balance)
			r.record(func(t *trace) { t.answers = append(t.answers, answer{began, now(), balance}) })
		}
		pause = askPause
	}
}

// askBrokers connects as that command does, and returns its verdict.
func (r *run) askBrokers(ctx context.Context) (status.Balance, error) {
	options := r.operator.options()
	options.Patience = connect.CommandPatience
	c, err := connect.To(ctx, options)
	if err != nil {
		return "", err
	}
	defer c.Close()
	return r.brokers(ctx, c)
}

// delayedFor returns a broker that has kept its clients waiting for a period before a time, or the zero value.
func (f *film) delayedFor(period, until time.Duration) simulate.BrokerTruth {
	return findBroker(f.at(until).brokers, func(b simulate.BrokerTruth) bool {
		return f.throughout(period, until, func(x *frame) bool { return x.delays(b.ID) })
	})
}

// answersBalancedInDelay: neither does a command that observes once call such a cluster balanced.
func answersBalancedInDelay(t *trace) *Violation {
	i := slices.IndexFunc(t.answers, func(a answer) bool {
		return a.balance == status.Balanced && t.delayedFor(delayNotice+a.ended-a.began, a.ended).ID != ""
	})
	if i < 0 {
		return nil
	}
	b := t.delayedFor(delayNotice, t.answers[i].ended)
	return violation(t.answers[i].ended,
		"ballast brokers says balanced, but the %s of %s has kept its clients waiting for %v",
		b.Full, b.ID, delayNotice)
}
