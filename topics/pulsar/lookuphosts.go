package pulsar

import (
	"log/slog"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync"

	client "github.com/apache/pulsar-client-go/pulsar"
)

// lookupHosts keeps lookups away from the unreachable hosts of a service URL. The client library rotates through all
// hosts on every request, so each stopped machine would add a connect timeout to every lookup. That is longer than an
// exclusive publisher can wait. A frozen or starved broker still accepts connections, so if a responsive broker is
// known, all lookups go to that one.
type lookupHosts struct {
	logger *slog.Logger

	mu        sync.Mutex
	all       []*url.URL
	usable    []*url.URL
	resolvers map[client.Client]resolver
	applied   string // the service URL that the resolvers have

	responsive string // host:port; "" = none is known
	refused    string // the last responsive host that could not be connected to
	direct     bool   // brokers are reached without a proxy
	stranded   bool   // all hosts of the service URL have failed, so even a proxy is bypassed
}

// resolver is the client library's list of hosts. UpdateServiceURL is safe for concurrent use.
type resolver interface {
	GetAddressList() []*url.URL
	UpdateServiceURL(serviceURL string) error
}

// resolverOf returns nil if the library's internals have changed. Version 0.21.0 has no public way to update the
// service URL or to replace the dialer.
func resolverOf(c client.Client) (r resolver) {
	defer func() { _ = recover() }() // reflect panics on any other layout
	field := reflect.ValueOf(c).Elem().FieldByName("lookupService")
	service := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
	r, _ = service.MethodByName("ServiceNameResolver").Call(nil)[0].Elem().Interface().(resolver)
	return r
}

// add applies past and future failures to a new client, until remove is called.
func (h *lookupHosts) add(c client.Client) {
	r := resolverOf(c)
	if r == nil || len(r.GetAddressList()) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.resolvers == nil {
		h.all, h.usable, h.resolvers = r.GetAddressList(), r.GetAddressList(), map[client.Client]resolver{}
	}
	h.resolvers[c] = r
	h.applied = ""
	h.use(h.usable)
}

func (h *lookupHosts) remove(c client.Client) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.resolvers, c)
}

// failed excludes a host:port until it accepts a connection or every other host has failed too.
func (h *lookupHosts) failed(host string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	others := func(hosts []*url.URL) []*url.URL {
		return slices.DeleteFunc(slices.Clone(hosts), func(u *url.URL) bool { return u.Host == host })
	}
	if host == h.responsive {
		h.refused, h.stranded = host, false
	}
	next := others(h.usable)
	if len(next) == 0 {
		next, h.stranded = others(h.all), true
	}
	h.use(next)
}

// connected admits a host:port again.
func (h *lookupHosts) connected(host string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if slices.ContainsFunc(h.all, func(u *url.URL) bool { return u.Host == host }) {
		h.stranded = false
	} else {
		h.direct = true // through a proxy, the library connects to nothing else
	}
	if host == h.refused {
		h.refused = ""
	}
	h.use(slices.DeleteFunc(slices.Clone(h.all), func(u *url.URL) bool {
		return u.Host != host && !slices.Contains(h.usable, u)
	}))
}

// prefer sends lookups to a responsive broker, unless that would bypass a working proxy.
func (h *lookupHosts) prefer(b Broker) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.responsive, h.direct = b.Service, h.direct || b.Direct
	h.use(h.usable)
}

// use sets the usable hosts, unless there are none, and updates the clients. The lock is held.
func (h *lookupHosts) use(usable []*url.URL) {
	if len(usable) > 0 {
		h.usable = usable
	}
	if len(h.usable) == 0 { // the library's internals have changed
		return
	}
	var hosts []string
	for _, u := range h.usable {
		hosts = append(hosts, u.Host)
	}
	if h.responsive != "" && h.responsive != h.refused && (h.direct || h.stranded) {
		hosts = []string{h.responsive}
	}
	serviceURL := h.usable[0].Scheme + "://" + strings.Join(hosts, ",")
	if serviceURL == h.applied {
		return
	}
	h.applied = serviceURL
	for _, r := range h.resolvers {
		if err := r.UpdateServiceURL(serviceURL); err != nil {
			h.logger.Warn("cannot exclude unreachable hosts from lookups", "error", err)
		}
	}
}
