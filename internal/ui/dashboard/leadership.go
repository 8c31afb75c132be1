package dashboard

import (
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// role is what an instance knows about its own leadership. The decision log cannot tell it: an instance often steps
// down because the log's broker has died.
type role int

const (
	neverElected role = iota
	leading
	deposed
)

// Stepped takes in one step of this instance's engine before its records are stored, which can take seconds or fail.
// The status therefore shows a dead broker or lost leadership while the decision log is unavailable.
func (h *Hub) Stepped(event engine.Event, out engine.Effects) {
	switch event.(type) {
	case engine.Elected:
		h.setRole(leading)
	case engine.Stopping, engine.Left:
		if h.about.Mode == engine.Govern && h.setRole(deposed) != deposed {
			h.update(h.leaderless(), true, "")
		}
	}
	for _, cy := range out.Planned {
		h.Planned(cy)
	}
}

func (h *Hub) setRole(r role) (was role) {
	h.mu.Lock()
	defer h.mu.Unlock()
	was, h.role = h.role, r
	return was
}

// leader returns the leading instance, or "" if there is none, and this instance's role.
func (h *Hub) leader() (string, role) {
	leader := h.log.leading()
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.role == leading:
		leader = h.about.Instance
	case h.role == deposed && leader == h.about.Instance:
		leader = ""
	}
	return leader, h.role
}

// leaderless returns the last known state of the cluster without its plan, which no instance is executing.
func (h *Hub) leaderless() *engine.Cycle {
	now, _ := h.Latest()
	cy := &engine.Cycle{N: now.Cycle, At: now.At, Mode: engine.Govern}
	if last := h.Last(); last != nil {
		cy.Snapshot, cy.Drains, cy.Pause = last.Snapshot, last.Drains, last.Pause
	}
	if now.Blind != "" { // the last snapshot may be outdated
		cy.Snapshot, cy.Blind = nil, []plan.Reason{{Text: now.Blind}}
	}
	return cy
}
