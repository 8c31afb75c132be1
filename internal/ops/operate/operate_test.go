package operate

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// seenView is a view whose look and owners are given.
type seenView struct {
	source.View
	look  cluster.Look
	owner string // of every bundle, as the brokers say; "" = they do not answer
}

func (v *seenView) Look(context.Context, time.Time) (*cluster.Look, error) {
	l := v.look
	return &l, nil
}

func (v *seenView) Owner(_ context.Context, bundle string, _ ...string) (cluster.Ownership, error) {
	if v.owner == "" {
		return cluster.Ownership{}, errors.New("connection refused")
	}
	return cluster.Ownership{Bundle: bundle, Owner: v.owner, State: event.Owned}, nil
}

func liveOn(v *seenView) *Live {
	defaults, _ := connect.Resolve("4.2.4") // they are valid
	return &Live{Session: On(&connect.Cluster{Settings: defaults, Topics: topics.NewMemory(topics.MemoryOptions{}),
		Logger: slog.New(slog.DiscardHandler)}), Views: v,
		Look: &cluster.Look{Snapshot: v.look.Snapshot, Frozen: v.look.Frozen}}
}

// Nothing is planned on a look that may not be decided on: move, unload, split and the plan of a drain say why.
func TestNoPlanOnAFrozenLook(t *testing.T) {
	v := &seenView{look: cluster.Look{Snapshot: new(balance.Snapshot).Index(),
		Frozen: []plan.Reason{source.LostEvents.Because(plan.S("topic", "x"), plan.N("count", 2))}}}
	built := 0
	build := func(*Live) ([]plan.Decision, []plan.LeftOut, error) {
		built++
		return nil, nil, nil
	}
	_, err := liveOn(v).Do(t.Context(), Order{}, build)
	if !errors.Is(err, source.ErrFrozen) || !strings.Contains(err.Error(), source.LostEvents.ID) || built > 0 {
		t.Errorf("a frozen look: built %d plans, %v", built, err)
	}
	l := liveOn(v)
	v.look.Frozen = nil // when it is looked at again
	if _, err := l.Do(t.Context(), Order{Wait: time.Second}, build); err != nil || built != 1 ||
		len(l.Look.Frozen) > 0 {
		t.Errorf("a look that thaws: built %d plans, %v", built, err)
	}
}

// A bundle that no report names is not nobody's: the brokers are asked, and what they do not answer is an error.
func TestWhoOwnsWhatNoReportNames(t *testing.T) {
	const bundle = "public/default/0x00000000_0x40000000"
	snap := (&balance.Snapshot{Brokers: []balance.Broker{{ID: "a:1"}},
		Bundles: []balance.Bundle{{Name: bundle, Namespace: "public/default", State: event.Init}}}).Index()
	v := &seenView{look: cluster.Look{Snapshot: snap}}
	if b, ok, err := liveOn(v).owned(t.Context(), bundle); err == nil {
		t.Errorf("nobody answers: %v, %+v", ok, b)
	}
	v.owner = "a:1"
	l := liveOn(v)
	b, ok, err := l.owned(t.Context(), bundle)
	if err != nil || !ok || b.Owner != "a:1" || b.State != event.Owned || l.Look.Snapshot.Bundles[0].Owner != "a:1" {
		t.Errorf("the brokers say a:1: %v, %+v, %v", ok, b, err)
	}
	for _, v.owner = range []string{"b:1", ""} { // it moves before the next report, and then nobody answers
		if b, _, err := l.owned(t.Context(), bundle); err != nil || b.Owner != "b:1" {
			t.Errorf("the brokers say %q: %+v, %v", v.owner, b, err)
		}
	}
}
