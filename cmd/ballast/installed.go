package main

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/util/configfile"
)

// installedConfig is the settings file of the systemd service.
const installedConfig = "/etc/ballast/ballast.conf"

// withInstalled adds the service's settings file, if it exists and nothing else names a file or a cluster. Its
// credentials therefore never go to another address.
func (a *app) withInstalled(layers []settings.Layer) ([]settings.Layer, error) {
	if a.installed == "" || a.configPath() != "" ||
		slices.ContainsFunc(layers, func(l settings.Layer) bool { return len(connect.Addresses(l)) > 0 }) {
		return layers, nil
	}
	layer, err := configfile.File(a.installed)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return layers, nil
	case errors.Is(err, fs.ErrPermission):
		fmt.Fprintf(a.stderr, "warning: no permission to read %s; using the default address\n", a.installed)
		return layers, nil
	case err != nil:
		return nil, err
	}
	return append(layers, layer), nil
}
