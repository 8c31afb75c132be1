package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
)

// Each fault has its own broker, so that they can be combined.
var (
	demoStuck     = simulate.DemoBroker(1)
	demoVictim    = simulate.DemoBroker(2)
	demoScheduler = simulate.DemoBroker(3)
	demoCongested = simulate.DemoBroker(4)
	demoNewcomer  = simulate.DemoBroker(simulate.DemoBrokers)
)

const (
	// demoLinkShare is the fraction of its traffic that a full link still carries.
	demoLinkShare = 0.7
	// demoSchedule is how long scheduled messages pile up before they fall due.
	demoSchedule = 20 * time.Second
	// demoScalable has a trickle of traffic for demoWarmUp, so that its broker's statistics list it before its surge.
	demoScalable, demoWarmUp = "topic://shop/clicks/live", 10 * time.Second
)

// hurts are the buttons of the page that do something to the cluster.
func (d *demo) hurts() []dashboard.Deed {
	on := func(f func(*simulate.Cluster) error) func(context.Context) error {
		return func(ctx context.Context) (err error) {
			return cmp.Or(d.cluster.With(ctx, func(c *simulate.Cluster) { err = f(c) }), err)
		}
	}
	return []dashboard.Deed{
		{Name: "Make a bundle hot", Do: on(heat)},
		{Name: "Make a scalable topic hot", Do: on(heatScalable)},
		{Name: "Fill the link of " + demoCongested, Do: on(fillLink)},
		{Name: "Schedule messages", Do: on(scheduleMessages)},
		{Name: "Make a topic stuck", Do: on(stickTopic(&d.stuck))},
		{Name: "Add an unreachable broker", Do: on(addUnreachable)},
		{Name: "Repair the network", Do: on(repairNetwork)},
		{Name: "Kill " + demoVictim, Do: on(func(c *simulate.Cluster) error { return c.Kill(demoVictim) })},
		{Name: "Start it again", Do: on(func(c *simulate.Cluster) error { return c.Restart(demoVictim) })},
		{
			Name: "Double the traffic of shop/orders",
			Do:   on(func(c *simulate.Cluster) error { return c.Scale("shop/orders", 2) }),
		},
		{Name: "Halve it", Do: on(func(c *simulate.Cluster) error { return c.Scale("shop/orders", 0.5) })},
	}
}

// heat raises the traffic of the first bundle of a namespace until a broker is saturated.
func heat(c *simulate.Cluster) error {
	bundles := c.Snapshot().Bundles
	at := slices.IndexFunc(bundles, func(b balance.Bundle) bool { return b.Namespace == "iot/sensors" })
	for step := 0; step < 500 && c.Sample(simulate.Usage).Peak < 1; step++ {
		if err := c.Scale(bundles[at].Name, 1.02); err != nil {
			return err
		}
	}
	return nil
}

// heatScalable creates a scalable topic whose only segment soon needs a whole link. Each half fits on a broker.
func heatScalable(c *simulate.Cluster) error {
	if c.Scalable(demoScalable) != nil {
		return fmt.Errorf("%s is hot already: restart the demo to repeat this", demoScalable)
	}
	const messageBytes, copies = 2000, 2 // each message leaves for a bookie and for a consumer
	hot := simulate.Messages(0.9*demoLinkKbit*1000/8/copies/messageBytes, messageBytes)
	if err := c.AddScalable(demoScalable, hot.Times(0.02)); err != nil {
		return err
	}
	c.After(demoWarmUp, func() { c.Scalable(demoScalable).SetTraffic(hot, false) })
	return nil
}

// busyTopics returns the topics with traffic on a broker, or an error if it has none.
func busyTopics(c *simulate.Cluster, broker string) ([]simulate.TopicFigures, error) {
	topics, err := c.TopicFigures(broker)
	topics = slices.DeleteFunc(topics, func(t simulate.TopicFigures) bool { return t.Stats.MsgThroughputIn == 0 })
	if err == nil && len(topics) == 0 {
		err = fmt.Errorf("%s has no traffic: move a bundle there first", broker)
	}
	return topics, err
}

// fillLink slows a broker's link to less than its traffic, which its statistics misstate just after a move. The broker
// goes on reporting the full speed.
func fillLink(c *simulate.Cluster) error {
	if _, err := busyTopics(c, demoCongested); err != nil {
		return err
	}
	bytes, err := c.Demand(demoCongested) // what it receives leaves again for a bookie
	if err != nil {
		return err
	}
	return c.SetLink(demoCongested, demoLinkShare*bytes*8/1000)
}

// scheduleMessages builds up a backlog that is no fault of the broker, in the bundle of its busiest topic.
func scheduleMessages(c *simulate.Cluster) error {
	topics, err := busyTopics(c, demoScheduler)
	if err != nil {
		return err
	}
	busiest := slices.MaxFunc(topics, func(a, b simulate.TopicFigures) int {
		return cmp.Compare(a.Stats.MsgThroughputIn, b.Stats.MsgThroughputIn)
	})
	return c.Schedule(busiest.Bundle, demoSchedule)
}

// stickTopic stops the deliveries of a topic, as a dispatcher does that has lost its read. It takes another topic each
// time, because one that sticks again has to wait for its remedy.
func stickTopic(turn *int) func(*simulate.Cluster) error {
	return func(c *simulate.Cluster) error {
		topics, err := busyTopics(c, demoStuck)
		if err != nil {
			return err
		}
		*turn++
		return c.Stick(topics[*turn%len(topics)].Name, loadstate.StuckSubscription)
	}
}

// addUnreachable starts a broker that passes its health check, but accepts no clients.
func addUnreachable(c *simulate.Cluster) error {
	if slices.Contains(c.Brokers(), demoNewcomer) {
		return fmt.Errorf("%s has been added already: restart the demo to repeat this", demoNewcomer)
	}
	return errors.Join(c.AddBroker(demoMachine(demoNewcomer)), c.SetReachable(demoNewcomer, false))
}

// repairNetwork ends the faults of fillLink and addUnreachable.
func repairNetwork(c *simulate.Cluster) error {
	err := c.SetLink(demoCongested, demoLinkKbit)
	if slices.Contains(c.Brokers(), demoNewcomer) {
		err = errors.Join(err, c.SetReachable(demoNewcomer, true))
	}
	return err
}
