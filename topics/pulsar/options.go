package pulsar

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/auth"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/topics/access"
)

// Options say how to reach a cluster. ServiceURL and AdminURL are required; every zero value has a default.
type Options struct {
	// ServiceURL is the brokers' binary address: pulsar://host:6650[,host:6650...] or pulsar+ssl://...
	ServiceURL string
	// AdminURL is the brokers' web address: http://host:8080[,host:8080...] or https://... Schemas are
	// compared there, and topics and subscriptions asked for.
	AdminURL string
	// Addresses says where to connect to instead of a web address that brokers name (host:port to host:port), for when
	// their own cannot be reached from here.
	Addresses map[string]string
	// Responsive finds a broker that answers promptly, to which lookups and admin requests then go first. It is called
	// every 2s and before a topic is opened, never concurrently. nil = only the addresses above are used.
	Responsive func(context.Context) (Broker, error)

	Auth access.Auth
	TLS  access.TLS
	// ListenerName chooses among the brokers' advertised listeners.
	ListenerName string

	ConnectTimeout   time.Duration // for one TCP connection; 0 = 5 s
	OperationTimeout time.Duration // for a lookup, subscribe, create producer, or admin request; 0 = 15 s
	SendTimeout      time.Duration // until an unacknowledged event fails; 0 = 5 s. A lock wants it short.
	KeepAlive        time.Duration // ping interval that finds dead connections; 0 = 10 s
	MaxBackoff       time.Duration // longest pause between attempts to reconnect; 0 = 3 s

	// TailCheck is how often an idle persistent subscription asks for the last message of its topic; 0 = 15 s.
	TailCheck time.Duration
	// Patience is how long a reader may bring nothing although its topic has more, before another one is opened; 0 = 10 s.
	Patience time.Duration
	// Audit is how often a non-persistent subscription asks the broker whether it still exists; 0 = 30 s.
	Audit time.Duration

	ReceiverQueue int // messages that wait in the client for one subscription; 0 = 1000
	MaxPayload    int // bytes; larger messages are left out and counted in Status.Skipped; 0 = 5 MiB

	Logger  *slog.Logger          // nil = slog.Default()
	Metrics prometheus.Registerer // for the client library's own metrics; nil = not published
	Now     func() time.Time      // stamps messages and measures blindness; nil = time.Now
}

// withDefaults fills in the zero values.
func (o Options) withDefaults() Options {
	o.ConnectTimeout = cmp.Or(o.ConnectTimeout, 5*time.Second)
	o.OperationTimeout = cmp.Or(o.OperationTimeout, 15*time.Second)
	o.SendTimeout = cmp.Or(o.SendTimeout, 5*time.Second)
	o.KeepAlive = cmp.Or(o.KeepAlive, 10*time.Second)
	o.MaxBackoff = cmp.Or(o.MaxBackoff, 3*time.Second)
	o.TailCheck = cmp.Or(o.TailCheck, 15*time.Second)
	o.Patience = cmp.Or(o.Patience, 10*time.Second)
	o.Audit = cmp.Or(o.Audit, 30*time.Second)
	o.ReceiverQueue = cmp.Or(o.ReceiverQueue, 1000)
	o.MaxPayload = cmp.Or(o.MaxPayload, 5<<20)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Now == nil {
		o.Now = time.Now
	}
	return o
}

// check refuses what cannot work, naming the field.
func (o Options) check() error {
	if err := checkURL("ServiceURL", o.ServiceURL, "pulsar", "pulsar+ssl"); err != nil {
		return err
	}
	if err := checkURL("AdminURL", o.AdminURL, "http", "https"); err != nil {
		return err
	}
	for name, d := range map[string]time.Duration{"ConnectTimeout": o.ConnectTimeout,
		"OperationTimeout": o.OperationTimeout,
		"SendTimeout":      o.SendTimeout, "KeepAlive": o.KeepAlive, "MaxBackoff": o.MaxBackoff, "TailCheck": o.TailCheck,
		"Patience": o.Patience, "Audit": o.Audit} {
		if d < 0 {
			return fmt.Errorf("%s is %v: want a positive duration, or 0 for the default", name, d)
		}
	}
	if o.ReceiverQueue < 0 || o.MaxPayload < 0 {
		return fmt.Errorf("ReceiverQueue is %d, MaxPayload is %d: want positive numbers, or 0 for the default",
			o.ReceiverQueue, o.MaxPayload)
	}
	return nil
}

// checkURL checks scheme://host:port[,host:port...].
func checkURL(field, value string, schemes ...string) error {
	want := fmt.Sprintf("want %s://host:port or %s://host:port", schemes[0], schemes[1])
	if value == "" {
		return fmt.Errorf("%s is empty: %s", field, want)
	}
	scheme, hosts, ok := strings.Cut(value, "://")
	if !ok || (scheme != schemes[0] && scheme != schemes[1]) {
		return fmt.Errorf("%s is %q: %s", field, value, want)
	}
	for host := range strings.SplitSeq(hosts, ",") {
		u, err := url.Parse(scheme + "://" + host)
		if err != nil || u.Hostname() == "" || u.User != nil || (u.Path != "" && u.Path != "/") {
			return fmt.Errorf("%s is %q: %q is not a host: %s", field, value, host, want)
		}
	}
	return nil
}

// clientOptions are the client library's options. ValidateHostname stays off: the library verifies host names anyway,
// and with it would expect every broker's certificate to carry the first host of the service URL.
func (o Options) clientOptions(p auth.Provider, logger *clientLogger) client.ClientOptions {
	c := client.ClientOptions{
		URL: o.ServiceURL, ConnectionTimeout: o.ConnectTimeout, OperationTimeout: o.OperationTimeout,
		KeepAliveInterval:     o.KeepAlive,
		TLSTrustCertsFilePath: o.TLS.TrustCertsFile, TLSAllowInsecureConnection: o.TLS.AllowInsecure,
		TLSCertificateFile: o.TLS.CertFile, TLSKeyFilePath: o.TLS.KeyFile,
		ListenerName: o.ListenerName, Logger: logger, MetricsRegisterer: o.Metrics, Description: "ballast",
		MemoryLimitBytes: -1, // a shared limit would let one stalled topic fail the sends of others
	}
	if c.MetricsRegisterer == nil {
		c.MetricsRegisterer = prometheus.NewRegistry()
	}
	if p != nil {
		c.Authentication = p
	}
	return c
}
