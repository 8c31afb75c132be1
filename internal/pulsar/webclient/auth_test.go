package webclient_test

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
	"github.com/ballast-lb/ballast/internal/util/testcert"
	"github.com/ballast-lb/ballast/topics/access"
)

func pemOf(s *httptest.Server) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
}

func TestOAuth2(t *testing.T) {
	issuer := fake.New(t)
	issuer.On("GET /.well-known/openid-configuration", func(w http.ResponseWriter, r *http.Request) {
		fake.Text(200, fmt.Sprintf(`{"token_endpoint":%q}`, issuer.URL+"/token"))(w, r)
	})
	issuer.On("POST /token", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fake.Text(200, `{"access_token":"a.b.c","token_type":"Bearer","expires_in":3600}`)(w, r)
	})
	key := filepath.Join(t.TempDir(), "key.json")
	if err := os.WriteFile(key,
		fmt.Appendf(nil, `{"type":"client_credentials","client_id":"me","client_secret":"hunter2","issuer_url":%q}`,
			issuer.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	var got atomic.Value
	f := fake.New(t).On("GET /admin/v2/brokers", func(w http.ResponseWriter, r *http.Request) {
		got.Store(r.Header.Get("Authorization"))
		fake.Text(200, `["b:1"]`)(w, r)
	})
	o := webclient.Options{Auth: access.Auth{OAuth2: access.OAuth2{IssuerURL: issuer.URL, ClientID: "me",
		Audience: "urn:pulsar", Scope: "all", KeyFile: key}}}
	client := newClient(t, o, f.URL)
	if ids, err := client.brokers(t.Context()); err != nil || len(ids) != 1 || got.Load() != "Bearer a.b.c" {
		t.Errorf("%v, %v, %v", ids, err, got.Load())
	}
	if asked := strings.Join(issuer.Requests(), "\n"); !strings.Contains(asked, "audience=urn%3Apulsar") ||
		!strings.Contains(asked, "scope=all") {
		t.Errorf("the issuer was asked:\n%s", asked)
	}
	http.DefaultClient.CloseIdleConnections() // the library's own
	issuer.On("POST /token", fake.Text(401, `{"error":"invalid_client"}`))
	o.URLs = []string{f.URL}
	refused, err := webclient.New(o)
	if err == nil {
		_, err = asker{refused}.brokers(t.Context())
		_ = refused.Close()
	}
	if err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a client that the issuer refuses: %v", err)
	}
	http.DefaultClient.CloseIdleConnections()
}

func TestMutualTLSAcrossRenewals(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tls.pem")
	var server atomic.Pointer[tls.Config]
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		fake.Text(200, fmt.Sprintf("[%q]", r.TLS.PeerCertificates[0].Subject.CommonName+":1"))(w, r)
	}))
	s.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return server.Load(), nil }}
	s.StartTLS()
	t.Cleanup(s.Close)
	trust := access.TLS{TrustCertsFile: file}
	for name, o := range map[string]webclient.Options{
		"authentication": {TLS: trust, Auth: access.Auth{CertFile: file, KeyFile: file}},
		"plugin": {TLS: trust,
			Auth: access.Auth{Plugin: "tls", Params: "tlsCertFile:" + file + ",tlsKeyFile:" + file}},
		"transport": {TLS: access.TLS{TrustCertsFile: file, CertFile: file, KeyFile: file},
			Auth: access.Auth{Token: "x"}},
	} {
		server.Store(testcert.Write(t, file, "old"))
		client := newClient(t, o, s.URL)
		expect := func(want string) {
			t.Helper()
			if ids, err := client.brokers(t.Context()); err != nil || len(ids) != 1 || ids[0] != want {
				t.Errorf("%s: %v, %v; want %s", name, ids, err, want)
			}
		}
		expect("old:1")
		server.Store(testcert.Write(t, file, "new"))
		expect("new:1")
		if err := os.Truncate(file, 0); err != nil { // the middle of a renewal
			t.Fatal(err)
		}
		expect("new:1")
	}
	server.Store(testcert.Write(t, file, "server"))
	_, err := newClient(t, webclient.Options{TLS: trust, Retries: -1}, s.URL).brokers(t.Context())
	checkError(t, err, webclient.Unreachable, true, true)
}
