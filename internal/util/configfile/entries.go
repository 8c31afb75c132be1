package configfile

import (
	_ "embed"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/ballast-lb/ballast/balance/settings"
)

// pulsarKeyList names the keys of broker.conf and client.conf that are not settings of Ballast, in byte order.
//
//go:embed pulsar-keys.txt
var pulsarKeyList string

const (
	quotes     = "\"'`“”‘’„"
	maxEntries = 5000 // a full broker.conf has about 700
)

var (
	pulsarKeys  = strings.Fields(pulsarKeyList)
	jvmVariable = regexp.MustCompile(`^(PULSAR|BOOKIE|OTEL|JAVA)_[A-Z_]+$`)
	plainKey    = regexp.MustCompile(`^\w[\w.-]*$`)
	// A key with digits or many capitals may be a stray piece of a token, so messages do not quote it.
	printableKey = regexp.MustCompile(`^[a-z]+([A-Z._-][a-z]+)*$`)
	assignment   = regexp.MustCompile(`(\w+)(?:\s*=|:\s)`)
)

// newLayer keeps the entries that package settings should apply or reject, and accounts for the others.
func newLayer(scope settings.Scope, entries []settings.Entry) (settings.Layer, error) {
	layer := settings.Layer{Origin: settings.OriginFile, Scope: scope}
	if len(entries) > maxEntries {
		return layer, fmt.Errorf("%s: a settings file can have at most %d entries", entries[maxEntries].Where, maxEntries)
	}
	runtimeDump := false
	for i := range entries {
		e := &entries[i]
		e.Key = strings.TrimPrefix(strings.TrimFunc(e.Key, invisible), "PULSAR_PREFIX_")
		e.Text = strings.TrimFunc(e.Text, invisible)
		if e.Key == "clusterName" || e.Key == "brokerServicePort" {
			layer.Scope = settings.ScopeBroker
		}
		runtimeDump = runtimeDump || e.Text == "Optional.empty" || strings.HasPrefix(e.Text, "Optional[")
	}
	var faults []error
	for _, e := range entries {
		k, known := settings.Lookup(e.Key)
		err := hiddenSetting(e)
		switch {
		case err != nil:
		case known && !k.Own(): // possibly as Java prints it
			layer.Entries = append(layer.Entries, settings.ClusterLayer(e.Where, map[string]string{e.Key: e.Text}).Entries...)
		case known && layer.Scope == settings.ScopeBroker && !strings.HasPrefix(k.Name, "ballast"):
			if e.Text != "" && !strings.HasPrefix(k.Name, "tls") {
				warn(&layer, "KEY_IGNORED", e, e.Key+" is ignored in a broker's configuration (a file with clusterName, "+
					"brokerServicePort or configData): use a flag or an environment variable")
			}
		case known:
			if e.Key == "serviceUrl" && scope == settings.ScopeProperties && strings.HasPrefix(e.Text, "http") {
				e.Key = "webServiceUrl" // its meaning in the client.conf of early Pulsar versions
			}
			layer.Entries = append(layer.Entries, e)
		case runtimeDump && !strings.Contains(strings.ToLower(e.Key), "ballast"):
			// A broker does not misspell its keys, but it may be newer than Ballast.
		default:
			err = unknownKey(&layer, e)
		}
		if err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", e.Where, err))
		}
	}
	return layer, errors.Join(faults...)
}

// invisible reports spaces of any kind and the zero-width characters that come with text copied from a web page.
func invisible(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// hiddenSetting finds an assignment inside another entry's value, as after "export" or a trailing backslash.
func hiddenSetting(e settings.Entry) error {
	for _, m := range assignment.FindAllStringSubmatch(e.Text, -1) {
		name := strings.TrimPrefix(m[1], "PULSAR_PREFIX_")
		name = name[max(0, strings.LastIndex(name, "ballast"), strings.LastIndex(name, "loadBalanc")):]
		k, known := settings.Lookup(name)
		// URLs and plugin parameters have their own token=, scope= and so on.
		if known && (k.Group != "Connection" || e.Key == "export") || strings.HasPrefix(name, "BALLAST_") {
			return fmt.Errorf("%s would be read as part of another key's value: start a line with it, without a prefix "+
				`such as "export" or a backslash at the end of the previous line`, name)
		}
	}
	return nil
}

// unknownKey handles an entry that is not a setting.
func unknownKey(layer *settings.Layer, e settings.Entry) error {
	if jvmVariable.MatchString(e.Key) || e.Key+e.Text == "" {
		return nil
	}
	if _, ofPulsar := slices.BinarySearch(pulsarKeys, e.Key); ofPulsar {
		if why := unsupported[e.Key]; why != "" && e.Text != "" && !strings.EqualFold(e.Text, "false") {
			warn(layer, "KEY_IGNORED", e, e.Key+" is ignored: "+why)
		}
		return nil
	}
	bare := strings.Trim(e.Key, quotes)
	switch meant := settings.Suggest(bare); {
	case bare != e.Key && meant != "":
		return fmt.Errorf("the key %s is in quotes: remove them", bare)
	case layer.Scope == settings.ScopeAll, layer.Resembles(e.Key):
		layer.Entries = append(layer.Entries, e) // Resolve rejects it with a suggestion
	case strings.HasPrefix(e.Key, "[") && strings.HasSuffix(e.Key+e.Text, "]"):
		warn(layer, "KEY_IGNORED", settings.Entry{Where: e.Where}, "section headers are ignored: all keys below apply")
	case !plainKey.MatchString(e.Key):
		return errors.New(`expected key=value; separate list items with commas, and end a line with \ to continue it`)
	case layer.Scope == settings.ScopeBroker: // plugins and newer brokers have keys of their own
	case printableKey.MatchString(e.Key):
		warn(layer, "KEY_IGNORED", e, fmt.Sprintf("unknown key %q is ignored", e.Key))
	default:
		warn(layer, "KEY_IGNORED", settings.Entry{Where: e.Where}, "the key on this line is unknown and ignored")
	}
	return nil
}

const keyStores = "key stores are not read; " +
	"convert them to PEM and set tlsTrustCertsFilePath, tlsCertFile and tlsKeyFile"

// unsupported are keys of client.conf that change how Pulsar's tools connect, but not how Ballast does.
var unsupported = map[string]string{
	"useKeyStoreTls": keyStores, "tlsTrustStorePath": keyStores, "tlsKeyStorePath": keyStores,
	"proxyServiceUrl": "SNI routing is not supported; Ballast connects to serviceUrl",
	"useTls":          "the schemes https:// and pulsar+ssl:// enable TLS",
}

func warn(layer *settings.Layer, code string, e settings.Entry, text string) {
	layer.Notes = append(layer.Notes, settings.Problem{Severity: settings.Warning, Code: code,
		Keys: strings.Fields(e.Key), Text: e.Where + ": " + text})
}
