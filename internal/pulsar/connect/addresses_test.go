package connect

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
)

// Whoever names a cluster reaches that one: no address of another, from a weaker source, is mixed in.
func TestOneClusterIsReached(t *testing.T) {
	from := func(origin settings.Origin, pairs ...string) settings.Layer {
		l := settings.Layer{Origin: origin}
		for i := 0; i < len(pairs); i += 2 {
			l.Entries = append(l.Entries, settings.Entry{Key: pairs[i], Text: pairs[i+1], Where: string(origin)})
		}
		return l
	}
	flag, environment, file := settings.OriginFlag, settings.OriginEnvironment, settings.OriginFile
	const demo = "simulated://127.0.0.1:8485"
	for name, x := range map[string]struct {
		layers                  []settings.Layer
		web, service, addresses string
		err                     string
	}{
		"a flag beside the demo's variable": {[]settings.Layer{from(environment, "serviceUrl", demo),
			from(flag, "webServiceUrl", "http://prod:8080")}, "http://prod:8080", "pulsar://prod:6650", "", ""},
		"a forwarded port beside it": {[]settings.Layer{from(environment, "serviceUrl", demo),
			from(flag, "webServiceUrl", "http://127.0.0.1:8080")}, "http://127.0.0.1:8080", "pulsar://127.0.0.1:6650", "", ""},
		"the demo's variable beside a file": {[]settings.Layer{from(environment, "serviceUrl", demo),
			from(file, "webServiceUrl", "http://prod:8080")}, "http://127.0.0.1:8485", demo, "", ""},
		"two variables": {[]settings.Layer{from(environment, "serviceUrl", demo, "webServiceUrl", "http://prod:8080")},
			"", "", "", "127.0.0.1:8485 by environment and prod:8080 by environment"},
		"a proxy in one source": {[]settings.Layer{from(file, "adminUrl", "http://prod:8080",
			"serviceUrl", "pulsar://proxy:1", "ballastBrokerAddresses", "b:8080=forwarded:1")},
			"http://prod:8080", "pulsar://proxy:1", "b:8080=forwarded:1", ""},
		"the proxy of another cluster": {[]settings.Layer{from(file, "webServiceUrl", "http://prod:8080",
			"serviceUrl", "pulsar://proxy:1", "ballastBrokerAddresses", "b:8080=forwarded:1"),
			from(flag, "webServiceUrl", "http://test:8080")}, "http://test:8080", "pulsar://test:6650", "", ""},
		"another address of one cluster": {[]settings.Layer{from(file, "webServiceUrl", "http://a:8080,b:8080",
			"serviceUrl", "pulsar://proxy:1"), from(flag, "webServiceUrl", "http://b:8080")},
			"http://b:8080", "pulsar://proxy:1", "", ""},
		"each source gives one": {[]settings.Layer{from(environment, "serviceUrl", "pulsar://a:1"),
			from(flag, "webServiceUrl", "http://a:2")}, "http://a:2", "pulsar://a:1", "", ""},
		"for clients only": {[]settings.Layer{from(flag, "serviceUrl", "pulsar+ssl://a:6651,b:6651")},
			"https://a:8443,b:8443", "pulsar+ssl://a:6651,b:6651", "", ""},
		"only forwarded ports": {[]settings.Layer{from(environment, "ballastBrokerAddresses", "b:8080=forwarded:1"),
			from(flag, "webServiceUrl", "http://a:2")}, "http://a:2", "pulsar://a:6650", "b:8080=forwarded:1", ""},
	} {
		l, err := Resolve("", x.layers...)
		if err != nil || x.err != "" {
			if err == nil || x.err == "" || !strings.Contains(err.Error(), x.err) {
				t.Errorf("%s: error %v, want %q", name, err, x.err)
			}
			continue
		}
		b := l.Ballast
		if got := strings.Join(b.BallastBrokerAddresses, ","); b.WebServiceURL != x.web || b.ServiceURL != x.service ||
			got != x.addresses {
			t.Errorf("%s: %s, %s, %q; want %s, %s, %q", name, b.WebServiceURL, b.ServiceURL, got, x.web, x.service, x.addresses)
		}
	}
}
