package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

// contexts is the configuration file of pulsarctl: clusters, and how to authenticate at each.
type contexts struct {
	Auth     map[string]map[string]string `yaml:"auth-info"`
	Contexts map[string]struct {
		URL string `yaml:"admin-service-url"`
	} `yaml:"contexts"`
	Current string `yaml:"current-context"`
}

// contextKeys are the settings that the fields of pulsarctl's authentication stand for.
var contextKeys = map[string]string{
	"token": "token", "tokenFile": "tokenFile", "client-certificate": "tlsCertFile", "client-key": "tlsKeyFile",
	"tls_trust_certs_file_path": "tlsTrustCertsFilePath", "tls_allow_insecure_connection": "tlsAllowInsecureConnection",
	"issuer_endpoint": "issuerEndpoint", "client_id": "clientId", "audience": "audience", "scope": "scope",
	"key_file": "keyFile",
}

// withContext adds what a context of pulsarctl says: that of --context, or the current one where no address is given.
// Credentials never go to another address than their own.
func (a *app) withContext(layers []settings.Layer) ([]settings.Layer, error) {
	keys := slices.Concat(slices.Collect(maps.Values(contextKeys)), connect.Located, []string{"authPlugin", "authParams"})
	addressed := false
	for i, l := range layers {
		given := connect.Addresses(l)
		switch {
		case len(given) == 0:
		case a.context == "":
			addressed = true
		case l.Origin == settings.OriginFlag:
			e := given[slices.Sorted(maps.Keys(given))[0]]
			return nil, fmt.Errorf("--context is %q, and %s is %q: name the cluster once", a.context, e.Where, e.Text)
		default:
			layers[i] = connect.Without(l, keys...) // it is about another cluster
		}
	}
	if addressed {
		return layers, nil
	}
	layer, err := a.contextLayer()
	if err != nil || len(layer.Entries) == 0 {
		return layers, err
	}
	return append([]settings.Layer{layer}, layers...), nil
}

func (a *app) contextLayer() (layer settings.Layer, err error) {
	layer.Origin = settings.OriginFile
	paths := filepath.SplitList(a.variable("PULSARCONFIG"))
	if home := a.variable("HOME"); len(paths) == 0 && home != "" {
		paths = []string{filepath.Join(home, ".config", "pulsar", "config")}
	}
	var names []string
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return layer, fmt.Errorf("pulsarctl's contexts: %w", err)
		}
		var file contexts
		if err := yaml.Unmarshal(text, &file); err != nil {
			return layer, fmt.Errorf("pulsarctl's contexts in %s: %w", path, err)
		}
		name := cmp.Or(a.context, file.Current)
		names = slices.AppendSeq(names, maps.Keys(file.Contexts))
		found, ok := file.Contexts[name]
		if !ok {
			continue
		}
		add := func(key, text string) {
			if text != "" && text != "false" {
				layer.Entries = append(layer.Entries, settings.Entry{Key: key, Text: text, Where: path + ", context " + name})
			}
		}
		add("webServiceUrl", found.URL)
		for _, field := range slices.Sorted(maps.Keys(contextKeys)) {
			add(contextKeys[field], file.Auth[name][field])
		}
		return layer, nil
	}
	if a.context != "" {
		slices.Sort(names)
		return layer, fmt.Errorf("--context is %q: pulsarctl's configuration has %s", a.context,
			cmp.Or(strings.Join(names, ", "), "no context"))
	}
	return layer, nil
}
