package engine

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
)

// topicSource precedes the source of a topic's unload wherever a leader could execute that from the log. A release that
// does not know Decision.Topic would unload the whole bundle. It now finds that the source is not the owner, and skips.
const topicSource = "topic@"

// beginTopicUnloads begins the queued unloads of single topics. They move no load, so they wait for no other bundle's
// move, which takes minutes if one of its topics does not load.
func (e *Engine) beginTopicUnloads() {
	for _, t := range e.state.Queue {
		if t.Decision.Topic != "" && !e.state.underWay(t.Decision.Bundle) {
			e.start(t, false)
		}
	}
}

// EncodeRecord returns a record as the decision log stores it. DecodeRecord reverses it.
func EncodeRecord(r Record) ([]byte, error) {
	return json.Marshal(r.withTopicSources(func(source string) string { return topicSource + source }))
}

func storedSource(source string) string { return strings.TrimPrefix(source, topicSource) }

// withTopicSources returns the record with other sources in the unloads of topics that have not ended. It changes
// nothing in place.
func (r Record) withTopicSources(change func(string) string) Record {
	one := func(d plan.Decision) plan.Decision {
		if d.Topic != "" {
			d.Source = change(d.Source)
		}
		return d
	}
	task := func(t Task) Task {
		t.Decision = one(t.Decision)
		return t
	}
	review := func(v *Review) *Review {
		if v == nil {
			return nil
		}
		out := *v
		out.Decisions = mapped(v.Decisions, one)
		return &out
	}
	if r.Review = review(r.Review); r.Decision != nil {
		r.Decision = new(one(*r.Decision))
	}
	if r.Verdict != nil {
		r.Verdict = new(*r.Verdict)
		r.Verdict.Run = mapped(r.Verdict.Run, one)
	}
	if r.State != nil {
		s := *r.State
		s.Queue, s.Begun, s.Review = mapped(s.Queue, task), mapped(s.Begun, task), review(s.Review)
		r.State = &s
	}
	return r
}

func mapped[T any](list []T, change func(T) T) []T {
	out := slices.Clone(list)
	for i := range out {
		out[i] = change(out[i])
	}
	return out
}
