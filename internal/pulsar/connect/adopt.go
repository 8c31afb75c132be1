package connect

import (
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
)

// Adopt makes a view continue from the leader's load model, so that both see the same load. Call it before the view's
// first observation. A nil history changes nothing.
func (c *Cluster) Adopt(views source.View, h *loadstate.History) {
	if f, ok := c.followers.Load(views); ok && h != nil {
		process := f.(*follower).process
		process.Tracker.Adopt(h)
		c.adoptGiven(f.(*follower), h)
		for id, b := range h.Brokers {
			if b.Delay.Relief != loadstate.ReliefNone || b.Delay.Episode.State == loadstate.EpisodeHeld {
				process.Watcher.Suspect(id)
			}
		}
	}
}
