package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

// outputs is the value of --output. The form wide is a table with all columns and whole names.
type outputs struct {
	forms  []string
	chosen string
}

// outputFlag adds --output with some forms, of which the first is the default, or else with all of them.
func outputFlag(cmd *cobra.Command, forms ...string) {
	if forms == nil {
		forms = []string{"table", "wide", "json", "yaml"}
	}
	last := len(forms) - 1
	cmd.Flags().VarP(&outputs{forms, forms[0]}, "output", "o", strings.Join(forms[:last], ", ")+" or "+forms[last])
}

// String implements pflag.Value.
func (o *outputs) String() string { return o.chosen }

// Set implements pflag.Value.
func (o *outputs) Set(text string) error {
	o.chosen = text
	return nil
}

// Type implements pflag.Value.
func (o *outputs) Type() string { return "string" }

// encodeContactError gives a script that has asked for JSON or YAML a document about a failed connection.
func (a *app) encodeContactError(cmd *cobra.Command, err error) {
	if failed, ok := errors.AsType[*webclient.ContactError](err); ok && cmd.Flags().Changed("output") {
		_ = a.print(map[string]string{"error": withoutUser(err), "setting": failed.Setting, "advice": failed.Advice},
			func() {}) // the error is on stderr too
	}
}

// sayers are commands without --output that answer in sentences.
const sayers = "undrain pause resume approve discard release expect-brokers"

// present checks --output, and makes tables and sentences fit for people: short names, folded lines. JSON, YAML and
// wide tables stay as they are.
func (a *app) present(cmd *cobra.Command) error {
	people := slices.Contains(strings.Fields(sayers), cmd.Name())
	a.output, a.whole = "table", cmd.Name() == "config" // addresses are settings there
	if f := cmd.Flags().Lookup("output"); f != nil {
		if o, ok := f.Value.(*outputs); ok {
			if !slices.Contains(o.forms, o.chosen) {
				return fmt.Errorf("--output is %q: it must be %s", o.chosen, f.Usage)
			}
			a.output, a.wide, people = strings.Replace(o.chosen, "wide", "table", 1), o.chosen == "wide", o.chosen == "table"
		}
	}
	if people {
		a.width = a.columns()
		a.paper = terminal.NewPaper(a.stdout, a.width, a.colour())
		a.stdout = a.paper
	}
	return nil
}

// print writes a document as JSON or YAML, or has table write it for people.
func (a *app) print(document any, table func()) error {
	if a.output != "table" {
		return a.encode(document)
	}
	table()
	return nil
}

// columns is how long lines may be: $COLUMNS, or a fitting width on a terminal; 0 = any, in a pipe.
func (a *app) columns() int {
	if n, err := strconv.Atoi(a.variable("COLUMNS")); err == nil && n >= 40 {
		return n
	}
	if isTerminal(a.stdout) {
		return terminal.Width
	}
	return 0
}

// colour says whether the output is a terminal that wants colour (https://no-color.org).
func (a *app) colour() bool {
	return isTerminal(a.stdout) && a.variable("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// called tells the paper which brokers there are.
func (a *app) called(ctx context.Context, c *admin.Client) {
	if a.paper == nil || a.whole {
		return
	}
	if ids, err := c.BrokerIDs(ctx); err == nil { // else names stay long
		a.paper.Brokers(ids)
	}
}
