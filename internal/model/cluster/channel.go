package cluster

import (
	"context"
	"errors"
)

// WasRefused reports whether a request or an event was refused, so that it changed nothing. Such an error has a Refused
// method that returns true.
func WasRefused(err error) bool {
	var no interface{ Refused() bool }
	return errors.As(err, &no) && no.Refused()
}

// Channel changes ownership by writing to the service unit state channel, as Pulsar's leader does. Nothing was written
// if the error WasRefused. A nil error means that the event is stored, but another writer's can have come first.
type Channel interface {
	// Release asks a bundle's owner to close its topics and pass it on.
	Release(ctx context.Context, bundle, source, destination string) error
	// Disconnect is a Release in which the owner disconnects the clients before it closes the topics, so that no write
	// stays pending on their connections. It is refused where it is not needed, or could lose a commit.
	Disconnect(ctx context.Context, h Handover) error
	// Force gives a bundle that source owns or is releasing to destination, without the help of source.
	Force(ctx context.Context, bundle, source, destination string) error
}

// Handover is a transfer that begins as an unload without a destination.
type Handover struct {
	Bundle, Source, Destination string
	// Unload asks the source itself to begin, which it can only while it is connected to the channel. With nil, the
	// channel's writer begins, so that a source whose admin API is slow need not answer.
	Unload func(context.Context) error
}

// Liveness tells which brokers' processes are running. A broker can be neither dead nor reachable.
type Liveness interface {
	// Dead returns the registered brokers that are confirmed dead, ordered by id.
	Dead() []string
	// Reachable reports whether a broker accepts this process's connections.
	Reachable(broker string) bool
}
