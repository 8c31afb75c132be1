package connect

import (
	"errors"
	"fmt"
	"strings"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/prometheus/client_golang/prometheus"
)

// ClientOptions returns the options of an ordinary Pulsar client for the cluster. It fails for a simulated cluster.
func (c *Cluster) ClientOptions() (pulsar.ClientOptions, error) {
	if strings.HasPrefix(c.Settings.Ballast.ServiceURL, simulated) {
		return pulsar.ClientOptions{}, errors.New("a simulated cluster accepts no clients; use a real test cluster")
	}
	o := pulsarOptions(c.Settings.Ballast, c.Logger)
	provider, err := o.Auth.Provider()
	if err != nil {
		return pulsar.ClientOptions{}, fmt.Errorf("authentication: %w", err)
	}
	return pulsar.ClientOptions{URL: o.ServiceURL, ListenerName: o.ListenerName, Authentication: provider,
		TLSTrustCertsFilePath: o.TLS.TrustCertsFile, TLSAllowInsecureConnection: o.TLS.AllowInsecure,
		TLSCertificateFile: o.TLS.CertFile, TLSKeyFilePath: o.TLS.KeyFile,
		Logger: log.DefaultNopLogger(), MetricsRegisterer: prometheus.NewRegistry()}, nil
}
