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
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/util/textfile"
)

// Overrides are the entries of ballastCapacityOverridesFile.
type Overrides struct {
	// Capacities are by broker id or "*". A broker whose entry has only a zone is not among them, so "*" applies to it.
	Capacities map[string]load.Capacity
	Zones      map[string]string // by broker id
	// Warnings name what is valid but hardly meant, such as a limit in another unit.
	Warnings []string
}

// Capacities returns the capacities of ReadOverrides.
func Capacities(path string) (map[string]load.Capacity, error) {
	o, err := ReadOverrides(path)
	return o.Capacities, err
}

// ReadOverrides reads ballastCapacityOverridesFile: a JSON or YAML mapping of broker id, or "*", to a zone and to
// limits in the units of load.Capacity. An empty path means no overrides.
func ReadOverrides(path string) (Overrides, error) {
	if path == "" {
		return Overrides{}, nil
	}
	text, err := textfile.Read(path)
	if err != nil {
		return Overrides{}, fmt.Errorf("ballastCapacityOverridesFile: %w", err)
	}
	out, err := parseOverrides(path, text)
	if err != nil {
		return Overrides{}, fmt.Errorf(`ballastCapacityOverridesFile %s: %w; `+
			`it must be like {"host:8080": {"bandwidthIn": 1000000, "zone": "a"}}`,
			path, err)
	}
	for i, warning := range out.Warnings {
		out.Warnings[i] = "ballastCapacityOverridesFile " + path + ": " + warning
	}
	return out, nil
}

var brokerID = regexp.MustCompile(`^(\*|[\w.:%\[\]-]+:\d+)$`)

func parseOverrides(path, text string) (Overrides, error) {
	decode := fromJSON
	if ext := strings.ToLower(filepath.Ext(path)); ext == ".yaml" || ext == ".yml" {
		decode = fromYAML
	}
	if strings.TrimSpace(text) == "" { // as after a failed copy
		return Overrides{}, errors.New("the file is empty: write {} if there are no overrides")
	}
	brokers, err := decode(text)
	if err != nil {
		return Overrides{}, err
	}
	out := Overrides{Capacities: map[string]load.Capacity{}, Zones: map[string]string{}}
	for _, id := range slices.Sorted(maps.Keys(brokers)) {
		if !brokerID.MatchString(id) {
			return Overrides{}, fmt.Errorf(`%q is not a broker id (host:port) or "*"`, id)
		}
		if err := out.add(id, brokers[id]); err != nil {
			return Overrides{}, fmt.Errorf("%s: %w", id, err)
		}
	}
	out.Warnings = append(out.Warnings, unitWarnings(out.Capacities)...)
	if brokers == nil {
		out.Warnings = []string{"the file has no entries, so no broker has an override or a zone from it"}
	}
	return out, nil
}

// add takes in the entry of one broker.
func (o *Overrides) add(id string, n yaml.Node) error {
	fields, err := mapping(n)
	if err != nil {
		return err
	}
	named := false
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !strings.EqualFold(name, "zone") {
			if isNull(resolve(fields[name])) {
				o.Warnings = append(o.Warnings, fmt.Sprintf("%s: %s has no value, so the reported limit applies", id, name))
			}
			continue
		}
		zone, err := zoneName(resolve(fields[name]))
		switch {
		case err != nil:
			return err
		case named:
			return errors.New(name + " occurs twice")
		case zone != "" && id == "*":
			return errors.New("a zone cannot be a default: give each broker its own")
		case zone != "":
			o.Zones[id] = zone
		}
		named = true
		delete(fields, name)
	}
	if !named || len(fields) > 0 {
		o.Capacities[id], err = capacity(fields)
	}
	return err
}

// maxZoneName is the length of a zone name in bytes, at most.
const maxZoneName = 253

// zoneName returns a name as it was written, so that 01 stays 01. It is empty for null.
func zoneName(n yaml.Node) (string, error) {
	name := strings.TrimSpace(n.Value)
	switch {
	case n.Kind != yaml.ScalarNode:
		return "", errors.New("zone is a list or a mapping: expected one name, such as eu-west-1a")
	case isNull(n):
		return "", nil
	case len(name) > maxZoneName:
		return "", fmt.Errorf("zone has %d bytes: the limit is %d", len(name), maxZoneName)
	case strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "", fmt.Errorf("zone is %+q: remove the invisible character", name)
	}
	return name, nil
}

func capacity(limits document) (c load.Capacity, err error) {
	fields := map[string]*float64{"cpu": &c.CPU, "memory": &c.Memory, "directmemory": &c.DirectMemory,
		"bandwidthin": &c.BandwidthIn, "bandwidthout": &c.BandwidthOut}
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		field, value := fields[strings.ToLower(name)], resolve(limits[name])
		x, err := strconv.ParseFloat(value.Value, 64)
		switch {
		case field == nil:
			return c, fmt.Errorf("unknown field %q: use cpu, memory, directMemory, bandwidthIn, bandwidthOut or zone", name)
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
