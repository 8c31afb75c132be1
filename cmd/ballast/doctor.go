package main

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
	"github.com/ballast-lb/ballast/internal/util/expiry"
)

func newDoctor(a *app) *cobra.Command {
	var o inspect.DoctorOptions
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose the cluster, its load data and Ballast's permissions (read-only)",
		Long: `Checks brokers, versions, overload, load data, configuration, permissions, replication and retention of the
system topics, settings that Ballast has not restored, schemas and clocks. On Extensible clusters it also watches the
service unit state channel for stuck bundles, missing owners and foreign records.
See docs/reference/doctor.md.

Exit code: 0 if there is no problem; 2 on warnings; 1 on errors, or if a check could not run.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := a.doctor(cmd.Context(), o)
			if failed, ok := errors.AsType[*webclient.ContactError](err); ok && a.output != "table" {
				d, err = noContact(failed), nil
			}
			if err != nil {
				return err
			}
			return cmp.Or(a.print(d, func() { opstext.Diagnosis(a.stdout, d.Cluster, d.Version, d.Findings) }),
				exitIf(d.Severity == doctor.Error, exitError), exitIf(d.Severity == doctor.Warning, exitPlanned))
		},
	}
	outputFlag(cmd)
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
	a.impatient(0)
	s, err := a.reach(ctx)
	if expired, ok := errors.AsType[*expiry.Error](err); ok {
		finding := doctor.Expiry(expired.Credential, time.Now())
		return &diagnosis{Severity: doctor.Error, Findings: []doctor.Finding{finding}}, nil
	}
	if inspect.Denied(err) {
		return &diagnosis{Severity: doctor.Error, Findings: inspect.DeniedAtConnect(err)}, nil
	}
	if err != nil {
		return nil, err
	}
	defer s.Close()
	facts, err := inspect.Doctor(ctx, s.Cluster, o)
	if timedOut(ctx) && facts.Cluster != "" {
		facts.Unchecked = append(facts.Unchecked, doctor.Unchecked{Area: doctor.Brokers, About: "--timeout",
			Error: errTimeout.Error() + ", so the remaining checks were cut short"})
	} else if err := cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	d := &diagnosis{Cluster: facts.Cluster, Version: s.Version, Findings: doctor.Check(facts)}
	d.Severity = doctor.Worst(d.Findings)
	return d, nil
}

// noContact is the diagnosis for a script if the first request fails.
func noContact(failed *webclient.ContactError) *diagnosis {
	why := doctor.NoContact.Because(plan.S("problem", failed.Problem), plan.S("error", withoutUser(failed.Err)))
	return &diagnosis{Severity: doctor.Error, Findings: []doctor.Finding{{Area: doctor.Brokers, Severity: doctor.Error,
		About: failed.Setting, Why: why, Advice: failed.Advice}}}
}
