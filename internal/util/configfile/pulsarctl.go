package configfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/util/textfile"
)

// contextKeys maps the fields of a pulsarctl context and its auth-info to settings.
var contextKeys = map[string]string{
	"admin-service-url": "webServiceUrl", "token": "token", "tokenFile": "tokenFile",
	"client-certificate": "tlsCertFile", "client-key": "tlsKeyFile",
	"tls_cert_file": "tlsCertFile", "tls_key_file": "tlsKeyFile",
	"tls_trust_certs_file_path": "tlsTrustCertsFilePath", "tls_allow_insecure_connection": "tlsAllowInsecureConnection",
	"issuer_endpoint": "issuerEndpoint", "client_id": "clientId", "clientID": "clientId", "audience": "audience",
	"scope": "scope", "key_file": "keyFile",
}

var irrelevantFields = []string{"locationoforigin", "bookie-service-url", "tls_enable_hostname_verification"}

// Context reads a context from pulsarctl's configuration files: the named one, or the current one if name is empty.
// Missing files are skipped. The layer is empty if there is no name and no current context.
func Context(paths []string, name string) (settings.Layer, error) {
	files := map[string]document{}
	for _, path := range paths {
		text, err := textfile.Read(path)
		if err == nil {
			files[path], err = fromYAML(text)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return settings.Layer{}, fmt.Errorf("pulsarctl's contexts in %s: %w", path, err)
		}
	}
	return findContext(paths, files, name)
}

func currentContext(path string, d document) (settings.Layer, error) {
	layer, err := findContext([]string{path}, map[string]document{path: d}, "")
	if err == nil && len(layer.Entries) == 0 {
		err = fmt.Errorf("%s has no current-context: set one, or use PULSARCONFIG with --context", path)
	}
	return layer, err
}

func findContext(paths []string, files map[string]document, name string) (layer settings.Layer, err error) {
	source := "--context"
	for _, path := range paths {
		if name == "" {
			name, source = resolve(files[path]["current-context"]).Value, "current-context in "+path
		}
	}
	if name == "" {
		return layer, nil
	}
	var names []string
	for _, path := range paths {
		contexts, err := mapping(files[path]["contexts"])
		if err != nil {
			return layer, fmt.Errorf("pulsarctl's contexts in %s: %w", path, err)
		}
		if _, ok := contexts[name]; ok {
			return contextLayer(path+", context "+name, files[path], name)
		}
		names = slices.AppendSeq(names, maps.Keys(contexts))
	}
	slices.Sort(names)
	return layer, fmt.Errorf("%s is %q: pulsarctl's configuration has %s", source, name,
		cmp.Or(strings.Join(names, ", "), "no context"))
}

func contextLayer(where string, d document, name string) (settings.Layer, error) {
	layer := settings.Layer{Origin: settings.OriginFile}
	for _, section := range []string{"contexts", "auth-info"} {
		fields, err := mapping(d[section])
		if err == nil {
			fields, err = mapping(fields[name])
		}
		if err != nil {
			return layer, fmt.Errorf("%s: %s: %w", where, section, err)
		}
		for _, field := range slices.Sorted(maps.Keys(fields)) {
			n := resolve(fields[field])
			text, err := scalarText(n, settings.TypeString)
			switch e := (settings.Entry{Key: contextKeys[field], Text: text, Where: where}); {
			case err != nil && !isNull(n):
				return layer, fmt.Errorf("%s: %s: %w", where, field, err)
			case text == "" || text == "false" || slices.Contains(irrelevantFields, field):
			case e.Key == "":
				warn(&layer, "KEY_IGNORED", e, fmt.Sprintf("unknown field %q is ignored", field))
			default:
				layer.Entries = append(layer.Entries, e)
			}
		}
	}
	return layer, nil
}
