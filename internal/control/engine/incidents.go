package engine

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/incident"
)

// openIncident is the latest version of an incident that is not closed, and the key of its record.
type openIncident struct {
	key string
	incident.Incident
}

// noteIncident takes in the newest entry, which is a version of an incident. The version before it can be pruned, and
// so can one that a deposed leader has written.
func (p *Replay) noteIncident(key string, r *Record) {
	id, obsolete := r.Incident.ID, key
	if r.Epoch >= p.Epoch {
		obsolete = p.incidents[id].key
		if p.incidents[id] = (openIncident{key, *r.Incident}); r.Incident.Closed {
			delete(p.incidents, id)
		}
	}
	for i := len(p.entries) - 1; i >= 0 && obsolete != ""; i-- {
		if p.entries[i].key == obsolete {
			p.entries[i].class = classHeartbeat
			return
		}
	}
}

// OpenIncidents returns the incidents that the next leader continues, in the order of their IDs.
func (p *Replay) OpenIncidents() (open []incident.Incident) {
	for _, id := range slices.Sorted(maps.Keys(p.incidents)) {
		if x := p.incidents[id]; p.keys[x.key] {
			open = append(open, x.Incident)
		}
	}
	return open
}
