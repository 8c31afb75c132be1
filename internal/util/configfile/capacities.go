package configfile

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/util/textfile"
)

// Capacities reads ballastCapacityOverridesFile: a JSON or YAML mapping of broker id, or "*", to limits in the units of
// load.Capacity. An empty path means no overrides.
func Capacities(path string) (map[string]load.Capacity, error) {
	if path == "" {
		return nil, nil
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("ballastCapacityOverridesFile: %w", err)
	}
	out, err := parseCapacities(path, text)
	if err != nil {
		return nil, fmt.Errorf(`ballastCapacityOverridesFile %s: %w; `+
			`it must be like {"host:8080": {"bandwidthIn": 1000000}}`,
			path, err)
	}
	return out, nil
}

var brokerID = regexp.MustCompile(`^(\*|[\w.:%\[\]-]+:\d+)$`)

func parseCapacities(path, text string) (map[string]load.Capacity, error) {
	decode := fromJSON
	if ext := strings.ToLower(filepath.Ext(path)); ext == ".yaml" || ext == ".yml" {
		decode = fromYAML
	}
	brokers, err := decode(text)
	if err != nil {
		return nil, err
	}
	out := map[string]load.Capacity{}
	for _, id := range slices.Sorted(maps.Keys(brokers)) {
		if !brokerID.MatchString(id) {
			return nil, fmt.Errorf(`%q is not a broker id (host:port) or "*"`, id)
		}
		if out[id], err = capacity(brokers[id]); err != nil {
			return nil, fmt.Errorf("%s: %w", id, err)
		}
	}
	return out, nil
}

func capacity(n yaml.Node) (c load.Capacity, err error) {
	limits, err := mapping(n)
	if err != nil {
		return c, err
	}
	fields := map[string]*float64{"cpu": &c.CPU, "memory": &c.Memory, "directmemory": &c.DirectMemory,
		"bandwidthin": &c.BandwidthIn, "bandwidthout": &c.BandwidthOut}
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		field, value := fields[strings.ToLower(name)], resolve(limits[name])
		x, err := strconv.ParseFloat(value.Value, 64)
		switch {
		case field == nil:
			return c, fmt.Errorf("unknown field %q: use cpu, memory, directMemory, bandwidthIn or bandwidthOut", name)
		case *field != 0:
			return c, errors.New(name + " occurs twice")
		case isNull(value):
		case err != nil || !(x >= 0) || math.IsInf(x, 0):
			return c, fmt.Errorf("%s is %q: expected a non-negative number without a unit "+
				"(cpu in percent of one core, memory in MiB, bandwidth in kbit/s)", name, value.Value)
		default:
			*field = x
		}
	}
	return c, nil
}
