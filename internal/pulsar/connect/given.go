package connect

import (
	"maps"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/util/configfile"
)

// adoptGiven makes a command use the leader's zones and capacity overrides. What its own file says comes first, with a
// warning if that differs. An instance keeps to its own configuration, or a removed entry would never go away.
func (c *Cluster) adoptGiven(f *follower, leaders *loadstate.History) {
	if f.Continuous || f.zones.leaders != nil || len(leaders.Zones)+len(leaders.Overrides) == 0 {
		return
	}
	f.zones.leaders = maps.Collect(maps.All(leaders.Zones))
	path := c.Settings.Ballast.BallastCapacityOverridesFile
	own, _ := configfile.Capacities(path) // newFollower has reported any error
	if len(own) == 0 {
		f.process.Tracker.SetOverrides(leaders.Overrides)
	}
	differs := len(own) > 0 && !maps.Equal(own, leaders.Overrides)
	for id, zone := range f.zones.overrides {
		differs = differs || leaders.Zones[id] != "" && leaders.Zones[id] != zone
	}
	if differs {
		c.Logger.Warn("this command uses its own ballastCapacityOverridesFile, which differs from the leader's", "file", path)
	}
}
