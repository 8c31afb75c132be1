package dashboard

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
)

func TestUsersOfProxiesAndCertificatesCanBeReadOnly(t *testing.T) {
	logins := map[string]func(*http.Request){
		"proxy": func(r *http.Request) { r.Header.Set("X-User", "bob") },
		"certificate": func(r *http.Request) {
			chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: "bob"}}}
			r.TLS = &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
		},
	}
	for _, c := range []struct {
		operators []string
		method    string
		want      int
	}{
		{nil, http.MethodPost, http.StatusOK},
		{[]string{"alice", "bob"}, http.MethodPost, http.StatusOK},
		{[]string{"alice"}, http.MethodGet, http.StatusOK},
		{[]string{"alice"}, http.MethodPost, http.StatusForbidden},
		{[]string{"alice"}, http.MethodDelete, http.StatusForbidden},
	} {
		a := Access{Header: "X-User", Proxies: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}, Operators: c.operators}
		for name, login := range logins {
			r, w := httptest.NewRequest(c.method, prefix+"/commands", nil), httptest.NewRecorder()
			login(r)
			a.guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, r)
			if w.Code != c.want {
				t.Errorf("%s, %+v: status %d", name, c, w.Code)
			}
		}
	}
}

func TestARevokedTokenGainsNothingOnLoopback(t *testing.T) {
	a, r := Access{Operators: []string{"alice"}}, httptest.NewRequest("POST", "http://localhost/api/v1/pause", nil)
	r.RemoteAddr = "127.0.0.1:5000"
	_, anonymous := a.who(r)
	r.Header.Set("Authorization", "Bearer revoked")
	if _, revoked := a.who(r); revoked || !anonymous {
		t.Errorf("admitted with a revoked token: %v; without a login: %v", revoked, anonymous)
	}
}
