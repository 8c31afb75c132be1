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

func newMigrate(a *app) *cobra.Command {
	return newGroup("migrate", "Plan a migration to the Extensible load manager",
		newMigratePlan(a))
}

func newMigratePlan(a *app) *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Check the prerequisites and print the migration steps (read-only)",
		Long: `Checks broker versions, static and dynamic configuration, the pulsar/system namespace and its replication,
the load manager's topics, and bundle counts. Prints what to fix first, then the steps of a rolling restart, with
what to monitor and when to abort.

Exit code: 0 if the cluster is ready or already migrated; 2 if a prerequisite is not met; 1 on error.`,
		Args: cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error {
			if kind, ok := migrate.Parse(to); !ok || kind != migrate.Extensible {
				return fmt.Errorf(
					"--to is %q: it must be extensible; use ballast manager switch to change between simple and modular", to)
			}
			return nil
		},
		RunE: a.connected(func(ctx context.Context, s *session, _ []string) error {
			facts, err := inspect.Migration(ctx, s.Cluster)
			if err != nil {
				return err
			}
			m := migrate.PlanMigration(facts)
			err = a.print(m, func() {
				opstext.Managers(a.stdout, &facts.Cluster)
				opstext.Migration(a.stdout, m, a.wide)
			})
			return cmp.Or(err, exitIf(!m.Ready, exitPlanned))
		}),
	}
	outputFlag(cmd)
	cmd.Flags().StringVar(&to, "to", "extensible", "target load manager")
	return cmd
}
