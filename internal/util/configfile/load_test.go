package configfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/ballast-lb/ballast/balance/settings"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestFormsAreEqual reads the same settings from every form of file.
func TestFormsAreEqual(t *testing.T) {
	want := settings.Defaults()
	want.LoadBalancerEnabled = false
	want.MaxUnloadPercentage = 0.35
	want.MinUnloadMessageThroughput = 1000
	want.LoadBalanceSheddingDelayInSeconds = 9007199254740993
	want.LoadBalancerSheddingExcludedNamespaces = []string{"public/a", "public/b"}
	for name, text := range map[string]string{
		"x.conf": "loadBalancerEnabled=false\nmaxUnloadPercentage = " +
			"0.35\nminUnloadMessageThroughput=1000\nloadBalanceSheddingDelayInSeconds=9007199254740993\n" +
			"loadBalancerSheddingExcludedNamespaces=public/a, public/b\nballastMode=observe\n",
		"x.properties": "loadBalancerEnabled: false\nmaxUnloadPercentage: 0.35\nminUnloadMessageThroughput: " +
			"1000\nloadBalanceSheddingDelayInSeconds: 9007199254740993\nloadBalancerSheddingExcludedNamespaces: " +
			"public/a,\\\n  public/b\nballastMode observe",
		"x.yaml": "loadBalancerEnabled: false\nmaxUnloadPercentage: 0.35\nminUnloadMessageThroughput: " +
			"1e3\nloadBalanceSheddingDelayInSeconds: 9007199254740993\nloadBalancerSheddingExcludedNamespaces:\n  - " +
			"public/a\n  - public/b\nballastMode: observe\n",
		"x.YML": "{loadBalancerEnabled: 'false', maxUnloadPercentage: 0.35, minUnloadMessageThroughput: 1000, " +
			"loadBalanceSheddingDelayInSeconds: 9007199254740993, loadBalancerSheddingExcludedNamespaces: " +
			"'public/a,public/b', ballastMode: observe}",
		"x.json": `{"loadBalancerEnabled":false,"maxUnloadPercentage":0.35,"minUnloadMessageThroughput":1e3,"loadBalanceSheddingDelayInSeconds":9007199254740993,"loadBalancerSheddingExcludedNamespaces":["public/a","public/b"],"ballastMode":"observe"}`,
	} {
		layer, err := File(write(t, name, text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		l, err := settings.Resolve("4.2.4", layer)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if diff := cmp.Diff(want, l.Settings); diff != "" || l.Ballast.BallastMode != "observe" {
			t.Errorf("%s: mode %s (-want +got):\n%s", name, l.Ballast.BallastMode, diff)
		}
	}
}

// TestPulsarsOwnFiles: a broker.conf with every key that Pulsar 2.5 and 4.2 know, most without a value as they are
// shipped, and a client.conf are taken as they are. The addresses and
// certificates in a broker.conf are the broker's own.
func TestPulsarsOwnFiles(t *testing.T) {
	keys, err := os.ReadFile("testdata/broker-keys.conf")
	if err != nil {
		t.Fatal(err)
	}
	set := "\nclusterName=c\nbrokerServicePort=6650\nmaxUnloadPercentage=0.5\n" +
		"tlsTrustCertsFilePath=/broker\nballastMode=observe\n"
	broker, err := File(write(t, "broker.conf", string(keys)+set))
	if err != nil {
		t.Fatal(err)
	}
	client, err := File(write(t, "client.conf",
		"webServiceUrl=http://admin:8080\nbrokerServiceUrl=pulsar://broker:6650\nauthPlugin=\ntlsTrustStoreType=JKS\n"+
			"proxyServiceUrl=\ntlsAllowInsecureConnection=\n"))
	if err != nil {
		t.Fatal(err)
	}
	l, err := settings.Resolve("4.2.4", broker, client)
	if err != nil {
		t.Fatal(err)
	}
	want := settings.Defaults()
	want.MaxUnloadPercentage = 0.5
	if diff := cmp.Diff(want, l.Settings); diff != "" || l.Ballast.BallastMode != "observe" {
		t.Errorf("mode %s (-want +got):\n%s", l.Ballast.BallastMode, diff)
	}
	if b := l.Ballast; b.ServiceURL != "pulsar://broker:6650" || b.WebServiceURL != "http://admin:8080" ||
		b.TLSTrustCertsFilePath != "" {
		t.Errorf("connection %+v", b)
	}
}

func TestBadFiles(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"x.toml", "a=1", "unsupported format"},
		{"x.conf", "a=\\u1", "it must be u and four hexadecimal digits"},
		{"x.yaml", "a: [1", "read configuration file"},
		{"x.yaml", "minUnloadMessage: 1\nminUnloadMessage: 2\n", "already defined"},
		{"x.yaml", "- a\n", "read configuration file"},
		{"x.yaml", "loadBalancerEnabled:\n", "loadBalancerEnabled: it has no value"},
		{"x.yaml", "loadBalancer:\n  enabled: true\n", "loadBalancer: it must be a string"},
		{"x.yaml", "ballastRepairs: [[a]]\n", "ballastRepairs: it must be a string"},
		{"x.yaml", "ballastRepairs: ['a,b']\n", `list item "a,b" must not contain a comma`},
		{"x.json", `{"a":1}{}`, "there is more after the JSON object"},
		{"x.json", `{"a":1,"a":2}`, `key "a" occurs twice`},
		{"x.json", `[1]`, "it must be one JSON object"},
		{"x.json", ``, "EOF"},
	} {
		_, err := File(write(t, c.name, c.text))
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), c.name) {
			t.Errorf("%s %q: %v, want %s", c.name, c.text, err, c.want)
		}
	}
	for _, name := range []string{"missing.conf", "missing.yaml"} {
		if _, err := File(filepath.Join(t.TempDir(), name)); err == nil ||
			!strings.Contains(err.Error(), "read configuration file") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
