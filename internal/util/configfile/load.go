// Package configfile reads the files that configure Ballast: settings in the formats of Pulsar's tools, pulsarctl
// contexts and capacity overrides. It does the I/O for package settings.
package configfile

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/util/textfile"
)

// File reads a settings file: Java properties, YAML, JSON, or the configuration that pulsar-admin prints. Whatever it
// does not apply is a key of Pulsar's that Ballast has no use for, a warning in the layer's Notes, or an error.
func File(path string) (settings.Layer, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return settings.Layer{}, fmt.Errorf("read configuration file: %w", err)
	}
	layer, err := parse(path, text)
	if strings.TrimSpace(text) == "" && path != os.DevNull {
		warn(&layer, "EMPTY_FILE", settings.Entry{Where: path}, "the settings file is empty")
	}
	return layer, err
}

var (
	adminOutput = regexp.MustCompile(`^\s*"?\w+ {4}([^ :]|$)`)
	jsonObject  = regexp.MustCompile(`^\s*\{\s*["}]`)
	nestedYAML  = regexp.MustCompile(`(?m)^(---|(contexts|broker|configData|data):)\s*$`)
)

// parse goes by the content where that is unmistakable, because tools' output is saved under any name.
func parse(path, text string) (settings.Layer, error) {
	switch ext := strings.ToLower(filepath.Ext(path)); {
	case adminOutput.MatchString(text):
	case ext == ".yaml", ext == ".yml":
		return mapped(path, text, fromYAML)
	case ext == ".json", jsonObject.MatchString(text):
		return mapped(path, text, fromJSON)
	case ext == ".toml", ext == ".xml":
		return settings.Layer{}, fmt.Errorf("configuration file %s: unsupported format; use .conf, .yaml or .json",
			path)
	case nestedYAML.MatchString(text):
		return mapped(path, text, fromYAML)
	}
	return properties(path, text)
}
