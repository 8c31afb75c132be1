package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/ui/backend"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/configfile"
)

func newConfig(a *app) *cobra.Command {
	var all, changed, offline, strict bool
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show every setting, its value and where it comes from",
		Long: `Shows every setting with its value and origin (default, cluster, file, environment or flag), then any
warnings. The cluster's runtime configuration is read unless --offline. Secrets are never shown.

Exit code: 1 if the settings cannot be read, otherwise 0. With --strict, also 1 if an error is listed, such as a
broken ballastCapacityOverridesFile.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := a.layered(cmd.Context(), offline)
			if err != nil {
				return err
			}
			values := l.Values()
			if !all || changed {
				values = given(values, l.Version)
			}
			problems := append(l.Check(), overridesProblems(l.Ballast.BallastCapacityOverridesFile)...)
			for _, failed := range backend.Check(l.Ballast) {
				problems = append(problems, settings.Problem{Severity: settings.Error, Code: "HTTP_ACCESS", Text: failed.Error()})
			}
			broken := slices.ContainsFunc(problems, func(p settings.Problem) bool { return p.Severity == settings.Error })
			return cmp.Or(a.print(configDocument(values, problems), func() { a.configTable(values, problems) }),
				exitIf(strict && broken, exitError))
		},
	}
	outputFlag(cmd)
	cmd.Flags().BoolVar(&all, "all", true, "include settings that have their default value")
	cmd.Flags().BoolVar(&changed, "changed", false, "show only what differs from the defaults")
	cmd.Flags().BoolVar(&offline, "offline", false, "do not connect to the cluster")
	cmd.Flags().BoolVar(&strict, "strict", false, "exit with 1 if an error is listed, for deployment checks")
	return cmd
}

// overridesProblems checks ballastCapacityOverridesFile.
func overridesProblems(path string) (problems []settings.Problem) {
	add := func(severity settings.Severity, text string) {
		problems = append(problems, settings.Problem{Severity: severity, Code: "CAPACITY_OVERRIDES",
			Keys: []string{"ballastCapacityOverridesFile"}, Text: text})
	}
	overrides, err := configfile.ReadOverrides(path)
	if err != nil {
		add(settings.Error, err.Error())
	}
	for _, warning := range overrides.Warnings {
		add(settings.Warning, warning)
	}
	return problems
}

// layered is the settings, with the cluster's runtime configuration unless offline.
func (a *app) layered(ctx context.Context, offline bool) (*settings.Layered, error) {
	if offline {
		layers, err := a.layers()
		if err != nil {
			return nil, err
		}
		return connect.Resolve("", layers...)
	}
	s, err := a.reach(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w (config --offline shows the settings without the cluster)", err)
	}
	defer s.Close()
	return s.Settings, nil
}

// given leaves out what has the default of the cluster's version.
func given(values []settings.Value, version string) []settings.Value {
	var out []settings.Value
	for _, v := range values {
		usual := v.Key.Default
		if advise.Defaults5.In(version) {
			usual = v.Key.Default5
		}
		if v.Origin != settings.OriginDefault && (v.Origin != settings.OriginCluster || v.Text != usual) {
			out = append(out, v)
		}
	}
	return out
}

type configValue struct {
	Key    string          `json:"key"`
	Value  string          `json:"value"`
	Unit   string          `json:"unit,omitempty"`
	Origin settings.Origin `json:"origin"`
	Where  string          `json:"where,omitempty"`
}

type configOutput struct {
	Settings []configValue      `json:"settings"`
	Problems []settings.Problem `json:"problems,omitempty"`
}

func configDocument(values []settings.Value, problems []settings.Problem) configOutput {
	out := configOutput{Problems: problems}
	for _, v := range values {
		out.Settings = append(out.Settings, configValue{Key: v.Key.Name, Value: v.Text, Unit: v.Key.Unit, Origin: v.Origin,
			Where: v.Where})
	}
	return out
}

func (a *app) configTable(values []settings.Value, problems []settings.Problem) {
	w := terminal.NewTable(a.stdout)
	if len(values) > 0 {
		fmt.Fprintln(w, "KEY\tFROM\tVALUE")
	} else {
		fmt.Fprintln(a.stdout, "Every setting has its default.")
	}
	for _, v := range values {
		from := string(v.Origin)
		if a.wide && v.Where != "" {
			from = v.Where
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", v.Key.Name, from, strings.TrimSpace(v.Text+" "+v.Key.Unit))
	}
	w.Flush()
	for _, p := range problems {
		fmt.Fprintln(a.stdout, p)
	}
}
