package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/model/topicrank"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ui/loadtable"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/topics/event"
)

// shownTopics is the default number of rows in a table.
const shownTopics = 20

func newTopics(a *app) *cobra.Command {
	var q topicrank.Query
	cmd := &cobra.Command{
		Use:   "topics [TOPIC]",
		Short: "List the heaviest topics, or the clients of one",
		Long: `Lists the heaviest topics, with partitions and segments added up under their topic. With TOPIC, it shows that
topic's producers, subscriptions, consumers and parts. It is read-only, and needs no running Ballast.

The rates are from each broker's last statistics update, once a minute by default. A topic with as many entries as
messages is not batched, which costs CPU. Growth is the traffic above the topic's mean since it was loaded.

Exit code: 1 if a broker did not answer, in which case the others' topics are still shown.`,
		Args: cobra.MaximumNArgs(1),
		PreRunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				if q.Topic, _ = event.Topic(args[0]); q.Topic == "" {
					return fmt.Errorf("TOPIC is %q: it must be tenant/namespace/topic; --search finds part of a name", args[0])
				}
			}
			if err := q.Check(); err != nil {
				return fmt.Errorf("--%w", err)
			}
			return cmp.Or(flagGiven(cmd, "broker", aBroker), flagGiven(cmd, "namespace", aNamespace),
				flagGiven(cmd, "bundle", "a bundle"))
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.output == "table" && !cmd.Flags().Changed("limit") {
				q.Limit = shownTopics
			}
			return a.topics(cmd.Context(), q)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&q.Broker, "broker", "", "only topics on this broker, host:port")
	flags.StringVar(&q.Bundle, "bundle", "", "only topics in this bundle")
	flags.StringVar(&q.Namespace, "namespace", "", "only topics of this namespace, tenant/namespace")
	flags.StringVar(&q.Search, "search", "", "only topics whose name contains this text")
	flags.StringVar(&q.Sort, "sort", "bytes", strings.Join(topicrank.SortKeys, ", "))
	flags.IntVar(&q.Limit, "limit", 0, "maximum number of topics; 0 = all (tables default to 20 rows)")
	flags.BoolVar(&q.System, "all", false, "include Pulsar's own namespaces")
	outputFlag(cmd)
	return cmd
}

func (a *app) topics(ctx context.Context, q topicrank.Query) error {
	if a.api != nil {
		return a.apiTopics(ctx, q)
	}
	a.impatient(0)
	s, err := a.reach(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	progress, done := terminal.ProgressBar(a.stderr, "Reading the brokers' topics", isTerminal(a.stderr))
	all, err := inspect.ReadTopics(ctx, s.Cluster, q.Broker, progress)
	done()
	if err != nil {
		return err
	}
	if q.Topic == "" {
		return a.printTopics(new(all.List(q)), q)
	}
	detail, err := all.Detail(ctx, s.Admin, q)
	if err != nil {
		return err
	}
	return a.printTopic(&detail, q)
}

func (a *app) printTopics(list *topicrank.List, q topicrank.Query) error {
	tables := loadtable.TopicTables{W: a.stdout, Wide: a.wide, Limit: q.Limit}
	return cmp.Or(a.print(list, func() { tables.List(list) }), exitIf(len(list.Missing) > 0, exitError))
}

func (a *app) printTopic(detail *topicrank.Detail, q topicrank.Query) error {
	tables := loadtable.TopicTables{W: a.stdout, Wide: a.wide, Limit: q.Limit}
	return cmp.Or(a.print(detail, func() { tables.Detail(detail) }), exitIf(len(detail.Missing) > 0, exitError))
}
