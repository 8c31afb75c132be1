package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/topicrank"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/codetext"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/topics/event"
)

type decisionsDocument struct {
	Decisions []status.Entry `json:"decisions"` // newest first; equal ones in a row are one
	More      bool           `json:"more,omitempty"`
}

type storyDocument struct {
	Subject string   `json:"subject"`
	Story   []string `json:"story"`
}

func (a *api) decisions() {
	a.incidents()
	type asked struct {
		Broker string `query:"broker" maxLength:"300"`
		Bundle string `query:"bundle" maxLength:"1000"`
		Code   string `query:"code" maxLength:"100" doc:"reason code, such as GUARD_COOL_DOWN"`
		From   int64  `query:"from" doc:"Unix ms"`
		Until  int64  `query:"until" doc:"Unix ms"`
		Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
	}
	get(a, "/decisions", "List decisions, newest first",
		func(_ context.Context, in *asked) (out decisionsDocument, err error) {
			f := sought{logtext.Filter{Broker: in.Broker, Bundle: in.Bundle, Since: in.From}, in.Code, in.Until}
			out.Decisions, out.More = entries(a.hub.log.all(), a.hub.names(), f, in.Limit, (*logtext.Item).Entry)
			a.hub.mu.Lock()
			out.Decisions, out.More = a.hub.roster.merge(out.Decisions, out.More, f, in.Limit)
			a.hub.mu.Unlock()
			out.Decisions = append([]status.Entry{}, out.Decisions...)
			return out, nil
		})
	type cycle struct {
		N int64 `path:"cycle"`
	}
	get(a, "/decisions/{cycle}", "Get a cycle's moves and reasons, including blocked and skipped moves",
		func(_ context.Context, in *cycle) (Decided, error) {
			d, ok := decided(a.hub.log.all(), a.hub.names(), in.N)
			if !ok {
				return d, huma.Error404NotFound(
					"This cycle is not in the decision log: it was idle, has expired, or has not run yet.")
			}
			return d, nil
		})
	type subject struct {
		What string `query:"what" maxLength:"1000" doc:"a bundle (tenant/namespace/0x00000000_0x40000000), a topic, a broker (host:port), the number of a cycle, or a reason code"`
		From int64  `query:"from" doc:"Unix ms"`
	}
	get(a, "/explain", "Get the history of a bundle, broker, cycle or incident (ballast explain)",
		func(ctx context.Context, in *subject) (storyDocument, error) {
			if codetext.IsCode(in.What) {
				lines, err := codetext.Explain(in.What)
				if err != nil {
					return storyDocument{}, huma.Error422UnprocessableEntity(err.Error())
				}
				return storyDocument{in.What, lines}, nil
			}
			f, err := a.subject(ctx, in.What)
			if err != nil {
				return storyDocument{}, huma.Error422UnprocessableEntity(err.Error())
			}
			f.Since = in.From
			records := a.hub.recordsFrom(0)
			story := a.hub.log.explain(records, f)
			if cy := a.hub.Last(); cy != nil && cy.Snapshot.BundleIndex(f.Bundle) >= 0 {
				owner := cy.Snapshot.Bundles[cy.Snapshot.BundleIndex(f.Bundle)].Owner
				story = append(logtext.Unmoved(records, f.Bundle, owner, nil, cy.Snapshot.Settings), story...)
			}
			return storyDocument{in.What, story}, nil
		})
	type period struct {
		From int64 `query:"from" doc:"Unix ms"`
	}
	get(a, "/log", "List the records of the decision log (ballast log)",
		func(_ context.Context, in *period) ([]engine.Record, error) {
			return a.hub.recordsFrom(in.From), nil
		})
}

// subject is logtext.ParseSubject, but takes a topic for its bundle.
func (a *api) subject(ctx context.Context, what string) (logtext.Filter, error) {
	topic, _ := event.Topic(what)
	var d topicrank.Detail
	var err error
	if topic != "" && topic != what || cluster.IsScalable(what) { // a name without a domain can be of either kind
		d, err = a.topic(ctx, &topicQuery{Name: what})
	}
	if cluster.IsScalable(what) || cluster.IsScalable(d.Topic.Name) {
		var active []string
		for _, p := range d.Partitions {
			if !p.Sealed {
				active = append(active, p.Name)
			}
		}
		if err != nil || len(active) != 1 {
			return logtext.Filter{}, cmp.Or(err, fmt.Errorf("%s has %d segments in use: name one of %s", what, len(active),
				strings.Join(active, ", ")))
		}
		what = active[0]
	}
	if topic == "" {
		return logtext.ParseSubject(what)
	}
	if cy := a.hub.Last(); cy != nil {
		holds := topicBundle(what)
		for i := range cy.Snapshot.Bundles {
			if b := &cy.Snapshot.Bundles[i]; holds(b) {
				return logtext.Filter{Bundle: b.Name}, nil
			}
		}
	}
	return logtext.Filter{}, fmt.Errorf("%q is not a topic of a known bundle, a bundle, a broker or a cycle number", what)
}
