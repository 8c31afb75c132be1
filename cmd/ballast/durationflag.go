package main

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/internal/util/units"
)

// acceptDays lets every duration flag of a command and its subcommands take days.
func acceptDays(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if f.Value.Type() == "duration" {
			f.Value = withDays{f.Value}
			if f.DefValue == "0s" {
				f.DefValue = "0" // the help hides this zero for every type
			}
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, sub := range cmd.Commands() {
		acceptDays(sub)
	}
}

type withDays struct{ pflag.Value }

func (v withDays) Set(text string) error {
	d, err := units.ParseDuration(text)
	if err != nil {
		return err
	}
	return v.Value.Set(d.String())
}
