package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

func newDoctor(a *app) *cobra.Command {
	var output string
	var o inspect.DoctorOptions
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose the cluster, its load data and Ballast's permissions (read-only)",
		Long: `Checks brokers, versions, load data, configuration, permissions, replication and retention of the system
topics, settings that Ballast has not restored, schemas and clocks. On Extensible clusters it also watches the service
unit state channel for stuck bundles, missing owners and foreign records. See docs/reference/doctor.md.

Exit code: 0 if there is no problem; 2 on warnings; 1 on errors, or if a check could not run.`,
		Args:    cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error { return checkOutput(output) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := a.doctor(cmd.Context(), o)
			if err != nil {
				return a.standalone(err, output)
			}
			if output == "table" {
				printDiagnosis(a.stdout, d)
			} else if err := a.encode(output, d); err != nil {
				return err
			}
			switch d.Severity {
			case doctor.Error:
				return exitCode(exitError)
			case doctor.Warning:
				return exitCode(exitPlanned)
			}
			return nil
		},
	}
	outputFlag(cmd.Flags(), &output)
	cmd.Flags().DurationVar(&o.Watch, "watch", 10*time.Second, "how long to watch the service unit state channel")
	cmd.Flags().DurationVar(&o.Stuck, "stuck-after", 0,
		"time in flight after which a bundle counts as stuck; 0 = the brokers' limit "+
			"(loadBalancerInFlightServiceUnitStateWaitingTimeInMillis)")
	return cmd
}

// diagnosis is what doctor prints.
type diagnosis struct {
	Cluster  string           `json:"cluster"`
	Version  string           `json:"version"`
	Severity doctor.Severity  `json:"severity"`
	Findings []doctor.Finding `json:"findings"`
}

func (a *app) doctor(ctx context.Context, o inspect.DoctorOptions) (*diagnosis, error) {
	s, err := a.reach(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	facts, err := inspect.Doctor(ctx, s.Cluster, o)
	if err != nil {
		return nil, err
	}
	d := &diagnosis{Cluster: facts.Cluster, Version: s.Version, Findings: doctor.Check(facts)}
	d.Severity = doctor.Worst(d.Findings)
	return d, ctx.Err()
}

// printDiagnosis prints the findings for people: what is wrong first.
func printDiagnosis(w io.Writer, d *diagnosis) {
	wrong := map[doctor.Severity]int{}
	for _, f := range d.Findings {
		wrong[f.Severity]++
	}
	answer := "Nothing is wrong"
	if n, m := wrong[doctor.Error], wrong[doctor.Warning]; n+m > 0 {
		answer = units.Count(n, "error") + ", " + units.Count(m, "warning")
	}
	fmt.Fprintf(w, "%s: cluster %s, Pulsar %s.\n\n", answer, d.Cluster, d.Version)
	list := slices.Clone(d.Findings)
	slices.SortStableFunc(list, func(a, b doctor.Finding) int {
		return cmp.Compare(urgency(a.Severity), urgency(b.Severity))
	})
	t := terminal.NewTable(w)
	for _, f := range list {
		why := f.Why.Readable()
		if f.Severity != doctor.OK {
			why = strings.TrimSpace(strings.Join([]string{f.Why.Code, f.About}, " ")) + ": " + why
		}
		fmt.Fprintf(t, "%s\t%s\t%s\n", f.Severity, f.Area, why)
		if f.Advice != "" {
			fmt.Fprintf(t, "\t\t-> %s\n", f.Advice)
		}
		if f.Anomaly == nil {
			continue
		}
		for _, r := range f.Anomaly.Evidence {
			ignored := ""
			if r.Ignored {
				ignored = ", ignored"
			}
			fmt.Fprintf(t, "\t\t%s %s v%d %s -> %s by %s (%s%s)\n", stamp(time.UnixMilli(r.At)), r.State, r.Version,
				dash(r.Source), dash(r.Destination), dash(r.Producer), r.Rule, ignored)
		}
	}
	t.Flush()
}

func urgency(s doctor.Severity) int {
	return slices.Index([]doctor.Severity{doctor.Error, doctor.Warning, doctor.Info, doctor.OK}, s)
}

func dash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}
