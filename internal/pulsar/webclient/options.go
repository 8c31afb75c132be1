package webclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/topics/access"
)

// Options say how to reach the web service of a cluster. URLs is required; every zero value has a default.
type Options struct {
	// URLs are web service addresses: http://host:8080 or https://host:8443. One may hold several hosts, separated by
	// commas, each with or without the scheme. When one does not answer the next is tried, and kept.
	URLs []string
	// Others are asked when nobody answers at URLs; nil = nobody is.
	Others func(context.Context) iter.Seq[*url.URL]
	// Addresses says where to connect to instead of an address that brokers name (host:port to host:port), for when
	// their own addresses cannot be reached from here. Certificates are still checked for the broker's own name.
	Addresses map[string]string

	Auth access.Auth
	TLS  access.TLS
	// Transport carries the requests instead of a transport made from Addresses, Auth and TLS.
	Transport http.RoundTripper
	// Intercept handles each request, also after a redirect; next sends it. nil = all are sent.
	Intercept func(r *http.Request, next http.RoundTripper) (*http.Response, error)

	ConnectTimeout time.Duration // for one TCP connection; 0 = 5 s
	ReadTimeout    time.Duration // for one attempt of a read; 0 = 15 s
	WriteTimeout   time.Duration // for an unload or split, which brokers answer when it is done; 0 = 75 s
	Retries        int           // of reads, each at every URL; 0 = 2, -1 = none
	RetryWait      time.Duration // before the first repetition, then growing; 0 = 200 ms

	Logger *slog.Logger // nil = slog.Default()
}

func (o Options) withDefaults() Options {
	o.ConnectTimeout = cmp.Or(o.ConnectTimeout, 5*time.Second)
	o.ReadTimeout = cmp.Or(o.ReadTimeout, 15*time.Second)
	o.WriteTimeout = cmp.Or(o.WriteTimeout, 75*time.Second)
	o.Retries = cmp.Or(o.Retries, 2)
	o.RetryWait = cmp.Or(o.RetryWait, 200*time.Millisecond)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	return o
}

// addresses checks the options and gives the addresses to ask.
func (o Options) addresses() ([]*url.URL, error) {
	for name, d := range map[string]time.Duration{"ConnectTimeout": o.ConnectTimeout, "ReadTimeout": o.ReadTimeout,
		"WriteTimeout": o.WriteTimeout, "RetryWait": o.RetryWait} {
		if d < 0 {
			return nil, fmt.Errorf("option %s is %v: want a positive duration, or 0 for the default", name, d)
		}
	}
	if o.Retries < -1 {
		return nil, fmt.Errorf("option Retries is %d: want a positive number, 0 for the default, or -1 for none", o.Retries)
	}
	if o.Transport != nil && (len(o.Addresses) > 0 || o.TLS != access.TLS{} || !o.Auth.None()) {
		return nil, errors.New("option Transport is set with Addresses, Auth or TLS: want one or the other")
	}
	var out []*url.URL
	for _, list := range o.URLs {
		scheme, hosts, found := strings.Cut(strings.TrimSpace(list), "://")
		if !found || scheme != "http" && scheme != "https" {
			return nil, fmt.Errorf("option URLs: %q: want http://host:port or https://host:port", withoutPassword(list))
		}
		for host := range strings.SplitSeq(hosts, ",") {
			host = strings.TrimPrefix(strings.TrimSpace(host), scheme+"://")
			if strings.Contains(host, "://") {
				return nil, fmt.Errorf("option URLs: %q: want one scheme for all hosts, http:// or https://", withoutPassword(list))
			}
			u, err := url.Parse(scheme + "://" + strings.TrimSuffix(host, "/"))
			if err != nil || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
				return nil, fmt.Errorf("option URLs: %q: want %s://host:port, credentials go into Auth",
					withoutPassword(list), scheme)
			}
			out = append(out, u)
		}
	}
	if len(out) == 0 {
		return nil, errors.New("option URLs is empty: want the web service address of a broker, http://host:8080")
	}
	return out, nil
}
