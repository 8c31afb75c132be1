package main

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	library "github.com/ballast-lb/ballast"
)

// version replaces the repository's version if the linker sets it, as for make RELEASE=v1.2.3.
var version = ""

func newVersion(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintf(a.stdout, "ballast %s %s %s/%s%s\n", releaseVersion(), runtime.Version(), runtime.GOOS,
				runtime.GOARCH, commitNote())
			return err
		},
	}
}

func releaseVersion() string { return cmp.Or(version, library.Version()) }

// buildVersion tells builds of one release apart.
func buildVersion() string { return releaseVersion() + commitNote() }

// commitNote is " (COMMIT)" for a build from a Git checkout, else "".
func commitNote() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" && len(s.Value) >= 12 {
				return " (" + s.Value[:12] + ")"
			}
		}
	}
	return ""
}
