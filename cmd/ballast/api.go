package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/apiclient"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// apiFlags are the commands that a running Ballast's API can serve, each with the flags that it honors. Any other flag
// is refused, so that a new one is never silently ignored.
var apiFlags = map[string]string{
	"status":       "output",
	"brokers":      "output",
	"bundles":      "output broker namespace sort limit all",
	"topics":       "output broker bundle namespace search sort limit all",
	"plan":         "output details",
	"log":          "output bundle broker cycle kind since last follow details",
	"explain":      "output since all",
	"restart-gate": "output wait brokers",
	"pause":        "reason for",
	"resume":       "reason forget-limit",
	"approve":      "reason",
	"discard":      "reason",
	"undrain":      "reason",
	"drain":        "reason execute output accept allow-topic-loss detach follow",
	"move":         "reason execute output accept allow-topic-loss to",
	"unload":       "reason execute output accept allow-topic-loss",
	"split":        "reason execute output accept allow-topic-loss",
}

// remote is the running Ballast that serves a command instead of Pulsar.
type remote struct {
	*apiclient.Client
	logger *slog.Logger
	raw    io.Writer // stdout, for text that the server has laid out
}

// needsPulsar is the error of something that the API cannot serve.
func needsPulsar(what string) error {
	return fmt.Errorf("the API at ballastApiUrl cannot serve %s; that needs Pulsar's address (-s) and credentials", what)
}

// usesAPI reports whether the layers name a Ballast instead of a Pulsar cluster. If they name both, only a flag
// decides: any other order could send a command to a cluster that its user did not mean.
func (a *app) usesAPI(layers []settings.Layer) (bool, error) {
	api, apiFlag, pulsar, pulsarFlag := false, false, a.context != "", a.context != ""
	for _, l := range layers {
		isFlag := l.Origin == settings.OriginFlag
		if len(connect.Addresses(l)) > 0 {
			pulsar, pulsarFlag = true, pulsarFlag || isFlag
		}
		if slices.ContainsFunc(l.Entries, func(e settings.Entry) bool { return e.Key == "ballastApiUrl" && e.Text != "" }) {
			api, apiFlag = true, apiFlag || isFlag
		}
	}
	if api && pulsar && apiFlag == pulsarFlag {
		return false, errors.New("both ballastApiUrl and a Pulsar cluster are named: remove one, " +
			"or choose with either --api-url or -s")
	}
	return api && (!pulsar || apiFlag), nil
}

// chooseAPI sets a.api if the API is to serve a command. The others are refused when they connect.
func (a *app) chooseAPI(cmd *cobra.Command) error {
	a.running = cmd.CommandPath()
	honored, served := apiFlags[strings.TrimPrefix(a.running, "ballast ")]
	if !served {
		return nil
	}
	layers, err := a.ownLayers()
	if err != nil {
		return nil // the command reports it if it needs settings
	}
	if uses, err := a.usesAPI(layers); !uses {
		return err
	}
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && f.Name != "timeout" && !slices.Contains(strings.Fields(honored), f.Name) {
			err = needsPulsar(a.running + " --" + f.Name)
		}
	})
	if err != nil {
		return err
	}
	given, err := connect.Resolve("", layers...)
	if err != nil {
		return err
	}
	client, err := apiclient.New(given.Ballast)
	if err != nil {
		return err
	}
	if a.apiTransport != nil {
		client.HTTP.Transport = a.apiTransport
	}
	a.api = &remote{Client: client, logger: a.logger(given.Ballast), raw: cmd.OutOrStdout()}
	return nil
}

// now returns the instance's status. It warns if that is old, because the API answers from its last observation.
func (r *remote) now(ctx context.Context) (now status.Now, err error) {
	if err := r.Get(ctx, &now, "now"); err != nil {
		return now, err
	}
	observed := max(now.At, now.Observed)
	age := time.Duration(now.Sent-observed) * time.Millisecond
	if observed > 0 && age > time.Minute+2*time.Duration(now.Interval)*time.Millisecond {
		r.logger.Warn("this answer is outdated: Ballast last observed the cluster " + units.Duration(age) + " ago")
	}
	return now, nil
}

// brokersByAPI lists the brokers, and shortens their names in the output.
func (a *app) brokersByAPI(ctx context.Context) (d brokersDocument, ids []string, err error) {
	err = a.api.Get(ctx, &d, "brokers")
	for _, b := range d.Brokers {
		ids = append(ids, b.ID)
	}
	if a.paper != nil && err == nil {
		a.paper.Brokers(ids)
	}
	return d, ids, err
}

// idsByAPI returns the brokers' IDs, or none if they cannot be read: a command then reports its own failure.
func (a *app) idsByAPI(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	_, ids, _ := a.brokersByAPI(ctx)
	return ids
}
