package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/configfile"
	"github.com/ballast-lb/ballast/topics"
)

// configVariable names the configuration file in the environment.
const configVariable = "BALLAST_CONFIG"

// app is what the commands share: where to write, and the settings as flags, environment and file give them.
type app struct {
	environ        []string
	stdout, stderr io.Writer
	configFile     string
	installed      string           // settings file of last resort; "" = none
	set            []string         // --set key=value
	named          []settings.Entry // settings that a command's own flags stand for
	brief          bool             // the command ends by itself: it has warnings and no log
	looks          bool             // the command only looks: what it does on the way is not worth a line
	flags          *pflag.FlagSet
	stage          *demo           // nil = the cluster is a real one
	paper          *terminal.Paper // stdout of a command that prints for people
	output         string          // table, json or yaml
	wide           bool            // all columns, whole names
	whole          bool            // names are not cut
	warned         bool            // see warnUnbalanced
	context        string          // --context
	recording      recordOptions
	patience       time.Duration     // see connect.Options.Patience
	instance       string            // tells apart instances that share a process; "" = the name of the process
	running        string            // the command, as "ballast plan"
	width          int               // of the paper
	file           *settings.Layer   // the settings file, once read: it can be a pipe
	api            *remote           // nil = commands ask Pulsar
	apiTransport   http.RoundTripper // nil = over the network
	// embedded reaches a simulated cluster; nil = over the network
	embedded func(address string) (http.RoundTripper, topics.Log)
}

// flagKeys are the flags that stand for one setting, named as in pulsarctl where it has them.
var flagKeys = []struct{ flag, short, key, usage string }{
	{"admin-service-url", "s", "webServiceUrl", "admin API URL of the cluster"},
	{"service-url", "", "serviceUrl", "binary protocol URL of the cluster"},
	{"listener-name", "", "listenerName", "advertised listener of the brokers to use"},
	{"auth-plugin", "", "authPlugin", "authentication plugin"},
	{"auth-params", "", "authParams", "parameters of the authentication plugin"},
	{"token", "", "token", "token to authenticate with; visible in the process list, prefer --token-file"},
	{"token-file", "", "tokenFile", "file that contains the token"},
	{"tls-trust-cert-path", "", "tlsTrustCertsFilePath", "file with the trusted CA certificates"},
	{"tls-cert-file", "", "tlsCertFile", "client certificate"},
	{"tls-key-file", "", "tlsKeyFile", "private key of the client certificate"},
	{"tls-allow-insecure", "", "tlsAllowInsecureConnection", "accept any certificate"},
	{"tls-enable-hostname-verification", "", "tlsEnableHostnameVerification", "no effect: host names are always verified"},
	{"issuer-endpoint", "", "issuerEndpoint", "OAuth 2.0: issuer"},
	{"client-id", "", "clientId", "OAuth 2.0: client id"},
	{"audience", "", "audience", "OAuth 2.0: audience"},
	{"scope", "", "scope", "OAuth 2.0: scope"},
	{"key-file", "", "keyFile", "OAuth 2.0: file with the client's key"},
	{"api-url", "", "ballastApiUrl", "dashboard URL of a running Ballast, to use its API instead of Pulsar"},
	{"api-token-file", "", "ballastApiTokenFile", "file with a dashboard token for --api-url (or $BALLAST_API_TOKEN)"},
	{"log-level", "", "ballastLogLevel", "minimum log level"},
}

// newGroup makes a command that only has subcommands.
func newGroup(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: commandsOnly,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(commands...)
	return cmd
}

func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "ballast",
		Short: "Balance the brokers of an Apache Pulsar cluster and explain every move",
		Long: `Ballast balances the brokers of an Apache Pulsar cluster and explains every move.

Start with "ballast demo", which needs no Pulsar, or "ballast status -s http://BROKER:8080". Commands that move
bundles do a dry run unless you pass --execute. "ballast run --mode govern" balances continuously.`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Version:       buildVersion(),
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			execute := cmd.Flags().Lookup("execute")
			a.brief = cmd.Name() != "run"
			if cmd.Name() == "run" {
				a.installed = "" // its mode would turn a dry run into a second balancing instance
			}
			a.looks = cmd.Name() != "run" && cmd.Name() != "release" && (execute == nil || !execute.Changed)
			if err := cmp.Or(noNegatives(cmd.Flags()), a.present(cmd), a.chooseAPI(cmd)); err != nil {
				return err
			}
			if a.api != nil {
				a.warnUnbalanced(cmd.Context(), a.api.unbalanced)
			}
			return a.wholeNames(cmd, args)
		},
		Args: commandsOnly,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	f := root.PersistentFlags()
	f.VarP((*oneFile)(&a.configFile), "config", "c",
		"settings file: .conf, .properties, .yaml, .yml or .json ($"+configVariable+")")
	f.StringVar(&a.context, "context", "", "pulsarctl context (default: the current one, unless an address is given)")
	f.StringArrayVar(&a.set, "set", nil, "override a setting with key=value (repeatable)")
	for _, k := range flagKeys {
		setting, _ := settings.Lookup(k.key)
		if setting.Type == settings.TypeBoolean {
			f.BoolP(k.flag, k.short, false, k.usage)
			continue
		}
		f.StringP(k.flag, k.short, "", k.usage)
	}
	a.flags = f
	if a.stdout != nil {
		root.SetOut(a.stdout) // the script for completion goes where the output went when it was made
	}
	addCommands(root, a)
	addAPIChanges(root, a)
	addTimeouts(root)
	addHelp(root)
	acceptDays(root)
	a.complete(root)
	return root
}

// addCommands adds the commands by what they are for, in the order of the help.
func addCommands(root *cobra.Command, a *app) {
	for _, g := range []struct {
		title    string
		commands []*cobra.Command
	}{
		{"Get started:", []*cobra.Command{newStatus(a), newDemo(a), newDoctor(a), newPlan(a), newRun(a)}},
		{"Inspect the cluster and past decisions:", []*cobra.Command{newBrokers(a), newBundles(a), newTopics(a),
			newWhatif(a), newRestartGate(a), newLog(a), newExplain(a), newRecord(a), newReplay(a)}},
		{"Change the cluster (dry run without --execute):", []*cobra.Command{newDrain(a), newRollout(a), newMove(a),
			newUnload(a), newSplit(a)}},
		{"Control balancing (takes effect at once):", []*cobra.Command{newPause(a), newResume(a), newUndrain(a),
			newApprove(a), newDiscard(a), newRelease(a)}},
		{moreCommands, []*cobra.Command{newConfig(a), newOptions(a), newExpectBrokers(a), newMonitor(a), newReport(a),
			newTail(a), newWatchdog(a), newPlace(a), newMigrate(a), newManager(a), newLoad(a), newScoreboard(a),
			newConformance(a), newVersion(a)}},
	} {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, c := range g.commands {
			c.GroupID = g.title
		}
		root.AddCommand(g.commands...)
	}
	root.SetHelpCommandGroupID(moreCommands)
	root.SetCompletionCommandGroupID(moreCommands)
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
}

// layers are the settings that this program was given, without the cluster's.
func (a *app) layers() ([]settings.Layer, error) {
	layers, err := a.ownLayers()
	if err != nil {
		return nil, err
	}
	if layers, err = a.withContext(layers); err != nil {
		return nil, err
	}
	return a.withInstalled(layers)
}

// ownLayers are those of the environment, the settings file and the flags.
func (a *app) ownLayers() ([]settings.Layer, error) {
	layers, err := settings.Environment(a.environ, configVariable)
	if err != nil {
		return nil, err
	}
	if path := a.configPath(); path != "" && a.file == nil {
		layer, err := configfile.File(path)
		if err != nil {
			return nil, err
		}
		a.file = &layer
	}
	if a.file != nil {
		layers = append(layers, *a.file)
	}
	flags, err := a.flagLayer()
	return append(layers, flags), err
}

// oneFile is a flag that refuses a second file, which would silently replace the first.
type oneFile string

func (f *oneFile) String() string { return string(*f) }
func (f *oneFile) Type() string   { return "string" }

func (f *oneFile) Set(path string) error {
	if *f != "" && string(*f) != path {
		return fmt.Errorf("only one file is read, and it is %q already; merge the files or use --set", *f)
	}
	*f = oneFile(path)
	return nil
}

func (a *app) configPath() string {
	if a.configFile != "" {
		return a.configFile
	}
	return a.variable(configVariable)
}

// variable is a variable of the environment.
func (a *app) variable(name string) string {
	for _, e := range a.environ {
		if v, ok := strings.CutPrefix(e, name+"="); ok {
			return v
		}
	}
	return ""
}

// setKey is the part of a malformed --set that is safe to print: the rest may be a secret.
var setKey = regexp.MustCompile(`^\w*`)

func (a *app) flagLayer() (settings.Layer, error) {
	layer := settings.Layer{Origin: settings.OriginFlag}
	for _, k := range flagKeys {
		if flag := a.flags.Lookup(k.flag); flag.Changed {
			layer.Entries = append(layer.Entries, settings.Entry{Key: k.key, Text: flag.Value.String(), Where: "--" + k.flag})
		}
	}
	for _, s := range a.set {
		key, text, ok := strings.Cut(s, "=")
		if !ok {
			return layer, fmt.Errorf("--set %q: it must be key=value", setKey.FindString(s))
		}
		layer.Entries = append(layer.Entries, settings.Entry{Key: strings.TrimSpace(key), Text: text, Where: "--set"})
	}
	layer.Entries = append(layer.Entries, a.named...)
	return layer, nil
}

// logger writes to stderr as the settings say.
func (a *app) logger(b *settings.Ballast) *slog.Logger {
	level := slog.LevelInfo
	_ = level.UnmarshalText([]byte(b.BallastLogLevel)) // checked when it was set
	if a.looks && level == slog.LevelInfo && !a.flags.Lookup("log-level").Changed {
		level = slog.LevelWarn
	}
	o := &slog.HandlerOptions{Level: level}
	if b.BallastLogFormat == "json" {
		return slog.New(slog.NewJSONHandler(a.stderr, o))
	}
	if a.brief && !a.flags.Lookup("log-level").Changed {
		return slog.New(terminal.NewLog(a.stderr, level))
	}
	return slog.New(slog.NewTextHandler(a.stderr, o))
}

// noNegatives refuses negative numbers and durations: no flag takes them.
func noNegatives(flags *pflag.FlagSet) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		if slices.Contains([]string{"int", "int64", "duration"}, f.Value.Type()) && strings.HasPrefix(f.Value.String(), "-") {
			err = errors.Join(err, fmt.Errorf("--%s is %s: it must not be negative", f.Name, f.Value))
		}
	})
	return err
}
