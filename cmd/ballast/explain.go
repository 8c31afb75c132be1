package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ui/codetext"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

func newExplain(a *app) *cobra.Command {
	var since string
	var all bool
	var filter logtext.Filter
	cmd := &cobra.Command{
		Use:   "explain BUNDLE|TOPIC|BROKER|CYCLE|CODE",
		Short: "Explain the decisions about a bundle, a broker or a cycle, or a reason code",
		Long: `Shows what was planned, blocked or skipped, the numbers behind each decision, and the results, from the
decision log. Name a bundle (tenant/namespace/0x00000000_0x40000000), a namespace, a topic, a broker or a cycle
number. The ID of an incident, from ballast log --kind incident, shows its cause and timeline.

A reason code, such as BROKER_DELAYED, shows its meaning and what the manual says about it. That needs no cluster.`,
		Args: one("BUNDLE|TOPIC|BROKER|CYCLE", aBundle+", a topic, a broker, or the number of a cycle"),
		PreRunE: func(_ *cobra.Command, args []string) (err error) {
			if topic, _ := event.Topic(args[0]); topic == "" {
				if filter, err = logtext.ParseSubject(args[0]); err != nil {
					return err
				}
			}
			filter.Since, _, err = logOptions{since: since}.check(time.Now())
			return err
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.explain(cmd.Context(), args[0], filter, all)
		},
	}
	cmd.Flags().StringVar(&since, "since", "", "only records newer than "+aSince)
	cmd.Flags().BoolVar(&all, "all", false, "show the full history of a broker or a namespace, not only the latest lines")
	outputFlag(cmd)
	return cmd
}

// newestLines is how much of a broker's story is shown without --all.
const newestLines = 12

// explained is a story as -o json and yaml print it.
type explained struct {
	Subject string   `json:"subject"`
	Story   []string `json:"story"`
}

func (a *app) explain(ctx context.Context, subject string, f logtext.Filter, whole bool) error {
	lines, err := a.story(ctx, subject, f)
	if err != nil {
		return err
	}
	document := explained{subject, lines}
	const head = 2 // what it is about, and the sum
	long := f.Broker+f.Namespace != "" && !codetext.IsCode(subject)
	if older := len(lines) - head - newestLines; long && !whole && older > 0 {
		more := fmt.Sprintf("(%s before these: --all)", units.Count(older, "line"))
		lines = slices.Concat(lines[:head], []string{more}, lines[head+older:])
	}
	return a.printResult(document, strings.Join(lines, "\n")+"\n")
}

// story returns what the decision log says about a subject.
func (a *app) story(ctx context.Context, subject string, f logtext.Filter) ([]string, error) {
	if codetext.IsCode(subject) {
		return codetext.Explain(subject)
	}
	if a.api != nil {
		return a.apiExplain(ctx, subject, f.Since)
	}
	s, err := a.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if topic, err := s.Admin.TopicNamed(ctx, subject); err != nil {
		return nil, err
	} else if topic != "" {
		if f.Bundle, err = s.Admin.BundleOf(ctx, topic); err != nil {
			return nil, err
		}
	}
	records, err := inspect.Records(ctx, s.Topics)
	if err != nil {
		return nil, err
	}
	records = latestVersions(records, func(r *engine.Record) *engine.Record { return r })
	lines := logtext.Explain(records, f)
	if !slices.ContainsFunc(records, f.Always().Match) {
		if err := a.exists(ctx, s, f, records); err != nil {
			return nil, err
		}
		if f.Bundle != "" {
			owner, err := s.Admin.OwnerOf(ctx, f.Bundle)
			lines = append(logtext.Unmoved(records, f.Bundle, owner, err, s.Settings.Settings), lines...)
		}
	}
	return lines, nil
}

// exists is an error about a subject that neither the decision log nor the cluster knows.
func (a *app) exists(ctx context.Context, s *session, f logtext.Filter, records []engine.Record) error {
	switch {
	case f.Incident != "":
		return fmt.Errorf("the decision log has no incident %s; list them with ballast log --kind incident", f.Incident)
	case f.Bundle != "":
		_, err := s.Bundle(ctx, f.Bundle)
		return err
	case f.Namespace != "":
		_, err := s.Admin.Bundles(ctx, f.Namespace)
		return err
	case f.Broker != "":
		ids, err := s.Admin.BrokerIDs(ctx)
		return cmp.Or(err, inspect.Registered("BROKER", f.Broker, ids))
	case len(records) > 0:
		return fmt.Errorf("CYCLE is %d: the decision log has those from %d to %d, except unchanged ones", f.Cycle,
			records[0].Cycle,
			records[len(records)-1].Cycle)
	}
	return nil
}
