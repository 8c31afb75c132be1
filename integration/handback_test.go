//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// TestHandedBackBundleIsReopened stalls a transfer until Pulsar's leader ends it. An isolation policy that is set
// meanwhile leaves the source as its only choice.
func TestHandedBackBundleIsReopened(t *testing.T) {
	full(t)
	c := pool.Fresh(t, harness.Options{Conf: map[string]string{sheddingEnabled: "false",
		"metadataStoreSessionTimeoutMillis":                       "120000",
		"loadBalancerInFlightServiceUnitStateWaitingTimeInMillis": "15000",
		"loadBalancerServiceUnitStateMonitorIntervalInSeconds":    "5"}})
	pulsarLeader, followers := pulsarRoles(t, c)
	destination, source := followers[0], followers[1]
	c.Place(t, event.SystemNamespace, pulsarLeader)
	instance := launch(t, nil, "run", "--mode", "govern", "--set", "ballastHttpListenAddress=",
		"--admin-service-url", pulsarLeader.AdminURL(), "--service-url", pulsarLeader.ServiceURL())
	instance.says(t, "elected leader", 2*time.Minute)
	if _, stderr, code := run(t, c, "pause"); code != 0 { // so that nothing else moves
		t.Fatal(stderr)
	}
	log := connect(t, c)
	// The source comes last, because it can take long to reach the metadata store again.
	for _, stall := range []struct {
		name   string
		broker *harness.Broker
		port   int
		state  event.ServiceUnitState
	}{
		{"destination", destination, harness.BrokerPort, event.Assigning}, // it cannot write to the channel
		{"source", source, harness.MetadataPort, event.Releasing},         // it cannot close a ledger
	} {
		t.Run(stall.name, func(t *testing.T) {
			ns := c.CreateNamespace(t, 1)
			c.Place(t, ns, source)
			c.Place(t, ns, destination) // the source caches what an unload reads from the metadata store
			c.Place(t, ns, source)
			bundle := c.Bundles(t, ns)[0]
			load := traffic.Start(t, c.ServiceURL(), traffic.MustLayout(t,
				traffic.Shape{Bundles: []string{bundle}, Rate: 20, Seed: 1}), traffic.Options{})
			load.AwaitFlow(t)
			channel, err := log.Subscribe(t.Context(), topics.ServiceUnitState,
				topics.SubscribeOptions{From: topics.Latest, Existing: true})
			if err != nil {
				t.Fatal(err)
			}
			defer channel.Close()
			move := plannedMove(t, c, bundle, destination)
			begun, resume := time.Now(), stall.broker.Mute(t, stall.port)
			// The command's own checks would wait for the muted broker, so its plan goes straight to the leader.
			if r, err := leader.Send(t.Context(), log, adminAt(t, pulsarLeader.AdminURL()), move()); err != nil ||
				!r.Answer.Done {
				t.Fatalf("the leader does not take the move: %+v, %v", r.Answer, err)
			}
			awaitEvent(t, channel, bundle, func(e event.ServiceUnitStateData) bool { return e.State == stall.state })
			isolate(t, c, ns, regexp.QuoteMeta(source.IP.String())+".*")
			awaitEvent(t, channel, bundle, func(e event.ServiceUnitStateData) bool {
				return e.Force && e.State == event.Owned && e.DstBroker == source.ID
			})
			resume()
			var moves []engine.Outcome
			harness.Eventually(t, 3*time.Minute, "the move ends", func(context.Context) error {
				if _, moves = outcomes(decisions(t, c, begun)); len(moves) == 0 {
					return errors.New("it has no outcome")
				}
				return nil
			})
			if t.Logf("%+v", moves); len(moves) != 1 || !moves[0].Moved() || !strings.Contains(moves[0].Why, "handed it back") {
				t.Error("want one move that succeeds, and says what happened")
			}
			sent := load.Report().Sum().Received
			harness.Eventually(t, 2*time.Minute, "the clients are served again", func(context.Context) error {
				if now := load.Report().Sum().Received; now < sent+100 {
					return fmt.Errorf("they have received %d messages since the move", now-sent)
				}
				return nil
			})
			requireNoLoss(t, load)
		})
	}
}

// plannedMove does a dry run of a move, and returns a function that makes its command to the leader.
func plannedMove(t *testing.T, c *harness.Cluster, bundle string, to *harness.Broker) func() engine.Command {
	var dry operate.Result
	harness.Eventually(t, 2*time.Minute, "the move is planned", func(context.Context) error {
		if dry = (operate.Result{}); into(t, c, &dry, "move", bundle, "--to", to.ID) != 2 {
			return fmt.Errorf("the dry run gives %+v", dry)
		}
		return nil
	})
	args, err := json.Marshal(engine.MoveArgs{Decisions: dry.Plan})
	if err != nil {
		t.Fatal(err)
	}
	return func() engine.Command {
		k := engine.NewCommand(engine.CommandMove, t.Name(), time.Now(), 30*time.Second)
		k.Args = args
		return k
	}
}

// awaitEvent reads the channel until a bundle has a matching event.
func awaitEvent(t *testing.T, channel topics.Subscription, bundle string,
	matches func(event.ServiceUnitStateData) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for {
		m, err := channel.Receive(ctx)
		if err != nil {
			t.Fatalf("waiting for an event of %s: %v", bundle, err)
		}
		if e, err := event.Decode[event.ServiceUnitStateData](m.Payload); m.Key == bundle && err == nil && matches(e) {
			return
		}
	}
}
