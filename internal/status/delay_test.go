package status

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestWaitingClientsLeadEveryVerdict(t *testing.T) {
	reassuring := regexp.MustCompile(`(?i)balanced|ample|no action`)
	move := func(cy *engine.Cycle) {
		b := &cy.Snapshot.Bundles[0]
		cy.Verdict.Run = []plan.Decision{{Action: plan.Transfer, Bundle: b.Name, Source: b.Owner,
			Destination: cy.Snapshot.Brokers[1].ID}}
	}
	for name, c := range map[string]struct {
		change      func(*engine.Cycle)
		balance     Balance
		state, says string
	}{
		"alone":   {func(*engine.Cycle) {}, Imbalanced, "uneven", "wait 4s"},
		"moving":  {move, Imbalanced, "moving", "Ballast is moving 1 bundle off it."},
		"dry run": {func(cy *engine.Cycle) { move(cy); cy.Mode = engine.Advise }, Imbalanced, "uneven", "would move"},
		"paused":  {func(cy *engine.Cycle) { cy.Pause = &engine.Pause{Reason: "x"} }, Imbalanced, "paused", "Paused"},
		"shared": {func(cy *engine.Cycle) { cy.Snapshot.Brokers[0].Delay.Shared = true }, Unknown, "waiting",
			"check BookKeeper"},
	} {
		snap := loadtest.New(8, 8).Add("t/a", 0, 10, 1).Add("t/a", 1, 10, 1).Snapshot()
		snap.Brokers[0].Delay = balance.Delay{State: balance.DelayWaiting, Probe: 300, Wait: 4000, Cause: loadstate.CauseLink}
		cy := &engine.Cycle{At: snap.Now, Mode: engine.Govern, Snapshot: snap}
		cy.Plan.Outcome = plan.Reason{Code: "AMPLE_HEADROOM", Text: "headroom is ample"}
		c.change(cy)
		l := LoadOf(cy)
		var now Now
		now.Update(cy, l)
		shown := strings.Join(summaryOf(&now).Lines(false), " ")
		if now.Balance != c.balance || now.State != c.state || !strings.Contains(shown, c.says) ||
			len(now.Delayed) != 1 || (len(now.Overloaded) == 0) != (name == "shared") || now.Room != nil {
			t.Errorf("%s: %s, %s: %s", name, now.Balance, now.State, shown)
		}
		for _, text := range []string{strings.Join(l.Summary().Lines(false), " "), shown} {
			if !strings.HasPrefix(text, "The clients of ") || strings.Count(text, "The clients of") != 1 ||
				reassuring.MatchString(text) {
				t.Errorf("%s: %s", name, text)
			}
		}
	}
}

func TestASuspicionChangesNoVerdict(t *testing.T) {
	snap := loadtest.New(8, 8).Add("t/a", 0, 10, 1).Add("t/a", 1, 10, 1).Snapshot()
	snap.Brokers[0].Delay = balance.Delay{State: balance.DelaySuspected, Probe: 300, Wait: 4000}
	l := LoadOf(&engine.Cycle{At: snap.Now, Snapshot: snap})
	if d := l.Brokers[0].Delay; l.Balance != Balanced || d.Probe != 300 || d.Wait != 0 || l.Brokers[1].Delay != nil {
		t.Errorf("%s, delay %+v", l.Summary().Verdict, d)
	}
}

func TestCatchUpIsNotCalledAFullCluster(t *testing.T) {
	for ago, full := range map[int64]bool{20_000: false, 90_000: true} {
		snap := loadtest.New(8, 8).Add("t/a", 0, 3000, 4).Add("t/a", 1, 3000, 4).Snapshot()
		loadmodel.NewTracker(settings.DefaultBallast(), nil).Observe(snap)
		h := snap.History.Brokers[snap.Brokers[0].ID]
		h.CatchUp.Until = snap.Now - ago
		snap.History.Brokers[snap.Brokers[0].ID] = h
		l := LoadOf(&engine.Cycle{At: snap.Now, Snapshot: snap})
		if why := l.remedy(0); (why.Code == clusterFull.ID) != full {
			t.Errorf("%d ms after a relief: %s", ago, why)
		}
	}
}

// Captured from real brokers without isolation policies: two were told to add brokers to theirs.
func TestCatchUpIsNotBlamedOnAnIsolationPolicy(t *testing.T) {
	snap := loadtest.New(8, 8).Add("t/a", 0, 3000, 1).Add("t/a", 1, 3000, 1).Snapshot()
	loadmodel.NewTracker(settings.DefaultBallast(), nil).Observe(snap)
	h := snap.History.Brokers[snap.Brokers[0].ID]
	h.Delay.ShedAt = snap.Now - 20_000
	snap.History.Brokers[snap.Brokers[0].ID] = h
	cy := &engine.Cycle{Mode: engine.Govern, At: snap.Now, Snapshot: snap}
	if why := LoadOf(cy, transfer(cy, 0, snap.Brokers[1].ID)).remedy(1); why.Code != noMove.ID {
		t.Errorf("the remedy is %s: %s", why.Code, why)
	}
}

func TestADelayIsNotTheReasonWhyNothingMoves(t *testing.T) {
	snap := loadtest.New(8, 8).Add("t/a", 0, 3000, 4).Add("t/a", 1, 10, 1).Snapshot()
	snap.Brokers[0].Delay = balance.Delay{State: balance.DelayWaiting, Wait: 4000, Cause: loadstate.CauseLink}
	cy := &engine.Cycle{At: snap.Now, Snapshot: snap}
	cy.Plan.Outcome = delay.Reason(snap, 0)
	if why := LoadOf(cy).inaction(0); !strings.HasSuffix(why.Text, "is planned: see ballast plan --details") {
		t.Errorf("the reason is %s", why)
	}
}

func TestASharedDelayAdvisesWhatItsCauseNeeds(t *testing.T) {
	for want, c := range map[string]struct {
		cause loadstate.Cause
		mb    float64 // of each broker, whose NIC carries 200
	}{"add 1 broker": {loadstate.CauseLink, 220}, "check BookKeeper": {loadstate.CauseLink,
		20}, "hosts": {loadstate.CauseCPU, 20}} {
		cluster := loadtest.New(80, 80)
		cluster.NIC = []float64{8e5, 8e5}
		snap := cluster.Add("t/a", 0, c.mb, 8).Add("t/a", 1, c.mb, 8).Snapshot()
		for i := range snap.Brokers {
			snap.Brokers[i].Delay = balance.Delay{State: balance.DelayWaiting, Since: snap.Now - 200_000, Wait: 4000,
				Cause: c.cause, Shared: true}
			snap.Brokers[i].Waits = []loadstate.TopicWait{{Write: 4000}, {Write: 4000}}
		}
		if got := LoadOf(&engine.Cycle{At: snap.Now, Snapshot: snap}).delayStatement().next; !strings.Contains(got, want) {
			t.Errorf("with %+v, the next step is %q, want %q", c, got, want)
		}
	}
}
