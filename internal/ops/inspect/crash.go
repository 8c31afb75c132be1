package inspect

import (
	"context"
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/pulsar/reassign"
	"github.com/ballast-lb/ballast/topics"
)

// crash finds out whether a leader could reassign a dead broker's bundles. It writes no event.
func (e *examination) crash(ctx context.Context) {
	e.facts.Crash = &doctor.CrashFacts{Config: e.Runtime}
	if err := e.reassignmentObstacle(ctx); err != nil {
		e.facts.Crash.Obstacle = err.Error()
	}
}

func (e *examination) reassignmentObstacle(ctx context.Context) error {
	if err := e.CannotReassign(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, topicTimeout)
	defer cancel()
	members, err := e.Admin.ChannelMembers(ctx)
	if err != nil {
		return err
	}
	publisher, err := e.Topics.Publisher(ctx, topics.ServiceUnitState, reassign.PublishOptions())
	if err == nil {
		err = publisher.Close()
	}
	e.probe("produce to "+topics.ServiceUnitState, string(engine.Govern), func() error { return err })
	if err != nil {
		return err
	}
	if brokers := len(e.facts.Brokers); len(members) > brokers {
		return fmt.Errorf("the channel has %d producers for %d brokers, so it cannot confirm a death", len(members), brokers)
	}
	var ips []string
	for _, b := range e.facts.Brokers {
		ip, err := e.Admin.Connect(ctx, b.ID, "")
		if err == nil && (slices.Contains(ips, ip) || !slices.Contains(members, ip)) {
			return fmt.Errorf("the channel cannot confirm a death, because %s does not connect to it from an address "+
				"of its own (%s)", b.ID, ip)
		}
		ips = append(ips, ip)
	}
	return nil
}
