package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/ops/rollout"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

func printRollout(w io.Writer, p *rollout.Plan, command string) {
	current := units.Count(p.Current, "broker") + " " + runs(p.Current) + " the latest revision"
	switch {
	case p.Done():
		fmt.Fprintf(w, "Nothing to do: %s. Pass --all to restart anyway.\n"+
			"Changed settings create a revision only with broker.restartPodsOnConfigMapChange=true in Pulsar's chart.\n",
			current)
		return
	case len(p.Brokers) == 0:
		fmt.Fprint(w, "No registered broker needs a restart, but the rollout is not finished.\n\n")
	default:
		printRestarts(w, p, command)
	}
	if p.There < p.Want {
		terminal.Line(w, "Blocked", fmt.Sprintf("%d brokers are registered, %d are expected (--brokers)", p.There, p.Want))
	}
	for _, why := range p.Unavailable {
		terminal.Line(w, "Blocked", why)
	}
	if len(p.Unfinished) > 0 {
		terminal.Line(w, "Undrain", someOf(p.Unfinished, 3)+", left drained by an earlier rollout")
	}
	if p.Current > 0 {
		terminal.Line(w, "Current", current)
	}
	if p.Restarter == nil {
		fmt.Fprintf(w, "\nDry run. --execute would fail because %v.\n", rollout.ErrNoRestarter)
		return
	}
	fmt.Fprintln(w, "\nDry run: nothing was changed. Add --execute to proceed.")
}

func printRestarts(w io.Writer, p *rollout.Plan, command string) {
	fmt.Fprintf(w, "%s would be restarted, one at a time.\n\n", units.Count(len(p.Brokers), "broker"))
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "\tBROKER\tBUNDLES TO MOVE\t")
	for i, b := range p.Brokers {
		note := ""
		if b.Leads {
			note = "Pulsar's leader goes last"
		}
		fmt.Fprintf(t, "%d\t%s\t%d\t%s\n", i+1, b.ID, b.Bundles, note)
	}
	t.Flush()
	fmt.Fprintln(w)
	how := "restart"
	if command != "" {
		how = "run " + command
	} else if p.Restarter != nil {
		how = "evict the pod"
	}
	terminal.Line(w, "Steps",
		fmt.Sprintf("wait for all %d brokers; drain; %s; wait until it serves; undrain", p.Want, how))
}

// resumeAdvice returns commands that can be pasted into a shell after a rollout has stopped.
func resumeAdvice(s *rollout.Stopped, flags, global *pflag.FlagSet) string {
	var all, connection, out strings.Builder
	flags.Visit(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			text := " --" + f.Name + flagArgument(f, value)
			all.WriteString(text)
			if global.Lookup(f.Name) != nil {
				connection.WriteString(text)
			}
		}
	})
	for _, id := range s.Drained {
		fmt.Fprintf(&out, "\n%s is still drained. To undo that: ballast undrain %s%s", id, rollout.Quote(id), &connection)
	}
	if len(s.Left) > 0 {
		out.WriteString("\nTo resume: ballast rollout restart")
		for _, id := range s.Left {
			out.WriteString(" " + rollout.Quote(id))
		}
		out.WriteString(all.String())
	}
	return out.String()
}

// flagArgument is what follows a flag's name on a command line. A shell variable stands in for a secret.
func flagArgument(f *pflag.Flag, value string) string {
	if f.Value.Type() == "bool" {
		return strings.TrimSuffix("="+value, "=true")
	}
	prefix, variable, key := " ", f.Name, ""
	for _, k := range flagKeys {
		if k.flag == f.Name {
			key = k.key
		}
	}
	if f.Name == "set" {
		key, value, _ = strings.Cut(value, "=")
		key = strings.TrimSpace(key)
		prefix, variable = " "+rollout.Quote(key)+"=", key
	}
	switch setting, known := settings.Lookup(key); {
	case key != "" && (!known || setting.Secret || strings.HasPrefix(value, "data:")):
		return prefix + `"$` + strings.ToUpper(strings.ReplaceAll(variable, "-", "_")) + `"`
	case (key != "" || f.Name == "kube-api") && strings.Contains(value, "://"):
		value = webclient.Plain(value)
	}
	return prefix + rollout.Quote(value)
}
