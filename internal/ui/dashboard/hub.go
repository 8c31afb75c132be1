package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/history"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Hub holds the newest document and tells everybody who waits for the next one. Its methods may be called by several
// goroutines.
type Hub struct {
	about About
	log   chronicle
	past  past

	mu      sync.Mutex
	now     status.Now
	cycle   *engine.Cycle // the newest one with a snapshot of the cluster
	own     time.Time     // when this process made a cycle itself
	changed chan struct{} // closed when now is replaced
}

// About is what a process knows of its cluster before the first cycle.
type About struct {
	Cluster     string
	LoadManager string // short name
	Pulsar      string // version
	Mode        engine.Mode
	Instance    string        // of this process in the decision log
	Interval    time.Duration // between two cycles
	Limits      guard.Limits  // of the moves
}

// NewHub makes the hub of one process.
func NewHub(a About) *Hub {
	h := &Hub{about: a, log: chronicle{interval: a.Interval}, past: past{writes: make(chan []history.Kept, 10)},
		changed: make(chan struct{})}
	h.now = status.Now{
		Cluster:     a.Cluster,
		LoadManager: a.LoadManager,
		Pulsar:      a.Pulsar,
		Mode:        string(a.Mode),
		Instance:    a.Instance,
		Interval:    a.Interval.Milliseconds(),
		State:       "waiting",
		Verdict:     "Waiting for the first figures.",
		Brokers:     []status.Broker{},
	}
	return h
}

// Latest is the newest document, and a channel that is closed when there is a newer one.
func (h *Hub) Latest() (status.Now, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.now
	now.Sent = time.Now().UnixMilli()
	return now, h.changed
}

// Planned takes in a cycle that is about to be carried out.
func (h *Hub) Planned(cy *engine.Cycle) { h.update(cy, false, h.about.Instance) }

// Ended takes in a cycle that has ended.
func (h *Hub) Ended(cy *engine.Cycle) {
	// Who governs writes a log, and Run reads that. Where nobody does, what this process would do is all there is.
	if leader, _ := h.log.standing(); cy.Mode != engine.Govern && leader == "" {
		h.log.add(recordOf(cy, h.about.Instance))
	}
	if cy.Snapshot != nil {
		h.past.see(cy)
	}
	h.update(cy, true, h.about.Instance)
}

// Unwatched takes in whether the cluster's own shedding is off while no Ballast balances.
func (h *Hub) Unwatched(on bool) {
	if now, _ := h.Latest(); now.Unwatched != on {
		h.replace(func(n *status.Now) { n.Unwatched = on })
	}
}

// Last is the newest cycle with a snapshot of the cluster, nil before the first one.
func (h *Hub) Last() *engine.Cycle {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.cycle
}

// names are those of the brokers, without what all of them end in.
func (h *Hub) names() terminal.Names {
	if cy := h.Last(); cy != nil {
		return terminal.NamesOf(cy.Snapshot)
	}
	return terminal.Names{}
}

// others is how old a record of another process may be that this one shows as the present, and how long after its own
// last cycle.
const others = 30 * time.Second

// Run follows the decision log until ctx ends, and while another process leads, the cluster with it.
func (h *Hub) Run(ctx context.Context, e Engine) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return h.past.follow(ctx, e) })
	g.Go(func() error { return h.follow(ctx, e) })
	g.Go(func() error { return h.tell(ctx) })
	return g.Wait()
}

func (h *Hub) follow(ctx context.Context, e Engine) error {
	h.log.clear() // the log is read from its beginning
	return e.Log(ctx, func(r engine.Record) {
		h.log.add(r)
		h.mu.Lock()
		quiet := time.Since(h.own) > others
		h.mu.Unlock()
		if r.Kind != engine.KindPlan || r.Instance == h.about.Instance || !quiet ||
			time.Since(time.UnixMilli(r.At)) > others {
			return
		}
		t := told{Record: &r}
		cy := t.cycle()
		h.log.stands(cy)
		if snap, err := e.Look(ctx); err == nil {
			cy.Snapshot = snap
		}
		h.update(cy, true, r.Instance)
	})
}

// telling is how often the pages hear at most of what the log says.
const telling = 300 * time.Millisecond

// tell puts what is new in the log into the document, until ctx ends.
func (h *Hub) tell(ctx context.Context) error {
	tick := time.NewTicker(telling)
	defer tick.Stop()
	for seen := 0; ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		if n := h.log.count(); n != seen {
			seen = n
			h.heard()
		}
	}
}

// heard shows what the log says since the last cycle: what was moved, and what operators have said.
func (h *Hub) heard() {
	now, _ := h.Latest()
	if cy := h.Last(); cy != nil && (cy.Mode == engine.Govern || now.Leader != "") {
		next := *cy
		if h.log.stands(&next); (next.Pause != nil) != (now.Pause != nil) ||
			(next.Review != nil) != (now.Review != "") {
			by := ""
			if cy.Mode == engine.Govern {
				by = now.Leader
			}
			h.update(&next, true, by)
			return
		}
	}
	h.replace(h.recent)
}

const (
	keptEntries   = 8 // the page Decisions has all
	recentRecords = 2000
)

// recent takes over what the log says was decided and done last. The hub is locked.
func (h *Hub) recent(n *status.Now) {
	records := h.log.all()
	names := terminal.Names{Suffix: n.Suffix}
	n.Moved = movedSince(records, time.Now().Add(-24*time.Hour).UnixMilli())
	n.Failed = failedSince(records, time.Now().Add(-15*time.Minute).UnixMilli())
	n.Entries, _ = entries(records[max(0, len(records)-recentRecords):], names, sought{}, keptEntries)
	for i := range n.Entries {
		n.Entries[i].Moves = nil
	}
}

func (h *Hub) replace(change func(*status.Now)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(&h.now)
	close(h.changed)
	h.changed = make(chan struct{})
}

// update shows a cycle that a process has made.
func (h *Hub) update(cy *engine.Cycle, ended bool, by string) {
	leader := by
	if cy.Mode != engine.Govern {
		if leader, _ = h.log.standing(); leader != "" { // what operators told it holds for the cluster
			next := *cy
			h.log.stands(&next)
			cy = &next
		}
	}
	var findings []status.Finding
	if ended && cy.Snapshot != nil {
		findings = findingsOf(cy)
	}
	h.replace(func(n *status.Now) {
		if cy.Snapshot != nil {
			kept := *cy // the engine goes on writing into its own
			h.cycle = &kept
		}
		if by == h.about.Instance {
			h.own = time.Now()
		}
		n.At, n.Cycle, n.Pause, n.Review, n.Leader = cy.At, cy.N, nil, "", leader
		if ended {
			n.Findings = findings
		}
		if p := cy.Pause; p != nil {
			n.Pause = &status.Pause{Reason: p.Reason, By: p.By, Until: p.Until}
		}
		if cy.Review != nil {
			n.Review = cy.Review.ID
		}
		moves := cy.Verdict.Run
		if cy.Review != nil {
			moves = cy.Review.Decisions
		}
		if cy.Snapshot != nil {
			saw(n, cy, moves, ended)
			n.Takes = h.takes(moves)
		}
		judge(n, cy, moves, ended)
		if ended && cy.Mode == engine.Govern && len(cy.Outcomes) > 0 {
			n.Plan, n.Takes = nil, 0
		}
		h.recent(n)
	})
}

// saw takes in what the cycle saw of the brokers.
func saw(n *status.Now, cy *engine.Cycle, moves []plan.Decision, ended bool) {
	all := loads(cy.Snapshot, moves)
	if ended && cy.Mode == engine.Govern && len(cy.Outcomes) > 0 {
		// The next cycle sees it; until then what was moved counts.
		all = loads(cy.Snapshot, arrived(cy))
		for i := range all {
			all[i].Load, all[i].Bundles = all[i].After, all[i].Bundles-all[i].Leaves
		}
	}
	names := terminal.NamesOf(cy.Snapshot)
	n.Suffix, n.Room, n.Count = names.Suffix, roomOf(cy.Snapshot), len(all)
	n.MaxMean, n.Silent = maxMean(all), silence(all, names)
	slices.SortStableFunc(all, func(a, b status.Broker) int { return cmp.Compare(b.Load, a.Load) })
	n.Others, n.Full = nil, nil
	listed := len(all)
	if listed > maxBrokers {
		listed = hottest
	}
	for i := range all {
		all[i].Name = names.Short(all[i].Name)
		all[i].Load, all[i].After = math.Round(all[i].Load), math.Round(all[i].After)
		if all[i].Usage > full {
			n.Full = append(n.Full, all[i].Name)
		}
		if i >= listed {
			n.Others = append(n.Others, all[i].Load)
		}
	}
	n.Brokers = all[:listed]
	n.Plan = largest(groups(moves, names))
}

// arrived are the moves of a cycle that were carried out, with the owner that each bundle got.
func arrived(cy *engine.Cycle) []plan.Decision {
	var out []plan.Decision
	for _, o := range cy.Outcomes {
		if o.Result == engine.Done || o.Result == engine.Elsewhere {
			d := o.Decision
			d.Destination = cmp.Or(o.Owner, d.Destination)
			out = append(out, d)
		}
	}
	return out
}

// maxMean is the load of the busiest broker over the mean of those that report, 0 where there is next to no load.
func maxMean(all []status.Broker) float64 {
	sum, most, known := 0.0, 0.0, 0.0
	for _, b := range all {
		if b.Trouble == "" {
			sum, most, known = sum+b.Load, max(most, b.Load), known+1
		}
	}
	if most < idle {
		return 0
	}
	return most * known / sum
}

// judge says in a sentence how things stand.
func judge(n *status.Now, cy *engine.Cycle, moves []plan.Decision, ended bool) {
	uneven, names := evenness(n), terminal.Names{Suffix: n.Suffix}
	topics := int64(0)
	for _, d := range moves {
		topics += d.Topics
	}
	n.Detail = ""
	switch {
	case len(cy.Frozen) > 0:
		n.State, n.Verdict = "frozen", "Nothing can be decided: "+names.In(cy.Frozen[0].Readable())+"."
	case n.Pause != nil:
		n.State, n.Verdict = "paused", "Paused: "+n.Pause.Reason+"."
		n.Detail = fmt.Sprintf(
			"Until somebody resumes nothing is moved but what you order. The busiest broker carries %.2f times the mean.",
			n.MaxMean,
		)
	case n.Review != "":
		n.State, n.Verdict = "review", uneven+" A plan waits for you."
		n.Detail = fmt.Sprintf("%s would move. Clients of %s reconnect once. Nothing moves until you approve it.",
			units.Count(len(moves), "bundle"), units.Count(int(topics), "topic"))
	case n.Silent != "":
		n.State, n.Verdict, n.Detail = "silent", n.Silent, "Of the others: "+lower(evenness(n))
	case cy.Mode == engine.Govern && len(moves) > 0 && !ended:
		n.State, n.Verdict = "moving", uneven+" "+units.Count(len(moves), "bundle")+" on the way."
		n.Detail = fmt.Sprintf("Clients of %s reconnect once. Nobody has to do anything.", units.Count(int(topics), "topic"))
	case n.MaxMean >= evenBelow:
		n.State, n.Verdict = "uneven", uneven
		n.Detail = names.In(cy.Plan.Outcome.Readable())
		if len(moves) > 0 && cy.Mode != engine.Govern {
			n.Detail = fmt.Sprintf("%s with %s would move. This process only advises: it moves nothing by itself.",
				units.Count(len(moves), "bundle"), units.Count(int(topics), "topic"))
			if n.Leader != "" {
				n.Detail = "This process only advises. " + n.Leader + " leads, and Decisions has what it does."
			}
		}
	default:
		n.State, n.Verdict = "even", evenness(n)
	}
}

// evenness says how even the load is.
func evenness(n *status.Now) string {
	switch {
	case n.MaxMean == 0:
		return "Next to no traffic."
	case n.MaxMean >= evenBelow:
		return fmt.Sprintf("Uneven: %s carries %.1f times the mean.", busiest(n), n.MaxMean)
	}
	return fmt.Sprintf("Even: the busiest broker carries %.2f times the mean.", n.MaxMean)
}

func lower(s string) string { return strings.ToLower(s[:1]) + s[1:] }

func busiest(n *status.Now) string {
	for _, b := range n.Brokers {
		if b.Trouble == "" {
			return b.Name
		}
	}
	return "no broker"
}
