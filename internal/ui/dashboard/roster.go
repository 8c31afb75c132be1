package dashboard

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/util/brokername"
)

// keptChanges limits the joins and departures that are listed among the decisions.
const keptChanges = 200

// roster tracks the brokers that joined or left since this instance started. The hub's lock guards it.
type roster struct {
	at      int64              // Unix ms of the last observation
	ids     []string           // registered then
	missing []status.Departure // oldest first
	changes []change           // oldest first
}

type change struct {
	at           int64 // Unix ms
	broker, what string
}

// see compares the registered brokers with the previous observation. expected is the broker count set by a scale-in,
// or 0. A broker is missing until it returns, is replaced or is no longer expected, and at most for drain.Lately.
func (r *roster) see(at int64, ids []string, drains map[string]engine.DrainOrder, expected int) {
	if at < r.at || len(ids) == 0 {
		return
	}
	missing := slices.Clone(r.missing) // published documents share the old slice
	for _, id := range r.ids {
		if !slices.Contains(ids, id) {
			order, drained := drains[id]
			r.changes = append(r.changes, change{at, id, "left"})
			if !order.Decommission {
				missing = append(missing, status.Departure{Broker: id, Since: at, Drained: drained})
			}
		}
	}
	replacements := 0
	for _, id := range ids {
		if r.ids != nil && !slices.Contains(r.ids, id) {
			r.changes = append(r.changes, change{at, id, "joined"})
			if !slices.ContainsFunc(missing, func(d status.Departure) bool { return d.Broker == id }) {
				replacements++
			}
		}
	}
	missing = slices.DeleteFunc(missing, func(d status.Departure) bool {
		return slices.Contains(ids, d.Broker) || at-d.Since > drain.Lately.Milliseconds() ||
			expected > 0 && len(ids) >= expected
	})
	r.at, r.ids, r.missing = at, ids, missing[min(replacements, len(missing)):]
	r.changes = r.changes[max(0, len(r.changes)-keptChanges):]
}

// merge adds the wanted joins and departures to entries, newest first. more says that older entries were left out.
func (r *roster) merge(entries []status.Entry, more bool, s sought, most int) ([]status.Entry, bool) {
	names := brokername.Of(r.ids)
	for _, c := range r.changes {
		if s.Bundle == "" && s.Code == "" && (s.Broker == "" || s.Broker == c.broker) && c.at >= s.Since &&
			(s.Until == 0 || c.at <= s.Until) {
			entries = append(entries, status.Entry{Kind: "broker", From: c.at, To: c.at, Times: 1,
				Text: "broker " + names.Short(c.broker) + " " + c.what + " the cluster"})
		}
	}
	slices.SortStableFunc(entries, func(a, b status.Entry) int { return cmp.Compare(b.To, a.To) })
	return entries[:min(len(entries), most)], more || len(entries) > most
}
