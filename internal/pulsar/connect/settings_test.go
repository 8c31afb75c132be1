package connect

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
)

// A client certificate authenticates when nothing else does; beside a token it is the transport's.
func TestClientCertificate(t *testing.T) {
	for _, c := range []struct {
		token                string
		authCert, transports string
	}{{"", "cert.pem", ""}, {"secret", "", "cert.pem"}} {
		b := settings.DefaultBallast()
		b.Token, b.TLSCertFile, b.TLSKeyFile = c.token, "cert.pem", "key.pem"
		p := pulsarOptions(b, nil)
		a, err := AdminOptions(b)
		if err != nil {
			t.Fatal(err)
		}
		for _, got := range []struct{ where, auth, transport string }{
			{"topics", p.Auth.CertFile, p.TLS.CertFile}, {"admin", a.Auth.CertFile, a.TLS.CertFile}} {
			if got.auth != c.authCert || got.transport != c.transports {
				t.Errorf("%s with token %q: the certificate authenticates as %q and is the transport's as %q, want %q and %q",
					got.where, c.token, got.auth, got.transport, c.authCert, c.transports)
			}
		}
	}
}

func TestPlansAlthoughTheClusterDoesNotShed(t *testing.T) {
	off := map[string]string{"loadBalancerEnabled": "false", "loadBalancerSheddingEnabled": "false"}
	l, err := settings.Resolve("4.2.4", settings.ClusterLayer("cluster", off))
	if err != nil {
		t.Fatal(err)
	}
	planAnyway(l)
	if !l.Settings.LoadBalancerEnabled || !l.Settings.LoadBalancerSheddingEnabled {
		t.Error("what the cluster switched off for itself keeps Ballast from planning")
	}
	own := settings.Layer{Origin: settings.OriginFlag,
		Entries: []settings.Entry{{Key: "loadBalancerSheddingEnabled", Text: "false"}}}
	if l, err = settings.Resolve("4.2.4", settings.ClusterLayer("cluster", off), own); err != nil {
		t.Fatal(err)
	}
	if planAnyway(l); l.Settings.LoadBalancerSheddingEnabled {
		t.Error("what the operator of Ballast switched off is on")
	}
}
