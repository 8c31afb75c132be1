package mover

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

// A broker holds a request about a topic while it loads the topic, and fails at once if it cannot. Another unload would
// restart the loading, so a broker that holds requests gets more time than one that refuses them.
const (
	// heldAfter is how long a request must stay unanswered to count as held. A saturated broker answers sooner.
	heldAfter = 10 * time.Second
	// loadTimeoutReason is a broker's answer after topicLoadTimeoutSeconds. The loading goes on in the background.
	loadTimeoutReason  = "Failed to load topic within timeout"
	defaultLoadTimeout = time.Minute      // of topicLoadTimeoutSeconds
	longestLoad        = 10 * time.Minute // bounds the extra time that an earlier slow load earns a bundle

	healthLimit = 10 * time.Second // of a health check
	witnesses   = 4                // brokers whose failed health checks show that the cause is not one broker
)

// load is how a new owner took up a bundle's topics.
type load struct {
	err     error         // why it does not serve them; nil = it does
	loading bool          // it was still loading some at the end
	took    time.Duration // since it last refused them
	ended   time.Time
}

// awaitLoad waits until a broker has loaded the counted topics. A broker that refuses them gets until the grace's
// deadline. One that is loading gets two of Pulsar's attempts, or twice as long as the bundle's last load, unless it
// fails its health check while others pass theirs.
func (m *Mover) awaitLoad(going context.Context, g *grace, last time.Duration, owner string, counts []count) load {
	accepted, held := m.o.Clock.Now(), min(heldAfter, m.o.LoadTimeout/2)
	limit := accepted.Add(max(2*m.o.LoadTimeout+heldAfter, min(2*last, longestLoad)))
	probes := counts[:min(len(counts), countWidth)] // a few topics show whether the broker serves any
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		asked := m.o.Clock.Now()
		limited, cancel := context.WithTimeout(going, max(g.deadline.Sub(asked), held))
		m.count(limited, owner, probes, func(c *count) bool { return c.now == nil })
		cancel()
		l := load{err: unserved(probes), ended: m.o.Clock.Now()}
		if l.err == nil && len(probes) < len(counts) {
			probes = counts
			continue
		}
		l.loading = some(probes, func(c *count) bool {
			return c.err != nil && (l.ended.Sub(asked) >= held || strings.Contains(c.err.Error(), loadTimeoutReason))
		})
		if l.err != nil && !l.loading {
			accepted = l.ended
		}
		l.took = l.ended.Sub(accepted)
		if l.loading && g.over() && !g.stopped && l.ended.Before(limit) {
			if !m.failsAlone(going, owner) {
				g.deadline = m.o.Clock.Now().Add(min(m.o.Verify, limit.Sub(l.ended)))
			} else {
				l.loading, l.took = false, 0 // it hangs
			}
		}
		if l.err == nil && !l.loading || g.over() || g.sleep(pause) != nil {
			return l
		}
	}
}

// healthy reports whether a broker passes its health check, or cannot be checked.
func (m *Mover) healthy(ctx context.Context, broker string) bool {
	if m.o.Healthy == nil || broker == "" {
		return true
	}
	limited, cancel := context.WithTimeout(ctx, healthLimit)
	defer cancel()
	return m.o.Healthy(limited, broker) == nil
}

// failsAlone reports whether a broker fails its health check both before and after another one passes. An outage that
// begins or ends between two checks therefore does not count.
func (m *Mover) failsAlone(ctx context.Context, broker string) bool {
	if m.healthy(ctx, broker) {
		return false
	}
	begun := m.o.Clock.Now()
	return m.anotherIsHealthy(ctx, broker, "") && !m.passesWithin(ctx, ownerLimit(m.o.Clock.Now().Sub(begun)), broker)
}

// anotherIsHealthy reports whether a broker besides the owner passes its health check, which writes to storage. If
// none of a few does, no move can get a topic loaded. The broker first, unless it is "", is checked first.
func (m *Mover) anotherIsHealthy(ctx context.Context, owner, first string) bool {
	limited, cancel := context.WithTimeout(ctx, healthLimit)
	defer cancel()
	ids, _ := m.o.Cluster.BrokerIDs(limited) // without the registry, only the first is checked
	ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == owner || id == first })
	if first != "" {
		ids = slices.Insert(ids, 0, first)
	}
	return slices.ContainsFunc(ids[:min(len(ids), witnesses)], func(id string) bool { return m.healthy(ctx, id) })
}

// entries returns the load as an outcome lists it. A broker that refused the topics says nothing about their load time.
func (l load) entries(owner string) []engine.Load {
	if l.err != nil && !l.loading {
		return nil
	}
	return []engine.Load{{Broker: owner, Millis: l.took.Milliseconds()}}
}

// why says why a broker does not serve a bundle, or "" if it does.
func (l load) why(owner string) string {
	switch owner = cmp.Or(owner, "the new owner"); {
	case l.err == nil:
		return ""
	case l.loading:
		return owner + " is still loading its topics after " + l.took.Round(time.Second).String()
	}
	return owner + " does not serve its topics: " + l.err.Error()
}
