package simulate

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// StuckKinds are the ways in which a simulated topic can be stuck.
var StuckKinds = []loadstate.StuckKind{loadstate.StuckSubscription, loadstate.StuckWrites, loadstate.StuckClosed,
	loadstate.StuckLoading}

// Stuck is a topic's fault. It shows in the topic's statistics, and leaves the load of its broker unchanged.
type Stuck struct {
	Kind   loadstate.StuckKind // "" = the topic works
	Since  int64               // Unix ms
	Before float64             // messages that it had received by then
}

// Stick makes a topic stuck, given its name in TopicFigures and one of StuckKinds. The fault ends when the topic is
// unloaded, or its bundle is. A topic that does not load cannot be unloaded alone. It needs Config.Queues.
//
// loadstate.StuckFenced is accepted too, but the caller has to refuse that topic's readers.
func (c *Cluster) Stick(topic string, kind loadstate.StuckKind) error {
	if !slices.Contains(StuckKinds, kind) && kind != loadstate.StuckFenced {
		return fmt.Errorf("kind is %q: it must be one of %q", kind, StuckKinds)
	}
	x, i := c.findTopic(topic)
	if x == nil || !x.loaded() {
		return fmt.Errorf("no broker has loaded the topic %q", topic)
	}
	if x.server.count(); x.stuck == nil {
		x.stuck = map[string]Stuck{}
	}
	x.stuck[topic] = Stuck{Kind: kind, Since: c.now, Before: x.figuresOf(i).Counted.MsgIn}
	return nil
}

// Unstick ends a topic's fault, if it has one.
func (c *Cluster) Unstick(topic string) {
	if x, _ := c.findTopic(topic); x != nil {
		delete(x.stuck, topic)
	}
}

// StuckTopics returns the faults that have not ended, by topic.
func (c *Cluster) StuckTopics() map[string]Stuck {
	all := map[string]Stuck{}
	for _, x := range c.bundles {
		if x.loaded() {
			maps.Copy(all, x.stuck)
		}
	}
	return all
}

// findTopic returns the bundle of a client topic and its index there, or nil.
func (c *Cluster) findTopic(name string) (*bundle, int) {
	hash := event.TopicHash(name)
	for _, x := range c.sortedBundles() {
		if !x.keys.Contains(hash) {
			continue
		}
		if i := slices.Index(x.topicNames(), name); i >= 0 {
			return x, i
		}
	}
	return nil, 0
}

// UnloadTopic implements cluster.TopicUnloader. The topic's clients are back at once.
func (e *Embedded) UnloadTopic(ctx context.Context, broker, topic string) error {
	return e.ask(ctx, func(c *Cluster) error {
		b, err := c.answering(broker)
		switch x, _ := c.findTopic(topic); {
		case err != nil:
			return err
		case x == nil:
			return refused(http.StatusNotFound, "the topic %s does not exist", topic)
		case x.server != b:
			return refused(http.StatusPreconditionFailed, "%s does not own %s", broker, topic)
		case x.stuck[topic].Kind == loadstate.StuckLoading:
			return &Error{Status: http.StatusInternalServerError, Err: errTimedOut}
		default:
			delete(x.stuck, topic)
			return nil
		}
	})
}
