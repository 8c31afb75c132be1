package webclient

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/apache/pulsar-client-go/pulsar/auth"
)

// newTransport connects, secures and authenticates each request, also the ones that redirects lead to.
func newTransport(o Options, p auth.Provider) (http.RoundTripper, *renewingTransport, error) {
	config, err := o.TLS.Config()
	if err != nil {
		return nil, nil, err
	}
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.TLSClientConfig = config
	t.MaxIdleConns, t.MaxIdleConnsPerHost = 0, 8 // with a total limit, a large cluster is dialed for every request
	t.IdleConnTimeout = 30 * time.Second
	dialer := &net.Dialer{Timeout: o.ConnectTimeout, KeepAlive: 15 * time.Second}
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if instead, ok := o.Addresses[address]; ok {
			address = instead
		}
		return dialer.DialContext(ctx, network, address)
	}
	if len(o.Addresses) > 0 {
		t.Proxy = nil // a proxy would be asked for the address that cannot be reached
	}
	own := &renewingTransport{caFile: o.TLS.TrustCertsFile, logger: o.Logger, current: t}
	if p != nil && p.Name() == "tls" {
		renewClientCertificate(config, p.GetTLSCertificate, o.Logger)
		return own, own, nil
	}
	if o.TLS.CertFile != "" {
		renewClientCertificate(config, func() (*tls.Certificate, error) {
			cert, err := tls.LoadX509KeyPair(o.TLS.CertFile, o.TLS.KeyFile)
			return &cert, err
		}, o.Logger)
	}
	if p == nil {
		return own, own, nil
	}
	if err := p.WithTransport(own); err != nil {
		return nil, nil, fmt.Errorf("option Auth.%s: %w", o.Auth, err)
	}
	return p, own, nil
}

// maxRedirects is how often a request may be sent on. A healthy cluster sends it on once, to the owner or the leader.
const maxRedirects = 5

// redirectGuard keeps redirects within bounds: not for ever, and credentials never from https to http.
type redirectGuard struct{ next http.RoundTripper }

func (g redirectGuard) RoundTrip(r *http.Request) (*http.Response, error) {
	hops := 0
	for at := r; at.Response != nil; at = at.Response.Request {
		hops++
		if at.URL.Scheme == "http" && at.Response.Request.URL.Scheme == "https" {
			return nil, redirectError(r, "redirected from https to http")
		}
		if at.Method != at.Response.Request.Method {
			return nil, redirectError(r, fmt.Sprintf("redirected with %d, which makes a %s of a %s", at.Response.StatusCode,
				at.Method, at.Response.Request.Method))
		}
	}
	if hops > maxRedirects {
		return nil, redirectError(r, fmt.Sprintf("redirected %d times", hops))
	}
	return g.next.RoundTrip(r)
}

func redirectError(r *http.Request, reason string) *Error {
	return &Error{Method: r.Method, URL: Plain(r.URL.String()), Kind: Redirects, Reason: reason, Temporary: true,
		unsent: true}
}

// maxAnswer is how long an answer may be, in bytes, unless its request says otherwise.
const maxAnswer = 16 << 20

// bounded fails when an answer is longer than is allowed.
type bounded struct {
	io.Reader
	left, limit int64
}

func (b *bounded) Read(p []byte) (int, error) {
	if b.left < 0 {
		return 0, AnswerError("more than %d bytes", b.limit)
	}
	if int64(len(p)) > b.left+1 {
		p = p[:b.left+1]
	}
	n, err := b.Reader.Read(p)
	if b.left -= int64(n); b.left < 0 {
		return n, AnswerError("more than %d bytes", b.limit)
	}
	return n, err
}

// intercepted implements Options.Intercept.
type intercepted struct {
	handle func(*http.Request, http.RoundTripper) (*http.Response, error)
	next   http.RoundTripper
}

func (t intercepted) RoundTrip(r *http.Request) (*http.Response, error) { return t.handle(r, t.next) }
