package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
)

func newManager(a *app) *cobra.Command {
	return newGroup("manager", "Show, check or switch the load manager of the cluster's brokers",
		newManagerShow(a), newManagerCheck(a), newManagerSwitch(a))
}

func newManagerShow(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Show which load manager each broker runs",
		Long: `Compares each broker's configured load manager with the one it runs, as identified by its load report.
Warns if they differ, if brokers differ from each other, or if a dynamic value overrides broker.conf.`,
		Args: cobra.NoArgs,
		RunE: a.connected(func(ctx context.Context, s *session, _ []string) error {
			c, err := inspect.Managers(ctx, s.Cluster)
			if err != nil {
				return err
			}
			doc := managerDocument{Cluster: c.Name, Leader: c.Leader, Runs: c.Kinds(), Brokers: c.Brokers,
				Findings: migrate.Show(c)}
			if class, ok := c.Dynamic[migrate.Key]; ok {
				doc.Dynamic = &class
			}
			managers := opstext.Managers
			if a.wide {
				managers = opstext.AllManagers
			}
			return a.print(doc, func() {
				managers(a.stdout, c)
				opstext.Findings(a.stdout, doc.Findings)
			})
		}),
	}
	outputFlag(cmd)
	return cmd
}

// managerDocument is what show prints as JSON.
type managerDocument struct {
	Cluster  string            `json:"cluster"`
	Leader   string            `json:"leader,omitempty"`
	Runs     []migrate.Kind    `json:"runs"`
	Dynamic  *string           `json:"dynamic"` // loadManagerClassName in the metadata store, null = none
	Brokers  []migrate.Broker  `json:"brokers"`
	Findings []migrate.Finding `json:"findings,omitempty"`
}

func newManagerCheck(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check NAME",
		Short: "Check whether switching the load manager is safe (read-only)",
		Long: `NAME is simple, modular, extensible or a class name. Checks the running load managers, versions, dynamic
configuration and strategies, and explains anything that prevents the switch.

Exit code: 0 if the switch is safe or not needed; 2 if it would be refused; 1 on error.`,
		Args: oneName,
		RunE: a.connected(func(ctx context.Context, s *session, args []string) error {
			c, err := inspect.ManagersAndBallast(ctx, s.Cluster)
			if err != nil {
				return err
			}
			check := migrate.CheckSwitch(c, args[0])
			return cmp.Or(a.print(check, func() { opstext.SwitchCheck(a.stdout, check) }), exitIf(check.Refused, exitPlanned))
		}),
	}
	outputFlag(cmd)
	return cmd
}

func oneName(_ *cobra.Command, args []string) error {
	const what = "one load manager, simple, modular, extensible or a class name"
	if len(args) != 1 {
		return fmt.Errorf("%d names given: it must be %s", len(args), what)
	}
	return notBlank("NAME", args[0], what)
}
