package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// identity is what the client must know of a cluster to ask it further.
type identity struct {
	name                string
	port, portTLS       string // web service ports of the broker that was asked; "" = none
	service, serviceTLS string // its ports for clients, likewise
}

// Name is the name of the cluster: what the brokers are configured with.
func (c *Client) Name(ctx context.Context) (string, error) {
	id, err := c.identity(ctx)
	if err != nil {
		return "", err
	}
	return id.name, nil
}

func (c *Client) identity(ctx context.Context) (*identity, error) {
	c.mu.Lock()
	known := c.self
	c.mu.Unlock()
	if known != nil {
		return known, nil
	}
	config, err := c.RuntimeConfig(ctx)
	if err != nil {
		return nil, err
	}
	id := identityOf(config)
	if id.name == "" {
		return nil, webclient.Failure(ctx, "name of the cluster",
			webclient.AnswerError("the runtime configuration has no clusterName"))
	}
	c.mu.Lock()
	c.self = id
	c.mu.Unlock()
	return id, nil
}

func identityOf(config map[string]string) *identity {
	return &identity{name: config["clusterName"], port: portIn(config["webServicePort"]),
		portTLS: portIn(config["webServicePortTls"]), service: portIn(config["brokerServicePort"]),
		serviceTLS: portIn(config["brokerServicePortTls"])}
}

var optionalPort = regexp.MustCompile(`^Optional\[(\d+)\]$`)

// portIn is the port in a runtime configuration value, "Optional[8080]" or "Optional.empty".
func portIn(value string) string {
	if m := optionalPort.FindStringSubmatch(value); m != nil {
		return m[1]
	}
	return ""
}

// address is where a broker itself is asked: at its id, with the scheme of the addresses that the client was
// given. Over https an id with the plain port stands for the broker's TLS port.
func (c *Client) address(ctx context.Context, broker string) (*url.URL, error) {
	c.mu.Lock()
	at := c.brokers[broker]
	c.mu.Unlock()
	if at != nil {
		return at, nil
	}
	at = &url.URL{Scheme: c.Given[0].Scheme, Host: broker}
	if u, err := url.Parse(at.String()); err != nil || u.Host != broker || u.Port() == "" {
		return nil, webclient.Refuse("ask a broker", fmt.Errorf("broker id %q, want host:port", broker))
	}
	if at.Scheme == "https" {
		id, err := c.identity(ctx)
		if err != nil {
			return nil, err
		}
		if host, ok := strings.CutSuffix(broker, ":"+id.port); ok && id.port != "" && id.portTLS != "" {
			at.Host = host + ":" + id.portTLS
		}
	}
	c.mu.Lock()
	c.brokers[broker] = at
	c.mu.Unlock()
	return at, nil
}

// Brokers are the registered brokers ordered by id. Version, load manager and topic flags are filled in where the
// broker answers; Answers tells why one did not. StartedAt stays 0: only a Cache reads it.
func (c *Client) Brokers(ctx context.Context) ([]balance.Broker, error) {
	brokers, _, err := c.Answers(ctx)
	return brokers, err
}

// Answers is Brokers with the reason for every broker that is registered and did not answer, by broker id.
func (c *Client) Answers(ctx context.Context) ([]balance.Broker, map[string]error, error) {
	ids, err := c.BrokerIDs(ctx)
	if err != nil {
		return nil, nil, err
	}
	brokers, failed := make([]balance.Broker, len(ids)), make([]error, len(ids))
	c.each(len(ids), func(i int) {
		brokers[i].ID = ids[i]
		failed[i] = c.fill(ctx, &brokers[i])
	})
	if ctx.Err() != nil {
		return nil, nil, webclient.Failure(ctx, "ask the brokers", ctx.Err())
	}
	silent := map[string]error{}
	for i, err := range failed {
		if err != nil {
			silent[ids[i]] = err
		}
		c.logSilence(ctx, ids[i], err)
	}
	return brokers, silent, nil
}

// logSilence logs that a broker does not answer, or answers again, when that changes. What follows from it, callers
// say.
func (c *Client) logSilence(ctx context.Context, broker string, err error) {
	c.mu.Lock()
	was := c.silent[broker]
	if err != nil {
		c.silent[broker] = true
	} else {
		delete(c.silent, broker)
	}
	c.mu.Unlock()
	switch {
	case err != nil && !was:
		c.Options.Logger.LogAttrs(ctx, slog.LevelInfo, "a registered broker is not responding", slog.String("broker", broker),
			slog.Any("error", err))
	case err == nil && was:
		c.Options.Logger.LogAttrs(ctx, slog.LevelInfo, "a broker answers again", slog.String("broker", broker))
	}
}

// BrokerIDs are the ids of the registered brokers, ordered.
func (c *Client) BrokerIDs(ctx context.Context) ([]string, error) {
	var ids []string
	err := c.Read(ctx, "list the brokers", quick(webclient.Get("/admin/v2/brokers", webclient.NotNull(&ids))))
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if err == nil {
		c.setRegistry(ids)
	}
	return slices.Clone(ids), err
}

// recentBrokerIDs returns the registered brokers as of at most a second ago.
func (c *Client) recentBrokerIDs(ctx context.Context) ([]string, error) {
	c.mu.Lock()
	ids, old := slices.Clone(c.others), time.Since(c.listed) > time.Second
	c.mu.Unlock()
	if old {
		return c.BrokerIDs(ctx)
	}
	return ids, nil
}

// WithTLSPorts returns the address overrides (host:port to host:port) plus, for each broker that they name by its id,
// the same override for its TLS port, which is where https requests go. config is a runtime configuration.
func WithTLSPorts(overrides, config map[string]string) map[string]string {
	port, portTLS := portIn(config["webServicePort"]), portIn(config["webServicePortTls"])
	out := maps.Clone(overrides)
	for from, to := range overrides {
		if host, ok := strings.CutSuffix(from, ":"+port); ok && portTLS != "" && overrides[host+":"+portTLS] == "" {
			out[host+":"+portTLS] = to
		}
	}
	return out
}

// Endpoints returns a broker's admin address, and the host:port at which it takes clients, with TLS if tls is set. The
// latter is "" if the broker has no such port.
func (c *Client) Endpoints(ctx context.Context, broker string, tls bool) (admin *url.URL, service string, err error) {
	config, err := c.RuntimeConfigOf(ctx, broker)
	if err != nil {
		return nil, "", err
	}
	admin, err = c.address(ctx, broker)
	if err != nil {
		return nil, "", err
	}
	port := portIn(config["brokerServicePort"])
	if tls {
		port = portIn(config["brokerServicePortTls"])
	}
	if port != "" {
		service = net.JoinHostPort(admin.Hostname(), port)
	}
	return admin, service, nil
}

// answered says that an answer tells nothing.
func answered(err error, something bool) error {
	if err == nil && !something {
		return webclient.AnswerError("empty")
	}
	return err
}

// each calls f for 0 to n-1, several at once, at the rate of bulk requests. It ends when all calls have.
func (c *Client) each(n int, f func(int)) {
	var g errgroup.Group
	g.SetLimit(concurrent)
	for i := range n {
		g.Go(func() error { f(i); return nil })
	}
	_ = g.Wait() // no call returns an error
}

// fill asks a broker for what it says about itself. Both requests run at once, because a busy broker delays each.
func (c *Client) fill(ctx context.Context, b *balance.Broker) error {
	var role brokerRole
	var configured errgroup.Group
	configured.Go(func() (err error) {
		role, err = c.roleOf(ctx, b.ID)
		return err
	})
	version, err := c.Version(ctx, b.ID)
	if err == nil {
		b.Version = version
	}
	if err := cmp.Or(err, configured.Wait()); err != nil {
		return err
	}
	b.LoadManager, b.PersistentTopics, b.NonPersistentTopics = role.loadManager, role.persistent, role.nonPersistent
	return nil
}

var version = regexp.MustCompile(`^\d+\.\d+`)

// Version is the Pulsar version that a broker reports; "" asks whichever broker answers at the cluster's own address.
func (c *Client) Version(ctx context.Context, broker string) (string, error) {
	var text string
	ask := webclient.Get("/admin/v2/brokers/version", func(r io.Reader) error {
		if err := webclient.Text(&text)(r); err != nil {
			return err
		}
		if !version.MatchString(text) {
			return webclient.AnswerError("%q is not a version", webclient.OneLine(text))
		}
		return nil
	})
	if broker == "" {
		err := c.Read(ctx, "version of the cluster", ask)
		return text, err
	}
	if err := c.pace(ctx, broker); err != nil {
		return "", webclient.Failure(ctx, "version of "+broker, err)
	}
	sent := time.Now()
	err := c.readAt(ctx, "version of "+broker, broker, ask)
	if err == nil {
		c.noteContact(broker, func(k *contact) { k.delay, k.version = time.Since(sent), text })
	}
	return text, err
}

// Ready says whether a broker is ready for requests; nil = it is.
func (c *Client) Ready(ctx context.Context, broker string) error {
	return c.readAt(ctx, "ask whether "+broker+" is ready", broker, webclient.Get("/admin/v2/brokers/ready", isOK))
}

// Healthy lets a broker check itself by a message to itself and back, which may take as long as a change; nil = it is
// healthy.
func (c *Client) Healthy(ctx context.Context, broker string) error {
	return c.readAt(ctx, "health of "+broker, broker, webclient.Request{Path: "/admin/v2/brokers/health", Accept: isOK,
		Timeout: c.Options.WriteTimeout})
}

func isOK(r io.Reader) error {
	var text string
	if err := webclient.Text(&text)(r); err != nil {
		return err
	}
	if text != "ok" {
		return webclient.AnswerError("%q, want ok", webclient.OneLine(text))
	}
	return nil
}

// Leader is the broker id of the load manager's leader, "" if there is none.
func (c *Client) Leader(ctx context.Context) (string, error) {
	var id, address string
	err := c.Read(ctx, "find the leader", quick(webclient.Get("/admin/v2/brokers/leaderBroker", func(r io.Reader) error {
		var info struct{ BrokerID, ServiceURL string }
		if err := webclient.JSON(&info)(r); err != nil {
			return err
		}
		if id = info.BrokerID; id == "" { // before 3.2 only the address is told
			address = webHost(info.ServiceURL)
		}
		return answered(nil, id != "" || address != "")
	})))
	if errors.Is(err, webclient.NotFound) {
		return "", nil
	}
	if err == nil && id == "" {
		return c.idOf(ctx, address)
	}
	return id, err
}

// webHost is the host:port of an address like http://host:port/.
func webHost(address string) string {
	if _, rest, ok := strings.Cut(address, "://"); ok {
		address = rest
	}
	return strings.TrimRight(address, "/")
}

// idOf is the id of the broker with a web address (host:port), which may be an IP address where the id has a name: the
// brokers' load reports tell both. The address itself if no broker tells it.
func (c *Client) idOf(ctx context.Context, address string) (string, error) {
	ids, err := c.BrokerIDs(ctx)
	if err != nil || slices.Contains(ids, address) {
		return address, err
	}
	c.mu.Lock()
	known := c.ids[address]
	c.mu.Unlock()
	if slices.Contains(ids, known) {
		return known, nil
	}
	for _, id := range ids { // over https, redirects name the TLS port while ids have the plain one
		if at, err := c.address(ctx, id); err == nil && at.Host == address {
			return id, nil
		}
	}
	has := make([]bool, len(ids))
	c.each(len(ids), func(i int) {
		if report, err := c.LoadReport(ctx, ids[i]); err == nil {
			plain, tls := report.Addresses()
			has[i] = webHost(plain) == address || webHost(tls) == address
		}
	})
	i := slices.Index(has, true)
	if i < 0 {
		return address, ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ids[address] = ids[i]
	return ids[i], nil
}
