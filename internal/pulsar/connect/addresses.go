package connect

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/settings"
)

// simulated is how the address of an embedded cluster begins. All of it is at that one address.
const simulated = "simulated://"

// Located are the settings that say where a cluster is.
var Located = []string{"webServiceUrl", "serviceUrl", "listenerName", "ballastBrokerAddresses"}

// Addresses are the addresses of a cluster that a source gives, by key.
func Addresses(l settings.Layer) map[string]settings.Entry {
	out := map[string]settings.Entry{}
	if l.Scope == settings.ScopeBroker {
		return out // they are the broker's own
	}
	for _, e := range l.Entries {
		k, _ := settings.Lookup(e.Key)
		if slices.Contains(Located[:2], k.Name) && strings.TrimSpace(e.Text) != "" {
			out[k.Name] = e
		}
	}
	return out
}

// Without is a source without some of its keys.
func Without(l settings.Layer, keys ...string) settings.Layer {
	l.Entries = slices.DeleteFunc(slices.Clone(l.Entries), func(e settings.Entry) bool {
		k, _ := settings.Lookup(e.Key)
		return slices.Contains(keys, k.Name)
	})
	return l
}

// oneCluster takes away what other sources say of another cluster than the one that the strongest source names: half of
// each would look at one and act on the other.
func oneCluster(layers []settings.Layer) ([]settings.Layer, error) {
	var named map[string]settings.Entry
	var by settings.Origin
	for _, l := range layers {
		if given := Addresses(l); len(given) > 0 && (named == nil || l.Origin.Over(by)) {
			named, by = given, l.Origin
		}
	}
	web, service := named["webServiceUrl"], named["serviceUrl"]
	if strings.HasPrefix(service.Text, simulated) && web.Text != "" &&
		!meet(hosts(web.Text, false), hosts(service.Text, false)) {
		return nil, fmt.Errorf("two clusters are named, %s by %s and %s by %s: remove one",
			strings.Join(hosts(service.Text, false), ","), service.Where, strings.Join(hosts(web.Text, false), ","), web.Where)
	}
	out := slices.Clone(layers)
	for i, l := range layers {
		if given := Addresses(l); len(given) > 0 && l.Origin != by && !same(named, given) {
			out[i] = Without(l, Located...)
		}
	}
	return out, nil
}

// same says whether two sources may name one cluster: by an address in both, or by a host where each gives another kind
// of address.
func same(a, b map[string]settings.Entry) bool {
	alike, compared := false, false
	for key := range a {
		if _, both := b[key]; both {
			compared = true
			alike = alike || meet(hosts(a[key].Text, false), hosts(b[key].Text, false))
		}
	}
	if compared {
		return alike
	}
	for _, x := range a {
		for _, y := range b {
			whole := strings.HasPrefix(x.Text, simulated) || strings.HasPrefix(y.Text, simulated)
			alike = alike || meet(hosts(x.Text, !whole), hosts(y.Text, !whole))
		}
	}
	return alike
}

func meet(a, b []string) bool {
	return slices.ContainsFunc(a, func(host string) bool { return slices.Contains(b, host) })
}

// hosts are those of a list of addresses, with their ports unless bare.
func hosts(list string, bare bool) (out []string) {
	for address := range strings.SplitSeq(list, ",") {
		_, host, found := strings.Cut(strings.TrimSpace(address), "://")
		if !found {
			host = strings.TrimSpace(address)
		}
		host, _, _ = strings.Cut(host, "/")
		host = host[strings.LastIndexByte(host, '@')+1:]
		if name, _, err := net.SplitHostPort(host); err == nil && bare {
			host = name
		}
		out = append(out, strings.ToLower(host))
	}
	return out
}

// complete derives the address that was not given from the one that was.
func complete(l *settings.Layered) {
	service, _ := l.Value("serviceUrl")
	web, _ := l.Value("webServiceUrl")
	b := l.Ballast
	switch given := settings.OriginDefault; {
	case service.Origin == given && web.Origin != given:
		b.ServiceURL = cmp.Or(elsewhere(b.WebServiceURL, "https", "pulsar", "6650", "pulsar+ssl", "6651"), b.ServiceURL)
	case web.Origin == given && strings.HasPrefix(b.ServiceURL, simulated):
		b.WebServiceURL = "http://" + strings.TrimPrefix(b.ServiceURL, simulated)
	case web.Origin == given && service.Origin != given:
		b.WebServiceURL = cmp.Or(elsewhere(b.ServiceURL, "pulsar+ssl", "http", "8080", "https", "8443"),
			b.WebServiceURL)
	}
}

// elsewhere is where a cluster that is at an address most likely has its other one: the same hosts, Pulsar's usual
// port, with TLS if the address has the scheme secure. "" if there is no host in it.
func elsewhere(list, secure, scheme, port, schemeTLS, portTLS string) string {
	if strings.HasPrefix(list, secure+"://") {
		scheme, port = schemeTLS, portTLS
	}
	first, _, _ := strings.Cut(list, "://")
	var out []string
	for address := range strings.SplitSeq(list, ",") {
		address = strings.TrimSpace(address)
		if !strings.Contains(address, "://") {
			address = first + "://" + address
		}
		if u, err := url.Parse(address); err == nil && u.Hostname() != "" {
			out = append(out, net.JoinHostPort(u.Hostname(), port))
		}
	}
	if len(out) == 0 {
		return ""
	}
	return scheme + "://" + strings.Join(out, ",")
}
