package retention

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
)

const (
	// Deadline is how long after an unload its readers are waited for.
	Deadline = time.Hour
	// unloadWithin is how long after Protect an unload can still arrive. It exceeds the timeout of a request.
	unloadWithin = 2 * time.Minute
	// FormatVersion is the version of a Record.
	FormatVersion = 1
	// policyName is the Record.Policy of retention. Records of unknown policies can share the topic, and are left alone.
	policyName = "retention"
)

// Record is a temporary change of a policy. It is stored from before the change until after it has been undone.
type Record struct {
	Version  int              `json:"version"`
	Policy   string           `json:"policy"`
	Scope    string           `json:"scope"` // a topic that is no partition, or a namespace
	Instance string           `json:"instance"`
	Found    *admin.Retention `json:"found"` // nil = the scope had no policy of its own
	Set      admin.Retention  `json:"set"`
	Holds    []Hold           `json:"holds"` // the change is undone when none is left
	// Merge takes the place of Found and Set for a scalable topic. Its holds are splits, and have no deadline.
	Merge *Threshold `json:"merge,omitempty"`
}

// Hold is an unload whose readers need the change.
type Hold struct {
	Topic  string `json:"topic"` // or partition, or segment
	Source string `json:"source"`
	At     int64  `json:"at"`     // Unix ms
	Ledger int64  `json:"ledger"` // the newest one before the unload; -1 = unknown
	// AtShutdown is Topic.AtShutdown.
	AtShutdown bool `json:"atShutdown,omitempty"`
	// Split is Topic.Split.
	Split bool `json:"split,omitempty"`
	// Readers has how far each one had read before the unload; nil = unknown.
	Readers map[string]*position `json:"readers"`
}

type position struct {
	Ledger int64 `json:"ledger"`
	Entry  int64 `json:"entry"`
}

func (p *position) reaches(end stuck.Position) bool {
	return p != nil && cmp.Or(cmp.Compare(p.Ledger, end.Ledger), cmp.Compare(p.Entry, end.Entry)) >= 0
}

func (r Record) ofNamespace() bool { return !strings.Contains(r.Scope, "://") }

// inEffect reports whether a scope's policy is still the temporary one.
func (r Record) inEffect(current *admin.Retention) bool {
	return r.Scope != "" && same(current, &r.Set)
}

// with returns the record with further holds. A retry of an unload extends its hold.
func (r Record) with(holds []Hold) Record {
	r.Holds = slices.Clone(r.Holds)
	for _, h := range holds {
		i := slices.IndexFunc(r.Holds, func(o Hold) bool { return o.Topic == h.Topic && o.Ledger == h.Ledger })
		if i >= 0 {
			readers := maps.Clone(r.Holds[i].Readers)
			maps.Copy(readers, h.Readers)
			h.Readers, h.At = readers, max(h.At, r.Holds[i].At)
			h.Split = h.Split && r.Holds[i].Split // readers can still be away after an unload
			r.Holds = slices.Delete(r.Holds, i, i+1)
		}
		r.Holds = append(r.Holds, h)
	}
	return r
}

// without returns the record without some holds, unless they have been extended.
func (r Record) without(holds []Hold) Record {
	r.Holds = slices.DeleteFunc(slices.Clone(r.Holds), func(h Hold) bool {
		return slices.ContainsFunc(holds, func(o Hold) bool {
			return o.Topic == h.Topic && o.Ledger == h.Ledger && o.At == h.At
		})
	})
	return r
}

// Raises reports whether the change is one of retention.
func (r Record) Raises() bool { return r.Merge == nil }

// Lowers reports whether the record has changed a merge threshold. One that does neither only notes a split.
func (r Record) Lowers() bool { return r.Merge != nil && r.Merge.Set > 0 }

// latest returns the time of the last unload.
func (r Record) latest() time.Time {
	var at int64
	for _, h := range r.Holds {
		at = max(at, h.At)
	}
	return time.UnixMilli(at)
}

// Until returns when the policy is restored at the latest, if a process is leading then.
func (r Record) Until() time.Time { return r.latest().Add(Deadline) }

// Readers returns the sorted names of the readers that are waited for.
func (r Record) Readers() (names []string) {
	for _, h := range r.Holds {
		names = append(names, h.readers()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (h Hold) readers() []string { return slices.Sorted(maps.Keys(h.Readers)) }

// awaitsUnload reports whether the unload can still arrive.
func (h Hold) awaitsUnload(now time.Time) bool {
	return h.age(now) < unloadWithin || h.AtShutdown && h.age(now) < advise.ShutdownWithin
}

func (h Hold) age(now time.Time) time.Duration { return now.Sub(time.UnixMilli(h.At)) }

func (h Hold) followedBy(ledger int64) bool { return h.Ledger != unknown && ledger > h.Ledger }

// over reports whether a hold has served its purpose, by the statistics of its loaded topic.
func (h Hold) over(p admin.ReaderProgress, now time.Time) bool {
	if !(h.followedBy(p.Newest) && p.JustLoaded) && h.awaitsUnload(now) {
		return false // the unload may still come
	}
	if p.Newest == h.Ledger || p.ClosedEnd == nil {
		return true // it never came, or closed an empty ledger
	}
	for name, before := range h.Readers {
		at, connected := p.Passed[name]
		// An idle reader of batches reconnects one entry back, and stays there. Its earlier position counts too.
		if !before.reaches(*p.ClosedEnd) && !(connected && new(position(at)).reaches(*p.ClosedEnd)) {
			return false
		}
	}
	return true
}
