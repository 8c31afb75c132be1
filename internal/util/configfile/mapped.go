package configfile

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/ballast-lb/ballast/balance/settings"
)

// mapped reads YAML or JSON: a flat mapping, a broker's Helm values or ConfigMap, or pulsarctl's contexts.
func mapped(path, text string, decode func(string) (document, error)) (layer settings.Layer, err error) {
	d, err := decode(text)
	if _, ok := d["contexts"]; ok && err == nil {
		if err = noSettingsBeside(d, "contexts"); err == nil {
			return currentContext(path, d)
		}
	}
	if err == nil {
		d, err = pulsarValues(d)
	}
	scope := settings.ScopeAll
	for _, section := range []string{"broker", "configData", "data"} {
		if n, ok := d[section]; ok && err == nil {
			if err = noSettingsBeside(d, section); err == nil {
				d, err = mapping(n)
			}
			if _, ok := d["configData"]; section == "broker" && !ok && err == nil {
				err = errors.New("the Helm values have no broker.configData")
			}
			scope = settings.ScopeBroker
		}
	}
	if err != nil {
		return layer, fmt.Errorf("read configuration file %s: %w", path, err)
	}
	_, ofBroker := d["clusterName"]
	var entries []settings.Entry
	for _, key := range slices.Sorted(maps.Keys(d)) {
		n := resolve(d[key])
		if isNull(n) && (ofBroker || scope == settings.ScopeBroker) {
			continue
		}
		k, known := settings.Lookup(strings.TrimPrefix(key, "PULSAR_PREFIX_"))
		if !known && n.Kind == yaml.MappingNode && scope == settings.ScopeAll {
			return layer, fmt.Errorf("%s: %s: %w; Helm values need a broker.configData, "+
				"at the top or under the name of Pulsar's chart", path, key, errValue)
		}
		value, err := textOf(n, k.Type)
		if err != nil {
			return layer, fmt.Errorf("%s: %s: %w", path, key, err)
		}
		entries = append(entries, settings.Entry{Key: key, Text: value, Where: path})
	}
	return newLayer(scope, entries)
}

// pulsarValues returns the values of Pulsar's chart if the document is of a chart that embeds it, under any name.
// Otherwise it returns the document.
func pulsarValues(d document) (document, error) {
	if hasBrokerConfig(d) {
		return d, nil
	}
	var found string
	values := d
	for _, key := range slices.Sorted(maps.Keys(d)) {
		chart, err := mapping(d[key])
		if err != nil || !hasBrokerConfig(chart) {
			continue
		}
		if found != "" {
			return nil, fmt.Errorf("both %s and %s have a broker.configData: keep the values of one cluster", found, key)
		}
		found, values = key, chart
	}
	if found == "" {
		return d, nil
	}
	return values, noSettingsBeside(d, found)
}

func hasBrokerConfig(values document) bool {
	n, ok := values["broker"]
	if !ok {
		return false
	}
	broker, _ := mapping(n) // anything else has no configData
	_, ok = broker["configData"]
	return ok
}

// noSettingsBeside rejects settings that would be lost because only a section of the document is read.
func noSettingsBeside(d document, section string) error {
	for _, key := range slices.Sorted(maps.Keys(d)) {
		if _, known := settings.Lookup(key); known || strings.HasPrefix(key, "ballast") {
			return fmt.Errorf("%s is outside %s, the only section that is read: check its indentation", key, section)
		}
	}
	return nil
}

var errValue = errors.New("it must be a string, a number, true, false, or a list of these")

// textOf converts a value to the text that a setting of the given type parses.
func textOf(n yaml.Node, kind settings.Type) (string, error) {
	if n.Kind != yaml.SequenceNode {
		return scalarText(n, kind)
	}
	items := make([]string, len(n.Content))
	for i, item := range n.Content {
		var err error
		if items[i], err = scalarText(resolve(*item), kind); err != nil {
			return "", err
		}
		if strings.Contains(items[i], ",") && kind == settings.TypeList {
			return "", fmt.Errorf("list item %q must not contain a comma", items[i])
		}
	}
	return strings.Join(items, ","), nil
}

// scalarText writes 1e3 and 1_000 as 1000 for numeric settings. It never reads 010 as octal or changes a string.
func scalarText(n yaml.Node, kind settings.Type) (string, error) {
	if n.Kind != yaml.ScalarNode {
		return "", errValue
	}
	if isNull(n) {
		return "", errors.New("it has no value: give it one, or remove it")
	}
	if !strings.HasPrefix(n.ShortTag(), "!!") {
		return "", errors.New("a value that starts with ! is a YAML tag: put it in quotes")
	}
	_, notDecimal := strconv.ParseInt(n.Value, 10, 64)
	numeric := kind == settings.TypeInt || kind == settings.TypeLong || kind == settings.TypeDouble
	var x float64
	if numeric && notDecimal != nil && n.Decode(&x) == nil && math.Abs(x) < 1e15 {
		return strconv.FormatFloat(x, 'f', -1, 64), nil
	}
	return n.Value, nil
}
