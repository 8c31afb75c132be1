package webclient

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"os"
	"sync"

	"github.com/ballast-lb/ballast/topics/access"
)

// renewingTransport replaces its connection pool when the CA file changes. crypto/tls has no callback for root CAs
// short of replacing certificate verification altogether.
type renewingTransport struct {
	caFile string // "" = the system's CAs
	logger *slog.Logger

	mu      sync.Mutex
	loaded  os.FileInfo // of caFile
	current *http.Transport
}

func (t *renewingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.transport().RoundTrip(r)
}

func (t *renewingTransport) CloseIdleConnections() { t.transport().CloseIdleConnections() }

func (t *renewingTransport) transport() *http.Transport {
	if t.caFile == "" {
		return t.current
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	info, err := os.Stat(t.caFile)
	if err != nil || !info.Mode().IsRegular() ||
		os.SameFile(info, t.loaded) && info.ModTime().Equal(t.loaded.ModTime()) && info.Size() == t.loaded.Size() {
		return t.current
	}
	t.loaded = info
	config, err := access.TLS{TrustCertsFile: t.caFile}.Config()
	if err != nil {
		t.logger.Warn("cannot reload the CA file; keeping the previous CAs", "error", err)
		return t.current
	}
	t.current.CloseIdleConnections()
	t.current = t.current.Clone()
	t.current.TLSNextProto = nil // HTTP/2 gets a new pool too
	t.current.TLSClientConfig.RootCAs = config.RootCAs
	return t.current
}

// renewClientCertificate loads the client certificate for every handshake. While the files are being replaced and do
// not match, the previous certificate is used.
func renewClientCertificate(config *tls.Config, load func() (*tls.Certificate, error), logger *slog.Logger) {
	var mu sync.Mutex
	var last *tls.Certificate
	config.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		mu.Lock()
		defer mu.Unlock()
		switch cert, err := load(); {
		case err == nil:
			last = cert
		case last == nil:
			return nil, err
		default:
			logger.Warn("cannot reload the client certificate; keeping the previous one", "error", err)
		}
		if request.SupportsCertificate(last) != nil {
			return new(tls.Certificate), nil // as crypto/tls does: the server decides whether it needs one
		}
		return last, nil
	}
}
