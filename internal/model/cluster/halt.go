package cluster

import "context"

type haltKey struct{}

// WithHalt returns the context of a move that an operator can halt, for example with a pause.
func WithHalt(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	return context.WithCancelCause(context.WithValue(ctx, haltKey{}, ctx))
}

// DespiteHalt returns the context that was passed to WithHalt, or ctx if there is none. It still ends when the process
// stops or loses its lock.
func DespiteHalt(ctx context.Context) context.Context {
	if parent, ok := ctx.Value(haltKey{}).(context.Context); ok {
		return parent
	}
	return ctx
}
