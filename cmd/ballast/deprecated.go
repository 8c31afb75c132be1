package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// deprecation is the flag annotation that says what applies instead. pflag's own deprecation notice goes to cobra's
// output, where it would corrupt -o json.
const deprecation = "deprecation"

// addDeprecatedFlags keeps the command lines of earlier releases working.
func addDeprecatedFlags(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		old := pflag.NewFlagSet("", pflag.ContinueOnError)
		switch cmd.Name() {
		case "run":
			old.String("via", "", "bundles are always moved through the admin API")
		case "demo":
			old.Int("cycles", 0, "the demo runs in real time")
			old.Duration("pause", 0, "the demo runs in real time")
		case "move", "unload", "split", "drain":
			old.Bool("beside-leader", false, "the leader executes manual operations")
		}
		old.VisitAll(func(f *pflag.Flag) {
			f.Hidden, f.Annotations = true, map[string][]string{deprecation: {f.Usage}}
		})
		cmd.Flags().AddFlagSet(old)
	}
}

func (a *app) warnAboutFlags(cmd *cobra.Command) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		for _, instead := range f.Annotations[deprecation] {
			fmt.Fprintf(a.stderr, "warning: --%s is deprecated and has no effect: %s\n", f.Name, instead)
		}
	})
}
