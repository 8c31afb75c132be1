package cluster

import "context"

type sourceKey struct{}

// WithSource names the broker that is to give up a bundle. An Unload under the returned context fails if it reaches
// that broker after the bundle has left, and does not go on to the next owner.
func WithSource(ctx context.Context, broker string) context.Context {
	return context.WithValue(ctx, sourceKey{}, broker)
}

// SourceOf returns the broker that WithSource has named, or "".
func SourceOf(ctx context.Context) string {
	broker, _ := ctx.Value(sourceKey{}).(string)
	return broker
}
