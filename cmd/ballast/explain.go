package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ui/codetext"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

func newExplain(a *app) *cobra.Command {
	var since, output string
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
			if err := checkOutput(output); err != nil {
				return err
			}
			if topic, _ := event.Topic(args[0]); topic == "" {
				if filter, err = logtext.ParseSubject(args[0]); err != nil {
					return err
				}
			}
			filter.Since, _, err = logOptions{since: since, output: "table"}.check(time.Now())
			return err
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if codetext.IsCode(args[0]) {
				return a.explainCode(args[0], output)
			}
			return a.explain(cmd.Context(), args[0], filter, output, all)
		},
	}
	cmd.Flags().StringVar(&since, "since", "", "only records newer than "+aSince)
	cmd.Flags().BoolVar(&all, "all", false, "show the full history of a broker or a namespace, not only the latest lines")
	outputFlag(cmd.Flags(), &output)
	return cmd
}

// newestLines is how much of a broker's story is shown without --all.
const newestLines = 12

// explained is a story as -o json and yaml print it.
type explained struct {
	Subject string   `json:"subject"`
	Story   []string `json:"story"`
}

func (a *app) explainCode(code, output string) error {
	lines, err := codetext.Explain(code)
	if err != nil {
		return err
	}
	if output != "table" {
		return a.encode(output, explained{code, lines})
	}
	_, err = fmt.Fprintln(a.stdout, strings.Join(lines, "\n"))
	return err
}

func (a *app) explain(ctx context.Context, subject string, f logtext.Filter, output string, whole bool) error {
	lines, err := a.story(ctx, subject, f)
	if err != nil {
		return err
	}
	if output != "table" {
		return a.encode(output, explained{subject, lines})
	}
	const head = 2 // what it is about, and the sum
	if older := len(lines) - head - newestLines; f.Broker+f.Namespace != "" && !whole && older > 0 {
		more := fmt.Sprintf("(%s before these: --all)", units.Count(older, "line"))
		lines = slices.Concat(lines[:head], []string{more}, lines[head+older:])
	}
	for _, line := range lines {
		fmt.Fprintln(a.stdout, line)
	}
	return nil
}

// story returns what the decision log says about a subject.
func (a *app) story(ctx context.Context, subject string, f logtext.Filter) ([]string, error) {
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
	all, sub, err := leader.ReadLog(ctx, s.Topics)
	switch {
	case errors.Is(err, topics.ErrNoTopic):
	case err != nil:
		return nil, err
	default:
		defer sub.Close()
	}
	var records []engine.Record
	for _, r := range latestVersions(all) {
		records = append(records, r.Record)
	}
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
		if err == nil && !slices.Contains(ids, f.Broker) {
			err = inspect.NotRegistered("BROKER", f.Broker, ids)
		}
		return err
	case len(records) > 0:
		return fmt.Errorf("CYCLE is %d: the decision log has those from %d to %d, except unchanged ones", f.Cycle,
			records[0].Cycle,
			records[len(records)-1].Cycle)
	}
	return nil
}
