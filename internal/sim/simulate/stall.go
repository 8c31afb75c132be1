package simulate

// Stall is a reason of an application's own why its topics make no progress. To an observer, they can look stuck.
type Stall string

// The stalls.
const (
	UnackedLimit Stall = "unacked-limit" // the consumers have permits, but too many unacknowledged messages
	BlockedKey   Stall = "blocked-key"   // a Key_Shared subscription waits for the acknowledgments of a key
	RateLimit    Stall = "rate-limit"    // a dispatch rate limit lets hardly anything through
	NoConsumers  Stall = "no-consumers"
	NoProducers  Stall = "no-producers" // it shows in the statistics alone; Scale ends the traffic
)

// SetStall stalls the topics of a namespace, wherever they move. "" ends that. It needs Queues.Window.
func (c *Cluster) SetStall(namespace string, s Stall) {
	unread := map[Stall]float64{UnackedLimit: 1, BlockedKey: 1, RateLimit: 0.999, NoConsumers: 1}
	c.SlowConsumers(namespace, unread[s])
	for _, x := range c.namespaceBundles(namespace) {
		x.stall = s
	}
}

// Waiting is how many messages of a topic wait, and why.
type Waiting struct {
	Pending   float64 // to be stored
	Backlog   float64 // for each subscription
	Scheduled float64 // for a later time, or due and not dispatched yet; not in Backlog
	Permits   bool    // the consumers ask for messages
	Stall     Stall
}

// waitingIn returns that of all topics of a bundle together. It is zero without Queues.
func (c *Cluster) waitingIn(x *bundle) Waiting {
	if c.cfg.Queues == nil {
		return Waiting{}
	}
	w := Waiting{Permits: x.unread == 0 || x.stall != "", Stall: x.stall}
	if !x.connection.lost {
		w.Pending = min(x.queue.MsgIn, intake*x.demand(c.Elapsed()).MsgIn)
	}
	if x.traffic.MsgOut == 0 {
		return w
	}
	// All its subscriptions are equally far behind.
	w.Backlog = max(0, x.traffic.MsgIn/x.traffic.MsgOut*x.queue.MsgOut-x.queue.MsgIn)
	if w.Scheduled = x.schedule.tracked; c.now >= x.schedule.dueAt && x.schedule.messages > 0 {
		w.Backlog, w.Permits = w.Backlog+x.schedule.messages-w.Scheduled, false
	}
	return w
}

// part returns a topic's share.
func (w Waiting) part(share float64) Waiting {
	w.Pending, w.Backlog, w.Scheduled = share*w.Pending, share*w.Backlog, share*w.Scheduled
	return w
}
