package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/internal/util/units"
)

// What arguments must be, as errors say it.
const (
	aBroker    = "a broker, by its short name or host:webPort"
	aBundle    = "a bundle, tenant/namespace/0x........_0x........"
	aNamespace = "a namespace, tenant/namespace"
	aPlan      = "the ID of a plan that is awaiting approval"
)

// one takes one argument that is not blank: an empty shell variable must not stand for anything.
func one(name, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		use := cmd.Parent().CommandPath() + " " + cmd.Use
		switch {
		case len(args) == 0:
			return fmt.Errorf("missing argument: name %s (usage: %s)", what, use)
		case len(args) > 1:
			return fmt.Errorf("%s given, expected one: name %s (usage: %s)", units.Count(len(args), "argument"), what, use)
		}
		return notBlank(name, args[0], what)
	}
}

func notBlank(name, value, what string) error {
	if strings.TrimSpace(value) == "" {
		return fmt.Errorf("%s is %q: it must be %s", name, value, what)
	}
	return nil
}

// flagGiven refuses a flag that was given without a value: it would count as not given at all.
func flagGiven(cmd *cobra.Command, name, what string) error {
	f := cmd.Flags().Lookup(name)
	if !f.Changed {
		return nil
	}
	values := []string{f.Value.String()}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		values = list.GetSlice()
	}
	if len(values) == 0 {
		values = []string{""}
	}
	for _, v := range values {
		if err := notBlank("--"+name, v, what); err != nil {
			return err
		}
	}
	return nil
}

// atLeastASecond refuses a shorter duration for a flag.
func atLeastASecond(flag string, d time.Duration) error {
	if d < time.Second {
		return fmt.Errorf("--%s is %v: it must be 1s or more", flag, d)
	}
	return nil
}
