package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

// usage is what stands below a command's sentences. Flags that all commands have stand in "ballast options" alone.
const usage = `Usage:
  {{if .HasAvailableSubCommands}}{{.CommandPath}} COMMAND{{else}}{{.UseLine}}{{end}}{{if .HasExample}}

Examples:
{{.Example}}{{end}}{{if .HasAvailableSubCommands}}{{$all := .Commands}}{{range $g := .Groups}}

{{$g.Title}}{{groupHelp $all $g.ID}}{{end}}{{if not .Groups}}

Commands:{{range $all}}{{if .IsAvailableCommand}}
  {{rpad .Name .NamePadding}} {{.Short}}{{end}}{{end}}{{end}}{{end}}{{with flagHelp .}}

Flags:
{{.}}{{end}}

Global flags (address, authentication, settings): ballast options
`

// moreCommands is the group of rarely used commands, which the help lists by name only.
const moreCommands = "More commands (see ballast COMMAND --help):"

// groupHelp lists the commands of one group.
func groupHelp(all []*cobra.Command, group string) string {
	var lines, names []string
	for _, c := range all {
		if c.GroupID == group && c.IsAvailableCommand() {
			lines = append(lines, fmt.Sprintf("%-*s %s", c.NamePadding(), c.Name(), c.Short))
			names = append(names, c.Name())
		}
	}
	if group == moreCommands {
		lines = nil
		for row := range slices.Chunk(names, 8) {
			lines = append(lines, strings.Join(row, "  "))
		}
	}
	return "\n  " + strings.Join(lines, "\n  ")
}

// newOptions shows the flags that every command has.
func newOptions(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "options",
		Short: "Show the global flags: address, authentication and settings",
		Long: `Every command accepts these flags. Each sets a broker.conf key or a Ballast setting. Later sources override
earlier ones: defaults, the cluster's runtime configuration, the current pulsarctl context, the settings file
(--config), the environment (BALLAST_...), flags. "ballast config" shows each setting and its source.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.SetOut(a.stdout)
	cmd.SetHelpTemplate("{{fold .Long}}\n\n{{flagUsages .Root.PersistentFlags}}")
	return cmd
}

// Cobra has one table of these for the whole process, without a lock: newRoot is called beside itself, and must not
// write into it.
func init() {
	cobra.AddTemplateFunc("flagHelp", func(c *cobra.Command) string {
		if !c.HasParent() {
			return ""
		}
		return strings.TrimRight(flagUsages(c.LocalNonPersistentFlags()), "\n")
	})
	cobra.AddTemplateFunc("flagUsages", flagUsages)
	cobra.AddTemplateFunc("groupHelp", groupHelp)
	cobra.AddTemplateFunc("fold", terminal.Fold)
}

// flagUsages lists flags with their descriptions, and a boolean one by its name alone.
func flagUsages(flags *pflag.FlagSet) string {
	const optional = "[=true|false]"
	return strings.ReplaceAll(flags.FlagUsagesWrapped(100), optional, strings.Repeat(" ", len(optional)))
}

// addHelp gives every command its examples, and the help its form.
func addHelp(root *cobra.Command) {
	root.SetHelpTemplate("{{fold (or .Long .Short)}}\n\n{{.UsageString}}")
	root.SetUsageTemplate(usage)
	root.SetFlagErrorFunc(wrongFlag)
	for _, c := range root.Commands() {
		c.SuggestFor = meant[c.Name()]
	}
	for path, lines := range examples {
		c, _, err := root.Find(strings.Fields(path))
		if err != nil {
			panic(err) // a test finds every command of the table
		}
		c.Example = "  " + strings.Join(strings.Split(strings.TrimSpace(lines), "\n"), "\n  ")
	}
}

// commandsOnly are the arguments of a command that has only further commands.
func commandsOnly(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return unknownCommand(cmd, args[0])
	}
	return nil
}

// unknownCommand names what was typed, and what may have been meant.
func unknownCommand(cmd *cobra.Command, typed string) error {
	for cmd.SuggestionsMinimumDistance = 1; cmd.SuggestionsMinimumDistance < 3; cmd.SuggestionsMinimumDistance++ {
		if near := cmd.SuggestionsFor(typed); len(near) > 0 {
			return fmt.Errorf("unknown command %q: did you mean %s %s?", typed, cmd.CommandPath(), strings.Join(near, " or "))
		}
	}
	return fmt.Errorf("unknown command %q: %s --help lists the commands", typed, cmd.CommandPath())
}

// meant are words that people try, by the command that does it.
var meant = map[string][]string{"status": {"state"}, "monitor": {"top"}, "pause": {"stop", "halt"},
	"brokers": {"get", "list"}, "whatif": {"simulate"}, "run": {"start"}}

// wanted is what a flag of a type must be.
var wanted = map[string]string{
	"int": "a whole number", "int64": "a whole number", "uint64": "a whole number, 0 or more",
	"duration": "a duration with a unit, such as 30s or 5m", "bool": "true or false",
}

// wrongFlag says what a flag must be, or which flags there are instead of one that there is not.
func wrongFlag(cmd *cobra.Command, err error) error {
	if wrong := (*pflag.InvalidValueError)(nil); errors.As(err, &wrong) {
		if must := wanted[wrong.GetFlag().Value.Type()]; must != "" {
			return fmt.Errorf("--%s is %q: it must be %s", wrong.GetFlag().Name, wrong.GetValue(), must)
		}
	}
	switch text := err.Error(); {
	case strings.HasSuffix(text, "--dry-run") && cmd.Flags().Lookup("execute") != nil:
		return fmt.Errorf("%w: a dry run is the default; nothing is changed without --execute", err)
	case strings.HasSuffix(text, "--remove") && cmd.Flags().Lookup("lose") != nil:
		return fmt.Errorf("%w: use --lose BROKER to remove a broker", err)
	}
	return fmt.Errorf("%w: %s --help lists the flags", err, cmd.CommandPath())
}

// examples are what people type, by command.
var examples = map[string]string{
	"": `
ballast demo                                   # balance a simulated cluster
ballast plan -s http://pulsar-broker:8080      # dry run: show what would move
ballast explain pulsar-broker-0                # why bundles moved to or from a broker`,
	"approve": `ballast approve 17-3 --reason "checked with the team"`,
	"brokers": "ballast brokers\nballast brokers -o wide",
	"bundles": "ballast bundles --limit 10\nballast bundles --broker pulsar-broker-2 --sort topics\nballast " +
		"bundles --namespace shop/orders",
	"topics": `
ballast topics --broker pulsar-broker-2 --sort growth
ballast topics --sort entries           # find producers that do not batch
ballast topics shop/orders/created      # show a topic's producers and subscriptions`,
	"completion": "source <(ballast completion bash)",
	"config":     "ballast config --changed\nballast config --offline -o yaml\nballast config --offline --strict",
	"conformance": `
ballast conformance decisions.jsonl.gz`,
	"demo":    "ballast demo\nballast demo --stay=false     # exit once balanced",
	"discard": `ballast discard 17-3 --reason "change freeze"`,
	"doctor":  "ballast doctor\nballast doctor --watch 1m",
	"drain": "ballast drain pulsar-broker-2                                    # dry run\nballast drain " +
		"pulsar-broker-2 --execute --reason \"new disk\"",
	"explain": `
ballast explain shop/orders/0x00000000_0x06666666
ballast explain shop/orders/new
ballast explain pulsar-broker-2 --since 2h
ballast explain 117
ballast explain BROKER_DELAYED`,
	"log": "ballast log --last 20\nballast log -f --kind plan,outcome\nballast log " +
		"--broker pulsar-broker-2 --since 2h",
	"manager show": "ballast manager show",
	"manager check": `
ballast manager check extensible`,
	"manager switch": "ballast manager switch modular                # dry run\nballast manager switch modular " +
		"--execute",
	"migrate plan": "ballast migrate plan",
	"monitor":      "ballast monitor\nballast monitor --count 1",
	"move": `
ballast move shop/orders/0x00000000_0x06666666 --to pulsar-broker-1
ballast move shop/orders/0x00000000_0x06666666 --to pulsar-broker-1 --execute`,
	"options":      "ballast options",
	"pause":        `ballast pause --reason "application release" --for 2h`,
	"plan":         "ballast plan\nballast plan --details\nballast plan -o json",
	"release":      "ballast release",
	"status":       "ballast status\nballast status -o json",
	"watchdog":     "ballast watchdog\nballast watchdog --after 10m",
	"report":       "ballast report pulsar-broker-2",
	"restart-gate": "ballast restart-gate --brokers 6 --wait 10m && kubectl delete pod pulsar-broker-2",
	"resume":       `ballast resume --reason "the release is over"`,
	"rollout restart": `
ballast rollout restart                                             # dry run
ballast rollout restart --execute                                   # on Kubernetes
ballast rollout restart --execute --restart-with "ssh {host} systemctl restart pulsar"`,
	"run": "ballast run                                 # dry run: plan and explain\nballast " +
		"run --mode govern --take-over       # actively balance",
	"scoreboard":     "ballast scoreboard --seeds 1 --scenario zipf",
	"split":          "ballast split HOT\nballast split shop/orders/0x00000000_0x06666666 --execute",
	"tail":           "ballast tail load\nballast tail decisions --from earliest",
	"expect-brokers": "ballast expect-brokers 5",
	"undrain":        "ballast undrain pulsar-broker-2",
	"place": `
ballast place shop/orders              # dry run
ballast place shop/orders --execute`,
	"unload": `
ballast unload shop/orders/0x00000000_0x06666666 --execute
ballast unload shop/orders/new --execute            # the bundle of a topic
ballast unload shop/orders                          # all bundles of a namespace`,
	"version": "ballast version",
	"whatif":  "ballast whatif --lose pulsar-broker-2\nballast whatif --add 2 --traffic x1.5",
}
