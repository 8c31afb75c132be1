package main

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

// Commands that a page shows reach the cluster of the process that serves it, and tell no secret.
func TestConnectionFlags(t *testing.T) {
	for want, given := range map[string][]settings.Entry{
		"": nil,
		` --admin-service-url https://pulsar:8443 --token "$TOKEN" --tls-trust-cert-path '/etc/my ca.pem' --tls-allow-insecure`: {
			{Key: "webServiceUrl", Text: "https://ada:hunter2@pulsar:8443"}, {Key: "token", Text: "hunter2"},
			{Key: "tlsTrustCertsFilePath", Text: "/etc/my ca.pem"}, {Key: "tlsAllowInsecureConnection", Text: "true"},
			{Key: "ballastLogLevel", Text: "warn"}},
		` --issuer-endpoint https://issuer --key-file "$KEY_FILE"`: {
			{Key: "issuerEndpoint", Text: "https://issuer"}, {Key: "keyFile", Text: "data:application/json;base64,aHVudGVyMg=="},
			{Key: "listenerName", Text: ""}, {Key: "tlsAllowInsecureConnection", Text: "false"}},
		" --service-url 'pulsar://b-0:6650?a=$b'": {{Key: "serviceUrl", Text: "pulsar://b-0:6650?a=$b"}},
	} {
		l, err := connect.Resolve("", settings.Layer{Origin: settings.OriginFlag, Entries: given})
		if err != nil {
			t.Fatal(err)
		}
		if got := connection(l); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
