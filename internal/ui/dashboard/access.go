package dashboard

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// Access says who may see the pages and give commands, besides whoever is on this machine. The zero value lets nobody
// else in.
type Access struct {
	TokenFile string         // a line each "name:token"; read at every request, so that it may change
	Header    string         // in which Proxies say who somebody is, as X-Forwarded-User
	Proxies   []netip.Prefix // whose header is believed
	Operators []string       // the users who may change anything; empty = all
}

type whoKey struct{}

// whoAsks is the name of whoever sent a request; "" = somebody on this machine.
func whoAsks(ctx context.Context) string {
	name, _ := ctx.Value(whoKey{}).(string)
	return name
}

// guard lets through who may come in.
func (a Access) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, ok := a.who(r)
		if !ok {
			a.refuse(w)
			return
		}
		if a.readOnly(name) && !onlyReads(r) {
			refuseChange(w, name)
			return
		}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), whoKey{}, name)))
	})
}

func (a Access) refuse(w http.ResponseWriter) {
	status, text := http.StatusForbidden,
		"The dashboard accepts only local connections: use kubectl port-forward or ssh -L, and open "+
			"http://localhost:PORT. Set ballastHttpTokenFile to allow remote access."
	if a.TokenFile != "" {
		w.Header().Set("WWW-Authenticate", `Basic realm="Ballast: your name and token"`)
		status, text = http.StatusUnauthorized,
			"Authentication required: enter your token as the password, or send Authorization: Bearer TOKEN."
	}
	http.Error(w, text, status)
}

// who is the name of whoever sent a request.
func (a Access) who(r *http.Request) (name string, ok bool) {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return "", false
	}
	address := from.Addr().Unmap()
	if a.Header != "" {
		for _, p := range a.Proxies {
			if name := r.Header.Get(a.Header); name != "" && p.Contains(address) {
				return name, true
			}
		}
	}
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		return cmp.Or(r.TLS.PeerCertificates[0].Subject.CommonName, "client certificate"), true
	}
	if name, ok := a.token(r); ok {
		return name, true
	}
	if len(a.Operators) > 0 && r.Header.Get("Authorization") != "" {
		return "", false // behind a port-forward, a revoked read-only token would otherwise gain all rights
	}
	return "", address.IsLoopback() && loopbackName(r.Host) && !forwarded(r)
}

// forwarded says whether somebody else's request came through a proxy on this machine.
func forwarded(r *http.Request) bool {
	return r.Header.Get("X-Forwarded-For") != "" || r.Header.Get("Forwarded") != ""
}

// token finds the token of a request in the file: a browser sends it as a password.
func (a Access) token(r *http.Request) (name string, ok bool) {
	_, given, basic := r.BasicAuth()
	if !basic {
		given, ok = strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		if !ok {
			return "", false
		}
	}
	if a.TokenFile == "" || given == "" {
		return "", false
	}
	users, _ := readTokens(a.TokenFile) // Check reports invalid lines at startup
	name, ok = users[sha256.Sum256([]byte(given))]
	return name, ok
}

// Check says what is wrong with the file of tokens.
func (a Access) Check() error {
	if a.TokenFile == "" {
		return nil
	}
	if _, err := readTokens(a.TokenFile); err != nil {
		return fmt.Errorf("ballastHttpTokenFile: %w", err)
	}
	return nil
}

// loopbackName says whether a name leads to this machine whoever looks it up: another site's page that makes its own
// name point here has another one.
func loopbackName(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return host == "localhost" || err == nil && ip.IsLoopback()
}
