package dashboard

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/history"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/incidentlog"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

// Hub holds the newest document and tells everybody who waits for the next one. Its methods may be called by several
// goroutines.
type Hub struct {
	about     About
	log       chronicle
	past      past
	incidents incidents
	sizer     status.Sizer
	exposures status.Exposures
	attribute func(*status.Load) // nil = the cycles have their culprits

	mu      sync.Mutex
	now     status.Now
	cycle   *engine.Cycle // the newest one with a snapshot of the cluster
	own     int64         // Unix ms of the last cycle that this instance ran
	role    role
	roster  roster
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
	Goal        sizing.Goal   // of the recommended broker count
	CPUUnknown  func() bool   // for Goal, as the brokers are now; may be nil
}

func (a *About) goal() sizing.Goal {
	goal := a.Goal
	goal.CPUUnknown = a.CPUUnknown != nil && a.CPUUnknown()
	return goal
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
		Brokers:     []status.Broker{},
	}
	return h
}

// Latest is the newest document, and a channel that is closed when there is a newer one.
func (h *Hub) Latest() (status.Now, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.now.Assessed(time.Now())
	now.Sent = time.Now().UnixMilli()
	return now, h.changed
}

// Planned takes in a cycle that is about to be carried out.
func (h *Hub) Planned(cy *engine.Cycle) {
	h.past.see(cy)
	h.update(cy, false, h.about.Instance)
}

// Ended takes in a cycle that has ended.
func (h *Hub) Ended(cy *engine.Cycle) {
	if last := h.Last(); last != nil && last.Interim && cy.At < last.At {
		h.replace(h.recent) // later cycles have observed the cluster while its moves ran
		return
	}
	// Who governs writes a log, and Run reads that. Where nobody does, what this process would do is all there is.
	if leader := h.log.leading(); cy.Mode != engine.Govern && leader == "" {
		h.log.add(recordOf(cy, h.about.Instance))
	}
	h.past.see(cy)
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

// Run follows the decision log until ctx ends, and while another process leads, the cluster with it.
func (h *Hub) Run(ctx context.Context, e Engine) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return h.past.follow(ctx, e) })
	h.log.clear() // the log is read from its beginning
	g.Go(func() error { return e.Log(ctx, h.read) })
	if h.about.Mode == engine.Govern {
		g.Go(func() error { return h.mirror(ctx, e) })
	}
	g.Go(func() error { return h.incidents.countClients(ctx, e) })
	g.Go(func() error { return h.tell(ctx) })
	return g.Wait()
}

var sleep = cluster.SystemClock{}.Sleep

// telling is how often the pages hear at most of what the log says.
const telling = 300 * time.Millisecond

// tell puts what is new in the log into the document, until ctx ends.
func (h *Hub) tell(ctx context.Context) error {
	for seen := 0; sleep(ctx, telling) == nil; {
		if n := h.log.count() + int(h.incidents.read.Load()); n != seen {
			seen = n
			h.heard()
		}
	}
	return ctx.Err()
}

// heard shows what the log says since the last cycle: moves, incidents, and what operators have said.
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
	open := h.incidents.open()
	h.replace(func(n *status.Now) {
		n.Incidents = open
		h.recent(n)
	})
}

const (
	keptEntries   = 8 // the page Decisions has all
	recentRecords = 2000
)

// recent takes over what the log says was decided and done last. The hub is locked.
func (h *Hub) recent(n *status.Now) {
	records := h.log.all()
	names := terminal.Names{Suffix: n.Suffix}
	n.Moved, n.Failed = status.Moved{}, 0
	for i := len(records) - 1; i >= 0 && time.Since(time.UnixMilli(records[i].At)) <= 24*time.Hour; i-- {
		if o := records[i].Outcome; o != nil {
			failed := o.Result == engine.Refused || o.Result == engine.Failed || o.Result == engine.TimedOut
			if n.Moved.Add(o); failed && time.Since(time.UnixMilli(records[i].At)) <= 15*time.Minute {
				n.Failed++
			}
		}
	}
	n.Absent = h.log.state().Absent
	n.Entries, _ = entries(records[max(0, len(records)-recentRecords):], names, sought{}, keptEntries,
		(*logtext.Item).Headline)
	n.Entries, _ = h.roster.merge(n.Entries, false, sought{}, keptEntries)
}

func (h *Hub) replace(change func(*status.Now)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(&h.now)
	close(h.changed)
	h.changed = make(chan struct{})
}

// load evaluates a cycle together with the leader's moves that are still in flight, and its figures for
// delayed brokers.
func (h *Hub) load(cy *engine.Cycle, leader string) *status.Load {
	var inFlight []plan.Decision
	if cy.Mode == engine.Govern && leader != "" {
		inFlight = h.log.inFlight(cy.N)
	}
	load := status.LoadOf(cy, inFlight...)
	if load.Led = leader != ""; load.Led && leader != h.about.Instance {
		for _, r := range h.incidents.matching(logtext.Filter{}) {
			if percent := incidentlog.DelayedAt(r.Incident); percent > 0 {
				load.SetUsage(r.Incident.Broker, float64(percent)/100)
			}
		}
	}
	return load
}

// update shows a cycle that a process has made; by is empty while there is no leader.
func (h *Hub) update(cy *engine.Cycle, ended bool, by string) {
	leader, _ := h.leader()
	switch {
	case cy.Mode != engine.Govern && leader != "": // what operators told it holds for the cluster
		next := *cy
		h.log.stands(&next)
		cy = &next
	case cy.Mode == engine.Govern:
		leader = by
	}
	load, takes := h.load(cy, leader), h.takes(status.Pending(cy))
	if h.attribute != nil {
		h.attribute(load)
	}
	recommended, exposure := h.sizer.Next(load, h.about.goal()), h.exposures.Next(load)
	var findings []status.Finding
	if ended && cy.Snapshot != nil {
		findings = status.Findings(cy)
	}
	open := h.incidents.open()
	h.replace(func(n *status.Now) {
		switch {
		case by == h.about.Instance && cy.Mode == engine.Govern && h.role == deposed:
			return // a move ended after the step-down
		case by == h.about.Instance:
			h.own = cy.At
		case cy.At < h.own || h.role == leading:
			return // this instance took over while it was displaying the previous leader's cycle
		}
		if cy.Snapshot != nil {
			kept := *cy // the engine keeps appending outcomes to its copy
			h.cycle = &kept
			ids := cy.Snapshot.BrokerIDs()
			drains := h.log.state().Drains
			h.roster.see(observedAt(cy), ids, drains, h.log.expectedBrokers(ids))
			n.Missing = h.roster.missing
		}
		if ended {
			n.Findings = findings
		}
		n.Leader, n.Takes, n.Recommended, n.Exposure = leader, takes, recommended, exposure
		n.Incidents = open
		n.Update(cy, load)
		h.recent(n)
	})
}
