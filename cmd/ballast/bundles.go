package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/ui/loadtable"
	"github.com/ballast-lb/ballast/topics/event"
)

// bundleFilter says which bundles are shown.
type bundleFilter struct {
	broker, namespace, sort string
	limit                   int
	all                     bool
	wait                    time.Duration
}

func newBundles(a *app) *cobra.Command {
	var f bundleFilter
	cmd := &cobra.Command{
		Use:   "bundles",
		Short: "List bundles with their owner and traffic",
		Long: `Lists every owned bundle and its traffic. With -o wide it adds the short- and long-term averages that a
running Ballast stores. Unknown values are blank. Heartbeat and SLA bundles are hidden unless you pass --all.`,
		Args: cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			return cmp.Or(f.check(), flagGiven(cmd, "broker", aBroker),
				flagGiven(cmd, "namespace", aNamespace))
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.output == "table" && !a.wide && !cmd.Flags().Changed("limit") {
				f.limit = shownBundles
			}
			read := a.readBundles
			if a.api != nil {
				read = a.apiBundles
			}
			d, err := read(cmd.Context(), f)
			if err != nil {
				return err
			}
			return a.printBundles(d, f)
		},
	}
	cmd.Flags().StringVar(&f.broker, "broker", "", "only bundles that this broker owns, host:port")
	cmd.Flags().StringVar(&f.namespace, "namespace", "", "only bundles of this namespace, tenant/namespace")
	cmd.Flags().StringVar(&f.sort, "sort", "throughput", strings.Join(loadreport.SortKeys, ", "))
	cmd.Flags().IntVar(&f.limit, "limit", 0, "maximum number of bundles; 0 = all (tables default to 20)")
	cmd.Flags().BoolVar(&f.all, "all", false, "include heartbeat and SLA bundles")
	outputFlag(cmd)
	waitFlag(cmd, &f.wait)
	return cmd
}

// readBundles lists the bundles of one observation.
func (a *app) readBundles(ctx context.Context, f bundleFilter) (d bundlesDocument, err error) {
	a.impatient(f.wait)
	s, err := a.connect(ctx)
	if err != nil {
		return d, err
	}
	defer s.Close()
	var averages inspect.Averages
	if a.output != "table" || a.wide || f.sort == "short" || f.sort == "long" {
		averages = inspect.ReadAverages(ctx, s.Cluster)
	}
	o := inspect.PlanOptions{Estimate: true, Wait: f.wait, TrafficOnly: true}
	o.Orders, _ = s.Ordered(ctx) // it fails only with ctx, as the observation then does
	cy, err := inspect.Present(ctx, s.Cluster, o)
	if cy.Snapshot == nil {
		return d, err
	}
	for i := range cy.Snapshot.Bundles {
		row := status.BundleRow(cy.Snapshot, i)
		if b, stored := averages.Bundles[row.Name]; stored {
			row.Short, row.Long = loadreport.AverageOf(&b.ShortTermData), loadreport.AverageOf(&b.LongTermData)
		}
		d.Bundles = append(d.Bundles, row)
	}
	unread := len(d.Bundles) == 0 // the ownership channel's owner may hang
	for _, b := range cy.Snapshot.Brokers {
		if !s.Extensible() || !f.all && !unread || b.Stale.Code == cluster.StaleNoAnswer.ID {
			continue
		}
		names, _ := inspect.Served(ctx, s.Cluster, b.ID) // the notes name a broker that does not answer
		for _, name := range names {
			if cy.Snapshot.BundleIndex(name) < 0 { // as heartbeat bundles, which the channel never has
				d.Bundles = append(d.Bundles, loadreport.Bundle{Name: name, Namespace: event.NamespaceOf(name), Owner: b.ID})
			}
		}
	}
	d.Notes = append(status.LoadOf(cy).Notes(), averages.Notes...)
	return d, cmp.Or(ctx.Err(), inspect.Registered("--broker", f.broker, cy.Snapshot.BrokerIDs()))
}

func (a *app) printBundles(d bundlesDocument, f bundleFilter) (err error) {
	d.Bundles = slices.DeleteFunc(d.Bundles, func(b loadreport.Bundle) bool {
		unowned := b.Owner == "" && !slices.Contains([]string{"Assigning", "Releasing", "Splitting"}, b.State)
		return unowned || f.broker != "" && b.Owner != f.broker || f.namespace != "" && b.Namespace != f.namespace ||
			!f.all && f.namespace == "" && event.IsBrokerBound(b.Name)
	})
	_ = loadreport.SortBundles(d.Bundles, f.sort) // check has tried the key
	all := len(d.Bundles)
	if all == 0 && f.namespace != "" { // an empty table could be a misspelled name
		fmt.Fprintf(a.stderr, "no bundle of namespace %s is known to be owned by %s\n", f.namespace,
			cmp.Or(f.broker, "any broker"))
	}
	d.Bundles = d.Bundles[:min(all, cmp.Or(f.limit, all))]
	switch {
	case a.output != "table":
		return a.encode(d)
	case a.wide:
		err = loadtable.WriteBundles(a.stdout, d.Bundles)
	default:
		err = loadtable.ShortBundles(a.stdout, d.Bundles, all)
	}
	a.printNotes(d.Notes)
	return err
}

type bundlesDocument struct {
	Bundles []loadreport.Bundle `json:"bundles"`
	Notes   []string            `json:"notes,omitempty"` // what is estimated or missing
}

func (f *bundleFilter) check() error {
	if err := loadreport.SortBundles(nil, f.sort); err != nil {
		return fmt.Errorf("--sort: %w", err)
	}
	if tenant, name, ok := strings.Cut(f.namespace, "/"); f.namespace != "" && (!ok || tenant == "" || name == "") {
		return fmt.Errorf("--namespace is %q: it must be tenant/namespace", f.namespace)
	}
	return nil
}

// shownBundles is how many bundles a table has if nobody says how many.
const shownBundles = 20
