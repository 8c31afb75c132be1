package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	switchPoll       = time.Second // between two looks at whether the brokers have followed
	samplesPerBroker = 3           // topics that are looked up after a switch
)

// Switched is what came of a switch to another load manager.
type Switched struct {
	migrate.Check
	Executed bool              `json:"executed"`
	Verified bool              `json:"verified"`
	Looked   int               `json:"topicsLookedUp"`       // topics that were looked up afterwards
	Millis   int64             `json:"millis,omitempty"`     // until everything was verified
	Left     []migrate.Finding `json:"unverified,omitempty"` // what is not as it should be
	Back     string            `json:"back,omitempty"`       // how to go back
}

// SwitchManager checks a switch to another load manager, carries it out where the order says so and it breaks nothing,
// and waits until every broker has followed. It holds the lock that keeps other Ballast processes from acting. The
// decision log has a record that it begins and one of what came of it.
func (s *Session) SwitchManager(ctx context.Context, name string, o Order) (*Switched, error) {
	before, err := inspect.ManagersAndBallast(ctx, s.Cluster)
	if err != nil {
		return nil, err
	}
	out := &Switched{Check: migrate.CheckSwitch(before, name)}
	if !o.Execute || out.Refused || out.Done {
		return out, nil
	}
	samples, err := s.sampleTopics(ctx, before)
	if err != nil {
		return nil, err
	}
	change := engine.ManagerSwitch{To: string(out.To), Class: out.To.Class()}
	for _, kind := range before.Kinds() {
		change.From = append(change.From, string(kind))
	}
	k := command(engine.CommandSwitchManager, o.By, o.Reason, o.Wait, change)
	begins := fmt.Sprintf("from %s to %s: %s becomes %s", strings.Join(change.From, ", "), change.To, migrate.Key,
		change.Class)
	err = leader.Change(ctx, s.Admin, s.Topics, s.Lock(), k, begins, func(ctx context.Context) (engine.Answer, error) {
		err := s.switchAndVerify(ctx, before, out, samples, o.Wait)
		return out.answer(), err
	})
	if errors.Is(err, leader.ErrNotHolder) {
		err = fmt.Errorf("a Ballast leader is running, and would undo what this does: stop it first: %w", err)
	}
	return out, err
}

// answer is what came of a switch, for the decision log.
func (out *Switched) answer() engine.Answer {
	if out.Verified {
		return engine.Answer{Done: true,
			Text: fmt.Sprintf("every broker runs %s, after %d ms; %d topics were looked up and found", out.To, out.Millis,
				out.Looked)}
	}
	var left []string
	for _, f := range out.Left {
		left = append(left, strings.TrimSpace(f.Broker+" "+f.Why.String()))
	}
	return engine.Answer{Text: fmt.Sprintf("%s is set, but verification failed after %d ms: %s", migrate.Key,
		out.Millis, strings.Join(left, "; "))}
}

// switchAndVerify sets the value and waits until every broker has followed.
func (s *Session) switchAndVerify(ctx context.Context, before *migrate.Cluster, out *Switched, samples []migrate.Lookup,
	wait time.Duration) error {
	out.Back = fmt.Sprintf("write %[1]s=%[2]s into every broker.conf, restart the brokers one by one, "+
		"then ballast manager switch %[3]s", migrate.Key, out.To.Class(), before.Kinds()[0])
	begun := time.Now()
	if err := s.Admin.SetDynamicConfig(ctx, migrate.Key, out.To.Class()); err != nil {
		return err
	}
	out.Executed = true
	for clock := (cluster.SystemClock{}); ; {
		out.Left, out.Looked = s.unverified(ctx, before, out.To, samples)
		out.Millis = time.Since(begun).Milliseconds()
		if out.Verified = len(out.Left) == 0; out.Verified || time.Since(begun) > wait {
			return nil
		}
		if err := clock.Sleep(ctx, switchPoll); err != nil {
			return interrupted(ctx, err, true, "%s is set and not verified: check with ballast manager show "+
				"(to roll back: %s)", migrate.Key, out.Back)
		}
	}
}

// unverified is what is not as it should be, now, and how many topics were looked up. While load managers change,
// brokers answer with errors: those are not yet as they should be, either.
func (s *Session) unverified(ctx context.Context, before *migrate.Cluster, to migrate.Kind,
	samples []migrate.Lookup) ([]migrate.Finding, int) {
	after, err := inspect.Managers(ctx, s.Cluster)
	if err != nil {
		return []migrate.Finding{{Severity: migrate.Refuse, Why: migrate.Unread.Because(plan.S("what", "the cluster"),
			plan.S("error", err.Error()))}}, 0
	}
	if left := migrate.Verify(before, after, to, nil); len(left) > 0 {
		return left, 0 // look-ups would only add to what is going on
	}
	var looked []migrate.Lookup
	for _, x := range samples {
		looked = append(looked, s.lookUp(ctx, x, after))
	}
	return migrate.Verify(before, after, to, looked), len(looked)
}

// lookUp looks a topic up, and says whether the broker that it leads to owns the bundle. That one is not asked what it
// owns: it has perhaps just got the bundle, see admin.Client.OwnerOf.
func (s *Session) lookUp(ctx context.Context, x migrate.Lookup, c *migrate.Cluster) migrate.Lookup {
	address, err := s.Admin.Lookup(ctx, x.Topic, "")
	if err != nil {
		x.Error = err.Error()
		return x
	}
	_, x.Broker, _ = strings.Cut(address, "://")
	owner, err := s.Admin.OwnerOf(ctx, x.Bundle)
	if err != nil {
		x.Error = err.Error()
	}
	x.Owns = owner == x.Broker
	if !slices.ContainsFunc(c.Brokers, func(b migrate.Broker) bool { return b.ID == x.Broker }) {
		x.Owns = owner != "" // another listener's address
	}
	return x
}

// sampleTopics are topics of different bundles that the brokers serve now.
func (s *Session) sampleTopics(ctx context.Context, c *migrate.Cluster) ([]migrate.Lookup, error) {
	var out []migrate.Lookup
	for _, b := range c.Brokers {
		topics, err := s.Admin.TopicStats(ctx, b.ID)
		if err != nil {
			return nil, err
		}
		n, bundle := 0, ""
		for _, t := range topics {
			if t.Bundle == bundle || !event.IsOrdinary(t.Bundle) || n == samplesPerBroker {
				continue
			}
			bundle = t.Bundle
			n++
			out = append(out, migrate.Lookup{Topic: t.Topic, Bundle: t.Bundle})
		}
	}
	return out, nil
}
