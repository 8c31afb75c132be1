package cluster

import "context"

// Urgency says how soon a move must start, and so how long it waits for answers that cannot stop it.
type Urgency uint8

// The urgencies, in ascending order.
const (
	Routine    Urgency = iota
	Overloaded         // its source is overloaded, or about to be
	Delayed            // its source's clients or requests are waiting
)

type urgencyKey struct{}

// WithUrgency returns the context of a move with an urgency.
func WithUrgency(ctx context.Context, u Urgency) context.Context {
	return context.WithValue(ctx, urgencyKey{}, u)
}

// UrgencyOf returns the urgency of a context's move. That of a Wave is Delayed.
func UrgencyOf(ctx context.Context) Urgency {
	if InWave(ctx) {
		return Delayed
	}
	u, _ := ctx.Value(urgencyKey{}).(Urgency)
	return u
}
