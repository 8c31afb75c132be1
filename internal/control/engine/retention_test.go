package engine

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
)

// A busy week at 100 brokers: four moves every ten minutes, a command every hour, and a rolling restart that moves
// 10,000 bundles twice. Every checkpoint has 300 kB. Other sizes are those of encoded records with Kubernetes names.
func TestAWeekOfMovesAndCommandsIsRetained(t *testing.T) {
	const broker = "pulsar-broker-99.pulsar-broker.production.svc.cluster.local:8080"
	code := plan.Code{ID: "REASON", Template: "{source} {destination} {a} {b} {c} {d} " + strings.Repeat("x", 150)}
	d := plan.Decision{Action: plan.Transfer, Bundle: "payments/settlement-events/0x00000000_0x04000000", Source: broker,
		Destination: broker, Throughput: math.Pi, MsgRate: math.Pi, Why: code.Because(plan.S("source", broker),
			plan.S("destination", broker), plan.N("a", math.Pi), plan.N("b", math.Pi), plan.N("c", math.Pi),
			plan.N("d", math.Pi))}
	p, now, written, history := NewReplay(guard.Limits{}), time.Unix(1_800_000_000, 0), 0, 0
	write := func(r Record, times int) {
		r.Instance, r.At = broker, now.UnixMilli()
		size := sized(r)
		for range times {
			written++
			e := entry{key: strconv.Itoa(written), at: r.At, size: size, class: classOf(&r)}
			if r.State != nil {
				e.size, p.needed = 300_000, e.key
			}
			if r.Kind == KindOutcome || r.Kind == KindCommand {
				e.command, history = "wanted", history+1
			}
			p.entries = append(p.entries, e)
		}
	}
	prune := func() (kept, size int) {
		gone := map[string]bool{}
		for _, key := range p.Excess(now, DefaultRetention, math.MaxInt) {
			gone[key] = true
		}
		p.entries = slices.DeleteFunc(p.entries, func(e entry) bool { return gone[e.key] })
		for _, e := range p.entries {
			if size += e.size; e.command != "" {
				kept++
			}
		}
		return kept, size
	}
	for hour := range 7 * 24 {
		moves := 24
		if hour/10 == 5 {
			moves += 2000
		}
		write(Record{Kind: KindPlan, Unchanged: true, Plan: &plan.Plan{Outcome: d.Why}}, 60)
		write(Record{Kind: KindIntent, Decision: &d}, moves)
		write(Record{Kind: KindOutcome, Outcome: &Outcome{Decision: d, Owner: broker}}, moves)
		write(Record{Kind: KindCommand, Command: &Command{By: broker}, Answer: &Answer{Text: d.Why.Text}}, 1)
		write(Record{Kind: KindPlan, State: &State{}}, 18)
		now = now.Add(time.Hour)
		if kept, size := prune(); kept != history || size > DefaultRetention.Bytes {
			t.Fatalf("hour %d: %d of %d outcomes and commands are left, in %d bytes", hour, kept, history, size)
		}
	}
	now = now.Add(8 * 24 * time.Hour)
	if prune(); len(p.entries) != 1 || p.entries[0].key != p.needed {
		t.Errorf("%d expired records are left, want only the last checkpoint", len(p.entries))
	}
}

func TestOversizedGuardMemoryIsLeftOutOfTheCheckpoint(t *testing.T) {
	s := State{Pause: &Pause{On: true}, Drains: map[string]DrainOrder{"a": {Since: 1}},
		Guard: guard.State{Moved: map[string]int64{strings.Repeat("x", maxGuard): 1}, Pace: guard.Pace{BackOffUntil: 7}}}
	g := s.checkpoint().Guard
	if sized(g) > maxGuard || g.Paused == nil || g.Draining["a"] != 1 || g.Pace.BackOffUntil != 7 {
		t.Errorf("%d bytes; pause %v, drains %v, pace %v", sized(g), g.Paused, g.Draining, g.Pace)
	}
}
