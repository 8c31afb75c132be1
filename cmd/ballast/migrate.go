package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

func newMigrate(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Plan a migration to the Extensible load manager",
		Args:  commandsOnly,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newMigratePlan(a))
	return cmd
}

func newMigratePlan(a *app) *cobra.Command {
	var output, to string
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
			return checkOutput(output)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := a.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer s.Close()
			facts, err := inspect.Migration(cmd.Context(), s.Cluster)
			if err != nil {
				return err
			}
			m := migrate.PlanMigration(facts)
			if output != "table" {
				if err := a.encode(output, m); err != nil {
					return err
				}
			} else {
				printManagers(a.stdout, &facts.Cluster)
				printMigration(a.stdout, m, a.wide)
			}
			if !m.Ready {
				return exitCode(exitPlanned)
			}
			return nil
		},
	}
	outputFlag(cmd.Flags(), &output)
	cmd.Flags().StringVar(&to, "to", "extensible", "target load manager")
	return cmd
}

func printMigration(w io.Writer, m migrate.Migration, all bool) {
	switch {
	case m.Done && !m.Ready:
		fmt.Fprintln(w, "\nThe cluster runs the Extensible load manager, but needs cleanup.")
	case m.Done:
		fmt.Fprintln(w, "\nThe cluster runs the Extensible load manager: nothing is left to do.")
	case m.Ready:
		fmt.Fprintln(w, "\nThe cluster is ready to migrate to the Extensible load manager.")
	default:
		fmt.Fprintln(w, "\nThe cluster is not ready to migrate: some prerequisites are not met.")
	}
	printFindings(w, m.Findings)
	for i := 0; i < len(m.Steps); i++ {
		step := m.Steps[i]
		fmt.Fprintf(w, "\n%d. %s\n", i+1, step.Title)
		for _, do := range step.Do {
			fmt.Fprintf(w, "     %s\n", strings.ReplaceAll(do, "\n", " "))
		}
		for _, watch := range step.Watch {
			fmt.Fprintf(w, "   watch: %s\n", watch)
		}
		if step.Stop != "" {
			fmt.Fprintf(w, "   stop:  %s\n", step.Stop)
		}
		var alike []string
		for !all && i+1 < len(m.Steps) && sameRestart(step, m.Steps[i+1]) {
			i++
			alike = append(alike, strings.TrimPrefix(m.Steps[i].Title, restartTitle))
		}
		if len(alike) > 0 {
			slices.SortFunc(alike, terminal.Natural)
			fmt.Fprintf(w, "\n   Repeat, one broker at a time, for %s\n", someOf(alike, 6))
		}
	}
}

const restartTitle = "Restart "

// sameRestart says whether two steps restart a broker each, in the same way.
func sameRestart(a, b migrate.MigrationStep) bool {
	of := func(s migrate.MigrationStep) string {
		text := strings.Join(slices.Concat(s.Do, s.Watch, []string{s.Stop}), "\n")
		return strings.ReplaceAll(text, strings.TrimPrefix(s.Title, restartTitle), "BROKER")
	}
	return strings.HasPrefix(a.Title, restartTitle) && strings.HasPrefix(b.Title, restartTitle) && of(a) == of(b)
}
