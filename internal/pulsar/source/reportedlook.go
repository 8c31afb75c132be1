package source

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/simple"
	"github.com/ballast-lb/ballast/tableview"
)

// managerClass is the class of a load manager as brokers report it; a blank one is the Simple load manager.
func managerClass(class string) string { return cmp.Or(strings.TrimSpace(class), simple.Class) }

// Look reads the registry and the policies and makes the snapshot of this moment.
func (v *Reported) Look(ctx context.Context, now time.Time) (*cluster.Look, error) {
	if v.o.Stepwise {
		if err := v.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	now, err := inTurn(ctx, v.looking, now, v.o.Stepwise)
	if err != nil {
		return nil, err
	}
	defer func() { <-v.looking }()
	l := &reportedLook{Reported: v, now: now}
	if err := l.registry(ctx); err != nil {
		return nil, err
	}
	standby := v.o.Process.Standby()
	if !v.o.Stepwise {
		l.warmUp(ctx, standby)
		now = l.now
	}
	l.settleDisputes(ctx)
	evictDeparted(v.view, l.snap.BrokerIDs(), now)
	l.heard()
	l.addStartTimes()
	if err := v.metadata.refresh(ctx, v.o.Cluster, now, l.namespaces); err != nil {
		return nil, err
	}
	l.snap.Policies = v.metadata.policies
	look := &cluster.Look{Frozen: v.trouble(now), Missing: l.settle()}
	if len(look.Missing) > 0 {
		look.Frozen = append(look.Frozen, NotHeard.Because(plan.S("brokers", strings.Join(look.Missing, ", "))))
	} else if why, none := noneFresh(l.snap); none {
		look.Frozen = append(look.Frozen, why)
	}
	listed := v.bundles.refresh(ctx, v.o.Cluster, now, v.metadata.revision, atOnce(v.o.Stepwise), v.o.Logger)
	v.bundles.catchUp(ctx, v.o.Cluster, l.named, v.o.Logger)
	l.addBundles()
	l.join()
	l.remember(len(look.Frozen) == 0)
	if listed {
		l.forget()
	}
	if !standby {
		v.keep(ctx, now)
	}
	v.last, look.Snapshot = l.snap, l.snap
	v.assessor.assess(ctx, look, now, gaps{})
	if len(look.Frozen) == 0 {
		look.Balanced = v.moves.look(l.snap)
	}
	return look, nil
}

// reportedLook is one look: what was heard until now, and the snapshot that becomes of it.
type reportedLook struct {
	*Reported
	now      time.Time
	snap     *balance.Snapshot
	reports  tableview.Snapshot[report]
	loads    map[string]foldedLoad
	verified map[string]evidence
	asked    map[string]struct{}
	freed    map[string]struct{}
}

// heard takes what was heard until now.
func (l *reportedLook) heard() {
	l.reports = l.view.Snapshot() // first: what is told to fold meanwhile is in loads then
	l.mu.Lock()
	defer l.mu.Unlock()
	l.loads = make(map[string]foldedLoad, len(l.Reported.loads))
	for id, f := range l.Reported.loads {
		l.loads[id] = *f
	}
	l.verified = maps.Clone(l.Reported.verified)
	l.asked, l.Reported.asked = l.Reported.asked, map[string]struct{}{}
	l.freed, l.Reported.freed = l.Reported.freed, map[string]struct{}{}
}

// registry begins the snapshot with who is there.
func (l *reportedLook) registry(ctx context.Context) error {
	v := l.Reported
	set := *v.o.Settings
	set.LoadManagerClassName = managerClass(v.o.Class)
	snap := &balance.Snapshot{Now: l.now.UnixMilli(), Version: v.o.Version, Settings: &set}
	var err error
	if snap.Cluster, err = v.o.Cluster.Name(ctx); err != nil {
		return err
	}
	if snap.Brokers, err = v.o.Cluster.Brokers(ctx); err != nil {
		return fmt.Errorf("read the registry of brokers: %w", err)
	}
	slices.SortFunc(snap.Brokers, func(a, b balance.Broker) int { return strings.Compare(a.ID, b.ID) })
	if snap.Leader, err = v.o.Cluster.Leader(ctx); err != nil {
		return fmt.Errorf("find the leader: %w", err)
	}
	l.snap = snap.Index()
	return nil
}

// settle says of each registered broker whether its load is known, and returns those that were not heard yet but may be
// soon.
func (l *reportedLook) settle() (missing []string) {
	v, snap, now := l.Reported, l.snap, l.now
	there := make(map[string]time.Time, len(snap.Brokers))
	var faults map[string]plan.Reason
	if v.o.Faults != nil {
		faults = v.o.Faults()
	}
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		since, known := v.since[b.ID]
		if !known {
			since = now
		}
		there[b.ID] = since
		answers := b.Version != ""
		if answers {
			b.LoadManager = managerClass(b.LoadManager)
		}
		e, heard := l.reports.Get(b.ID)
		f, taken := l.loads[b.ID]
		age := now.Sub(e.Received)
		id, limit := plan.S("broker", b.ID), plan.N("limit", int(v.o.Stale.Milliseconds()))
		switch {
		case !answers:
			b.Stale = cluster.StaleNoAnswer.Because(id)
		case !v.sameManager(b):
			b.Stale = StaleOtherManager.Because(id, plan.S("class", b.LoadManager), plan.S("wanted", managerClass(v.o.Class)))
		case faults[b.ID].Code != "" && (!heard || age > v.o.Stale/2):
			b.Stale = faults[b.ID]
		case !heard && (v.o.Stale == 0 || now.Sub(since) <= v.o.Stale):
			missing = append(missing, b.ID)
		case !heard:
			b.Stale = StaleNotHeard.Because(id, plan.N("age", int(now.Sub(since).Milliseconds())), limit)
		case v.o.Stale > 0 && age > v.o.Stale:
			b.Stale = StaleReport.Because(id, plan.N("age", int(age.Milliseconds())), limit)
		case !taken: // it has come this moment
			missing = append(missing, b.ID)
		case f.fault != "":
			b.Stale = StaleUnusable.Because(id, plan.S("what", f.fault))
		}
	}
	v.since = there
	v.stale.look(snap.Brokers, now, 0, v.o.Logger)
	return missing
}

// noneFresh says that no broker's load is known, and why of the first.
func noneFresh(snap *balance.Snapshot) (plan.Reason, bool) {
	for i := range snap.Brokers {
		if snap.Brokers[i].Stale.IsZero() {
			return plan.Reason{}, false
		}
	}
	why := "there is none"
	if len(snap.Brokers) > 0 {
		why = snap.Brokers[0].Stale.String()
	}
	return NoneFresh.Because(plan.N("brokers", len(snap.Brokers)), plan.S("why", why)), true
}
