package main

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/configfile"
)

var (
	// authMethods are the settings that each select a way to authenticate.
	authMethods = []string{"token", "tokenFile", "authPlugin", "issuerEndpoint"}
	authKeys    = slices.Concat(authMethods, []string{"authParams", "keyFile", "clientId", "audience", "scope"})
	// connectionKeys are the settings that belong to one cluster.
	connectionKeys = slices.Concat(connect.Located, authKeys,
		[]string{"tlsCertFile", "tlsKeyFile", "tlsTrustCertsFilePath", "tlsAllowInsecureConnection"})
)

// withContext adds the cluster of --context or, if no address is given, the one that pulsarctl would use.
// Credentials are never sent to an address other than their own.
func (a *app) withContext(layers []settings.Layer) ([]settings.Layer, error) {
	addressed := false
	for i, l := range layers {
		given := connect.Addresses(l)
		switch {
		case len(given) == 0:
		case a.context == "":
			addressed = true
		case l.Origin == settings.OriginFlag:
			e := given[slices.Sorted(maps.Keys(given))[0]]
			return nil, fmt.Errorf("--context is %q, and %s is %q: name the cluster once", a.context, e.Where,
				webclient.Plain(e.Text))
		default:
			layers[i] = connect.Without(l, connectionKeys...) // it describes another cluster
		}
	}
	if addressed {
		return layers, nil
	}
	layer, err := a.pulsarctlLayer()
	if err != nil {
		return nil, err
	}
	for _, l := range layers {
		for _, e := range l.Entries {
			if e.Text != "" && slices.Contains(authMethods, e.Key) && !slices.ContainsFunc(layer.Entries,
				func(own settings.Entry) bool { return own.Key == e.Key }) {
				layer = connect.Without(layer, authKeys...) // another method was chosen explicitly
			}
		}
	}
	return append([]settings.Layer{layer}, layers...), nil
}

// pulsarctlLayer follows pulsarctl's order: --context, PULSAR_CLIENT_CONF, PULSAR_CLIENT_FROM_ENV, the current context.
func (a *app) pulsarctlLayer() (layer settings.Layer, err error) {
	switch file := a.variable("PULSAR_CLIENT_CONF"); {
	case a.context != "":
	case file != "":
		if layer, err = configfile.File(file); err != nil {
			err = fmt.Errorf("PULSAR_CLIENT_CONF: %w", err)
		}
		return layer, err
	case a.variable("PULSAR_CLIENT_FROM_ENV") == "true":
		layer.Origin = settings.OriginFile // ranks like a context, below Ballast's own file
		for _, key := range []string{"webServiceUrl", "brokerServiceUrl", "authPlugin", "authParams",
			"tlsTrustCertsFilePath", "tlsAllowInsecureConnection"} {
			if text := a.variable(key); text != "" {
				layer.Entries = append(layer.Entries, settings.Entry{Key: key, Text: text, Where: "$" + key})
			}
		}
		return layer, nil
	}
	paths := filepath.SplitList(a.variable("PULSARCONFIG"))
	if home := a.variable("HOME"); len(paths) == 0 && home != "" {
		paths = []string{filepath.Join(home, ".config", "pulsar", "config")}
	}
	return configfile.Context(paths, a.context)
}
