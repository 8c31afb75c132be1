package cluster

import "time"

const (
	// Lagging is the Contact.Delay from which a broker counts as slow.
	Lagging = time.Second
	// SlowLimit is how long a background read waits for a broker. A saturated broker can take this long to answer, and
	// it is the one whose load matters most.
	SlowLimit = 30 * time.Second
	// ReliefListAge is how old a topic list can be for the relief of its broker, which should not have to send another.
	ReliefListAge = 3 * time.Minute
)

// Contact is what the requests to a broker have shown about it, apart from their answers. The zero value is a prompt
// broker with a correct clock.
type Contact struct {
	// Ahead is how far its clock is ahead of ours, at least; negative if it is behind.
	Ahead time.Duration
	// Delay is how long it took to answer the last trivial request; 0 if that failed at once.
	Delay time.Duration
	// Hangs means that it accepts connections but does not answer in time. A dead broker accepts none.
	Hangs bool
}

// ContactWith returns what a cluster knows of its contact with a broker, without a request.
func ContactWith(c any, broker string) Contact {
	if c, ok := c.(interface{ Contact(broker string) Contact }); ok {
		return c.Contact(broker)
	}
	return Contact{}
}

// startError is how far two estimates of one start time can differ, in ms. Each depends on a clock and on the duration
// of a request. No broker starts twice within that time.
const startError = 20_000

// Restarted reports whether a broker's start time belongs to a later run than an earlier reading of it. Both are in
// Unix ms, and 0 is unknown.
func Restarted(before, now int64) bool { return before > 0 && now-before > startError }
