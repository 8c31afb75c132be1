package reassign

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

const (
	pollEvery     = time.Second
	suspectEvery  = 500 * time.Millisecond // while a death is being confirmed
	registryEvery = 10 * time.Second
	requestLimit  = 3 * time.Second
	// confirmTime is how long both witnesses must agree.
	confirmTime = 2 * time.Second
	// suddenLimit is how soon after its last accepted connection Pulsar's leader must miss a broker. The kernel closes
	// the connections of a dead process at once. A partitioned broker, which may still serve clients, is missed only
	// after a keep-alive interval, so half of that is the limit if it is shorter.
	suddenLimit = 15 * time.Second
	// verdictLife is how long the result of a poll is used.
	verdictLife = 5 * time.Second
)

// Cluster is what a Watch asks.
type Cluster interface {
	BrokerIDs(ctx context.Context) ([]string, error)
	// Connect returns the IP address at which a broker's admin or client port accepts a connection. last is its
	// previous result, or "".
	Connect(ctx context.Context, broker, last string) (ip string, err error)
	// ChannelMembers returns the IP addresses of the brokers' producers on the channel, as Pulsar's leader sees them.
	ChannelMembers(ctx context.Context) ([]string, error)
}

// Watch implements cluster.Liveness. It calls a broker dead on the word of two witnesses: this process cannot connect
// to it, and Pulsar's leader has lost the producer that every running broker keeps on the channel. One goroutine polls
// it, and any can read it.
type Watch struct {
	cluster Cluster
	clock   cluster.Clock
	logger  *slog.Logger
	sudden  time.Duration // see suddenLimit

	brokers map[string]*evidence
	listed  time.Time // when the registry was read
	due     time.Time // of the next poll

	mu        sync.Mutex
	dead      []string
	reachable map[string]bool
	polled    time.Time
}

// evidence is what is known of one registered broker.
type evidence struct {
	ip       string    // that last accepted a connection
	accepted time.Time // when
	closed   bool      // the last attempt failed
	missed   time.Time // since when Pulsar's leader has missed it too; zero = it does not, or that is uncertain
	vanished bool      // both witnesses lost it at about the same time, and neither has seen it since
	resolved time.Time // when its name was last resolved
}

func (w *Watch) suspect(e *evidence, now time.Time) bool {
	return e.closed && (e.vanished || now.Sub(e.accepted) <= w.sudden)
}

// NewWatch returns a watch that knows nothing until it is polled. config is a broker's runtime configuration.
func NewWatch(c Cluster, config map[string]string, clock cluster.Clock, logger *slog.Logger) *Watch {
	w := &Watch{cluster: c, clock: clock, logger: logger, sudden: suddenLimit}
	if seconds, err := strconv.ParseInt(config["keepAliveIntervalSeconds"], 10, 32); err == nil && seconds > 0 {
		w.sudden = min(w.sudden, time.Duration(seconds)*time.Second/2)
	}
	return w
}

// Dead implements cluster.Liveness. The caller must not change the result.
func (w *Watch) Dead() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.clock.Now().Sub(w.polled) > verdictLife {
		return nil
	}
	return w.dead
}

// Reachable implements cluster.Liveness.
func (w *Watch) Reachable(broker string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.reachable[broker] && w.clock.Now().Sub(w.polled) <= verdictLife
}

// Run polls until ctx ends.
func (w *Watch) Run(ctx context.Context) {
	for ctx.Err() == nil {
		w.Poll(ctx)
		_ = w.clock.Sleep(ctx, w.due.Sub(w.clock.Now())) // it ends with ctx
	}
}

// Poll renews the evidence if that is due.
func (w *Watch) Poll(ctx context.Context) {
	if w.clock.Now().Before(w.due) {
		return
	}
	if w.clock.Now().Sub(w.listed) >= registryEvery {
		_ = w.readRegistry(ctx) // the known brokers are still watched
	}
	now := w.clock.Now()
	w.connect(ctx, now)
	missed := w.missedByLeader(ctx, now)
	w.due = now.Add(pollEvery)
	var dead []string
	for id, e := range w.brokers {
		switch {
		case !slices.Contains(missed, id) || !w.suspect(e, w.clock.Now()):
			e.missed = time.Time{}
			continue
		case e.missed.IsZero():
			e.missed, e.vanished = now, true
		}
		if now.Sub(e.missed) >= confirmTime {
			dead = append(dead, id)
		} else {
			w.due = now.Add(suspectEvery)
		}
	}
	slices.Sort(dead)
	w.publish(dead, now)
}

func (w *Watch) publish(dead []string, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reachable = make(map[string]bool, len(w.brokers))
	for id, e := range w.brokers {
		w.reachable[id] = !e.closed
	}
	for _, id := range dead {
		if !slices.Contains(w.dead, id) {
			w.logger.Warn("a broker is dead: it accepts no connections and has disconnected from Pulsar's leader",
				"broker", id)
		}
	}
	w.dead, w.polled = dead, now
}

func (w *Watch) readRegistry(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	w.listed = w.clock.Now()
	ids, err := w.cluster.BrokerIDs(ctx)
	if err != nil {
		return err
	}
	brokers := make(map[string]*evidence, len(ids))
	for _, id := range ids {
		brokers[id] = w.brokers[id]
		if brokers[id] == nil {
			brokers[id] = &evidence{closed: true}
		}
	}
	w.brokers = brokers
	return nil
}

// connect tries all brokers at once.
func (w *Watch) connect(ctx context.Context, now time.Time) {
	attempts := make([]context.Context, 0, len(w.brokers))
	for id, e := range w.brokers {
		attempts = append(attempts, cluster.Beside(w.clock, func() {
			last := e.ip
			if now.Sub(e.resolved) >= registryEvery { // another pod can have taken the address
				last, e.resolved = "", now
			}
			ip, err := w.cluster.Connect(ctx, id, last)
			e.closed = err != nil
			if err == nil {
				e.ip, e.accepted, e.vanished = ip, now, false
			}
		}))
	}
	for _, attempt := range attempts {
		<-attempt.Done()
	}
}

// missedByLeader returns the closed brokers that Pulsar's leader misses too, or nothing if that is uncertain. Each
// other broker must have exactly one producer, at its own address.
func (w *Watch) missedByLeader(ctx context.Context, now time.Time) (missed []string) {
	if !slices.ContainsFunc(slices.Collect(maps.Values(w.brokers)), func(e *evidence) bool { return w.suspect(e, now) }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	members, err := w.cluster.ChannelMembers(ctx)
	if err == nil {
		err = w.readRegistry(ctx) // afterwards, because a graceful shutdown leaves the registry first
	}
	if err != nil {
		w.logger.Debug("cannot ask Pulsar's leader about an unreachable broker", "error", err)
		return nil
	}
	closed := 0
	for id, e := range w.brokers {
		if e.closed {
			closed++
		}
		if slices.Contains(members, e.ip) {
			e.vanished = false
		} else {
			missed = append(missed, id)
		}
	}
	unexplained := slices.ContainsFunc(missed, func(id string) bool { return !w.brokers[id].closed })
	if unexplained || closed > MostDead(len(w.brokers)) || len(members)+len(missed) != len(w.brokers) {
		return nil
	}
	return missed
}
