package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics"
)

const aSince = "an age like 2h, a date like 2006-01-02 (UTC), or a time like 2006-01-02T15:04:05Z"

// logOptions say what ballast log shows.
type logOptions struct {
	filter  logtext.Filter
	kinds   []string
	since   string
	follow  bool
	details bool
	last    int
}

func newLog(a *app) *cobra.Command {
	var o logOptions
	cmd := &cobra.Command{
		Use:   "log",
		Short: "Print the decision log",
		Long: `Prints incidents, plans, moves, elections, pauses, reviews and commands, oldest first. With -o json it prints
each record as stored, one a line; see docs/reference/decision-log.md. An incident appears once, in its latest
version. Cycles that change nothing are not recorded individually.`,
		Args: cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := cmp.Or(flagGiven(cmd, "broker", aBroker), flagGiven(cmd, "bundle", aBundle)); err != nil {
				return err
			}
			o.filter.Since, o.filter.Kinds, err = o.check(time.Now())
			return err
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return a.showLog(cmd.Context(), o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.filter.Bundle, "bundle", "", "only records about this bundle (tenant/namespace/0x00000000_0x40000000)")
	f.StringVar(&o.filter.Broker, "broker", "", "only records about this broker (host:port)")
	f.Int64Var(&o.filter.Cycle, "cycle", 0, "only this cycle; 0 = all")
	f.StringSliceVar(&o.kinds, "kind", nil, "only these kinds: "+kindNames())
	f.StringVar(&o.since, "since", "", "only records newer than "+aSince)
	f.IntVarP(&o.last, "last", "n", 0, "number of most recent records; 0 = all")
	f.BoolVarP(&o.follow, "follow", "f", false, "keep printing new records")
	f.BoolVar(&o.details, "details", false, "print repeated records too, and the full reason of each")
	outputFlag(cmd, "table", "wide", "json")
	return cmd
}

func kindNames() string {
	var names []string
	for _, k := range engine.Kinds {
		names = append(names, string(k))
	}
	return strings.Join(names, ", ")
}

// check reads the options that are texts.
func (o logOptions) check(now time.Time) (since int64, kinds []engine.Kind, err error) {
	for _, name := range o.kinds {
		if !slices.Contains(engine.Kinds, engine.Kind(name)) {
			return 0, nil, fmt.Errorf("--kind is %q: it must be one of %s", name, kindNames())
		}
		kinds = append(kinds, engine.Kind(name))
	}
	if o.since == "" {
		return 0, kinds, nil
	}
	if age, err := units.ParseDuration(o.since); err == nil && age >= 0 {
		return now.Add(-age).UnixMilli(), kinds, nil
	}
	layouts := []string{time.RFC3339, time.DateOnly, time.DateTime, "2006-01-02T15:04:05", "2006-01-02 15:04"}
	for _, layout := range layouts {
		if at, err := time.Parse(layout, o.since); err == nil { // without a zone it is UTC, as in the log
			return at.UnixMilli(), kinds, nil
		}
	}
	return 0, nil, fmt.Errorf("--since is %q: it must be %s", o.since, aSince)
}

func (a *app) showLog(ctx context.Context, o logOptions) error {
	if a.api != nil {
		return a.apiLog(ctx, o)
	}
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	records, sub, err := leader.ReadLog(ctx, s.Topics)
	if errors.Is(err, topics.ErrNoTopic) && !o.follow {
		_, err := fmt.Fprintln(a.stderr, "there is no decision log: no Ballast has balanced this cluster")
		return err
	}
	if errors.Is(err, topics.ErrNoTopic) {
		sub, err = s.Topics.Subscribe(ctx, topics.Decisions, topics.SubscribeOptions{From: topics.Earliest})
	}
	if err != nil {
		return err
	}
	defer sub.Close()
	return a.printLog(ctx, o, records, func(ctx context.Context) (leader.Stored, error) {
		for {
			m, err := sub.Receive(ctx)
			if err != nil {
				return leader.Stored{}, fmt.Errorf("read %s: %w", topics.Decisions, err)
			}
			if r, ok := leader.Decode(m); ok {
				return r, nil
			}
		}
	})
}

// printLog prints the matching records and, with --follow, those that next waits for.
func (a *app) printLog(ctx context.Context, o logOptions, records []leader.Stored,
	next func(context.Context) (leader.Stored, error)) error {
	p := opstext.NewLog(a.stdout, a.output == "json")
	p.Details = o.details
	records = latestVersions(records, func(r *leader.Stored) *engine.Record { return &r.Record })
	records = slices.DeleteFunc(records, func(r leader.Stored) bool { return !o.filter.Match(r.Record) })
	if o.last > 0 && len(records) > o.last {
		records = records[len(records)-o.last:]
	}
	if len(records) == 0 && !o.follow {
		_, err := fmt.Fprintln(a.stderr, "the decision log has no matching record")
		return err
	}
	for _, r := range records {
		p.Print(r)
	}
	p.Flush()
	for o.follow {
		r, err := next(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		if o.filter.Match(r.Record) {
			p.Print(r)
			p.Flush()
		}
	}
	return nil
}
