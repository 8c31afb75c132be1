package connect_test

import (
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

// Broker ids have the plain port, while https requests and redirects use the TLS port.
func TestBrokerIDsOverTLS(t *testing.T) {
	f := fake.New(t)
	server := httptest.NewTLSServer(f)
	defer server.Close()
	at := server.Listener.Addr().String()
	for path, answer := range map[string]string{
		"": `["a.invalid:8080","b.invalid:8080"]`, "/version": "4.2.4", "/leaderBroker": `{"brokerId":"a.invalid:8080"}`,
		"/configuration/runtime": `{"clusterName":"c","webServicePort":"Optional[8080]",` +
			`"webServicePortTls":"Optional[8443]"}`,
	} {
		f.On("GET /admin/v2/brokers"+path, fake.Text(200, answer))
	}
	f.On("GET /admin/v2/namespaces/t/ns"+wholeRange+"/topicHashPositions", fake.Redirect("https://b.invalid:8443"))
	c, err := connect.To(t.Context(), connect.Options{Logger: slog.New(slog.DiscardHandler),
		Layers: []settings.Layer{connect.Given(map[string]string{"webServiceUrl": server.URL,
			"serviceUrl": "pulsar+ssl://" + f.ID(), "tlsAllowInsecureConnection": "true",
			"ballastBrokerAddresses": "a.invalid:8080=" + at + ",b.invalid:8080=" + at}, "test")}})
	must(t, err)
	defer c.Close()
	owner, err := c.Admin.OwnerOf(t.Context(), "t/ns"+wholeRange)
	if asked := strings.Join(f.Requests(), "\n"); err != nil || owner != "b.invalid:8080" ||
		strings.Contains(asked, "load-report") {
		t.Errorf("owner %q, %v, after:\n%s", owner, err, asked)
	}
}
