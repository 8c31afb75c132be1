package simulate

import (
	"context"
	"net/http"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Subscription is the name of every simulated topic's subscription.
const Subscription = "s"

// LiveTopic is what a topic's owner answers about it at this moment.
type LiveTopic struct {
	Owner     string // broker id
	Flow      cluster.TopicFlow
	Writes    cluster.TopicWrites
	Waiting   Waiting
	Counted   Traffic // messages and bytes since its owner loaded it
	Consumers int
	Figures   TopicFigures

	// Only a segment has these.
	StorageSize, BacklogSize float64 // bytes
	Sealed                   bool
}

// LiveTopic finds a client topic by its name in TopicFigures. It returns nil if there is none or the cluster has no
// Queues, and an *Error while no broker has loaded the topic.
func (e *Embedded) LiveTopic(ctx context.Context, name string) (t *LiveTopic, err error) {
	_, namespace := event.Topic(name)
	hash := event.TopicHash(name)
	err = e.ask(ctx, func(c *Cluster) error {
		if c.cfg.Queues == nil {
			return nil
		}
		for _, x := range c.flows() {
			if x.namespace != namespace || !x.keys.Contains(hash) {
				continue
			}
			switch i := slices.Index(x.topicNames(), name); {
			case i < 0:
			case x.server == nil:
				return refused(http.StatusPreconditionFailed, "%s has no owner", name)
			case x.server.alive() && !x.loaded():
				return &Error{Status: http.StatusInternalServerError, Err: errNoLedger}
			default:
				t = c.liveTopic(x, i)
			}
		}
		return nil
	})
	return t, err
}

// liveTopic returns one topic's share of a bundle that has a server.
func (c *Cluster) liveTopic(x *bundle, topic int) *LiveTopic {
	x.server.count()
	share := x.topicShare(topic)
	w := c.waitingIn(x).part(share)
	t := &LiveTopic{Owner: x.server.ID, Waiting: w, Counted: x.total.Times(share), Figures: x.figuresOf(topic)}
	t.Writes = cluster.TopicWrites{Stored: t.Counted.MsgIn, Pending: w.Pending}
	t.Flow.Received = t.Counted.MsgIn + w.Pending
	t.Flow.Producers, t.Consumers = x.clients()
	if s := x.segment; s != nil {
		t.StorageSize, t.Sealed = s.stored+x.total.BytesIn, s.Sealed
		t.BacklogSize = w.Backlog * x.traffic.BytesIn / x.traffic.MsgIn
	}
	if x.total.MsgIn > 0 {
		t.Flow.Bytes = t.Flow.Received * x.total.BytesIn / x.total.MsgIn
	}
	if x.traffic.MsgOut > 0 {
		each := share * x.traffic.MsgIn / x.traffic.MsgOut
		t.Flow.Subscriptions = map[string]cluster.SubscriptionFlow{Subscription: {Delivered: each * x.total.MsgOut,
			Backlog: w.Backlog, Scheduled: w.Scheduled, Ready: w.Permits && x.stall != UnackedLimit}}
	}
	return t
}
