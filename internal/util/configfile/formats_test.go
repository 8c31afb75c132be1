package configfile

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/settings"
)

const (
	excluded  = "loadBalancerSheddingExcludedNamespaces"
	review    = "ballastReview=true"
	pulsarctl = "contexts:\n  a: {admin-service-url: 'http://a:1'}\nauth-info:\n  a: {clientID: me, token: ''}\n"
)

// variations lists a file, the settings it yields, and part of its warning or, if it yields none, of its error.
var variations = []struct{ name, text, want, message string }{
	{"x.conf", "\ufeff" + review + "\r\n", review, ""},
	{"x.conf", "\xff\xfe" + strings.Join(strings.Split(review, ""), "\x00") + "\x00", review, ""},
	{"x.conf", "\u00a0\u200bballastReview\u00a0=\u00a0true\u200b", review, ""},
	{"x.conf", "# J\xfcrgen\n  ! \xbd\n" + review, review, ""},
	{"x.conf", review + "\nclientId=J\xfcrgen", "", "line 2 has another text encoding"},
	{"x.conf", "; note\n// ballastMode=govern\n" + review, review, ""},
	{"x.env", "PULSAR_MEM=-Xmx1g\nPULSAR_PREFIX_" + review, review, ""},
	{"x.conf", `listenerName=\ud83d\ude00`, "listenerName=😀", ""},
	{"x.conf", "maxUnloadPercentage=0.5d", "maxUnloadPercentage=0.5", ""},
	{"x.conf", "[main]\n" + review, review, "section headers"},
	{"x.conf", "colour=red\n" + review, review, `x.conf:1: unknown key "colour"`},
	{"x.conf", "eyJ.hunter2\n" + review, review, "x.conf:1: the key on this line"},
	{"x.conf", "ballastReview=false\n" + review, review, "set twice"},
	{"x.conf", "ballastMode\n" + review, review, "has no value"},
	{"x.conf", "ballastVia=channel\n" + review, "", `unknown key "ballastVia"`},
	{"x.conf", "tlsTrustStorePath=a.jks\n" + review, review, "key stores are not read"},
	{"x.conf", "clusterName=c\ntoken=hunter2\n" + review, review, "token is ignored"},
	{"x.conf", "authParams=me:hunter2 #1", "authParams=***", "inline comment"},
	{"x.conf", "adminUrl=http://me:hunter2@a:1", "webServiceUrl=http://***@a:1", ""},
	{"x.conf", "serviceUrl=http://a:1", "webServiceUrl=http://a:1", ""},
	{"x.conf", `ballastReview="true"`, "", "in quotes"},
	{"x.conf", `"ballastReview"=true`, "", "in quotes"},
	{"x.conf", "token='hunter2'", "", "in quotes"},
	{"x.conf", "token=hunter2 // prod", "", "inline comment"},
	{"x.conf", excluded + "=a/b # stays", "", "inline comment"},
	{"x.conf", excluded + "=a/b#stays", "", "not a namespace"},
	{"x.conf", excluded + `=["a/b"]`, "", "not a namespace"},
	{"x.conf", excluded + "=a/b;a/c", "", "not a namespace"},
	{"x.conf", excluded + "=a/b,\n  a/c", "", "x.conf:2: expected key=value"},
	{"x.conf", excluded + ":\n  - a/c", "", "x.conf:2: expected key=value"},
	{"x.conf", "export " + review, "", "ballastReview would be read as part"},
	{"x.conf", "export BALLAST_REVIEW=true", "", "BALLAST_REVIEW would be read as part"},
	{"x.conf", "tokenFile=/a/b" + review, "", "ballastReview would be read as part"},
	{"x.conf", "statusFilePath=/a/\\\n" + review, "", "ballastReview would be read as part"},
	{"x.conf", "lookupPropertyPrefix=a " + review, "", "ballastReview would be read as part"},
	{"x.conf", "review=true", "", "did you mean ballastReview"},
	{"x.conf", "BALLAST_REVIEW=true", "", "did you mean ballastReview"},
	{"x.conf", strings.Repeat("a=1\n", maxEntries+1), "", "at most 5000"},
	{"x.conf", `{"ballastReview": true}`, review, ""},
	{"x.json", "\ufeff" + `{"ballastReview": true}`, review, ""},
	{"x.json", "{\n// note\n}", "", "line 2"},
	{"x.json", `{"dispatchThrottlingRatePerTopicInMsg":"9","minUnloadMessage":"7"}`, "minUnloadMessage=7", ""},
	{"x.json", `{"minUnloadMessage":1e999}`, "", "whole number"},
	{"dynamic", "dispatchThrottlingRatePerTopicInMsg    9\nminUnloadMessage    7\n", "minUnloadMessage=7", ""},
	{"x.yaml", "---\n---\nballastReview: 'true' # note\n---\n# end\n", review, ""},
	{"x.yaml", "ballastMode: govern\n---\nballastReview: true", "", "line 2: a second YAML document"},
	{"x.yaml", "minUnloadMessage: 010\nclientId: 1e3", "minUnloadMessage=10 clientId=1e3", ""},
	{"x.yaml", "ballastReview: 'true'# note", review, ""},
	{"x.yaml", excluded + ": [a/b]# note", excluded + "=a/b", ""},
	{"x.yaml", `clientId: "a\'b"`, "clientId=a'b", ""},
	{"x.yaml", "a: 1\nb:2\n\nc: 3", "", "line 2: could not find"},
	{"x.yaml", "a:\u00a0b\nc: d", "", "line 1 has a no-break space"},
	{"x.json", "```json\n{}\n```", "", "Markdown fence"},
	{"x.yaml", "a=hunter2", "", "expected a mapping"},
	{"x.yaml", "token: !hunter2", "", "YAML tag"},
	{"x.yaml", "colour: red", "", "unknown key"},
	{"x.yaml", excluded + ": |\n  a/b\n  a/c", "", "not a namespace"},
	{"x.yaml", "proxy: {configData: {minUnloadMessage: 1}}\nbroker:\n  replicaCount: 3\n  configData:\n" +
		"    PULSAR_MEM: -Xmx1g\n    PULSAR_PREFIX_minUnloadMessage: '7'", "minUnloadMessage=7", ""},
	{"x.yaml", "affinity: {}\npulsar: {broker: {configData: {minUnloadMessage: '7'}}}", "minUnloadMessage=7", ""},
	{"x.yaml", "broker: {port: 1}\nbus: {broker: {configData: {minUnloadMessage: 7}}}", "minUnloadMessage=7", ""},
	{"x.yaml", "a: &a {broker: {configData: {}}}\nb: *a", "", "both a and b"},
	{"x.yaml", "ballastReview: true\npulsar: {broker: {configData: {}}}", "", "outside pulsar"},
	{"x.yaml", "affinity: {}\npulsar: {broker: {replicaCount: 3}}", "", "need a broker.configData"},
	{"x.yaml", "kind: ConfigMap\ndata: {minUnloadMessage: '7', pluginKey: x}", "minUnloadMessage=7", ""},
	{"x.yaml", "ballastReview: true\nconfigData: {}", "", "outside configData"},
	{"config", pulsarctl + "current-context: a", "webServiceUrl=http://a:1 clientId=me", ""},
	{"config", pulsarctl + "current-context: b", "", `is "b": pulsarctl's configuration has a`},
	{"config", pulsarctl, "", "no current-context"},
}

func resolveFile(t *testing.T, name, text string) (*settings.Layered, error) {
	layer, err := File(write(t, name, text))
	if err != nil {
		return nil, err
	}
	return settings.Resolve("4.2.4", layer)
}

func TestVariations(t *testing.T) {
	for _, c := range variations {
		var set []string
		l, err := resolveFile(t, c.name, c.text)
		message := fmt.Sprint(err)
		if err == nil {
			for _, v := range l.Values() {
				if v.Origin == settings.OriginFile {
					set = append(set, v.Key.Name+"="+v.Text)
				}
			}
			message = strings.Trim(fmt.Sprint(l.Notes), "[]")
		}
		if strings.Join(set, " ") != c.want || (err != nil) != (c.want == "") || (message == "") != (c.message == "") ||
			!strings.Contains(message, c.message) || strings.Contains(message, "hunter2") {
			t.Errorf("%s %.80q: sets %q with %q; want %q with %q", c.name, c.text, set, message, c.want, c.message)
		}
	}
}

// The runtime configuration of a real broker gives the same settings from a file as from the admin API.
func TestRuntimeConfigurationDumps(t *testing.T) {
	raw, err := os.ReadFile("../../../balance/settings/testdata/runtime_config.json")
	var runtime map[string]string
	if err != nil || json.Unmarshal(raw, &runtime) != nil {
		t.Fatal("cannot read the fixture", err)
	}
	runtime["loadBalancerOverrideBrokerNicSpeedGbps"], runtime[excluded] = "Optional[2.5]", "[a/b, a/c]"
	runtime["loadBalancerKeyOfTheFuture"], runtime["statusFilePath"] = "1", `C:\users\`
	want, err := settings.Resolve("4.2.4", settings.ClusterLayer("", runtime))
	if err != nil {
		t.Fatal(err)
	}
	raw, _ = json.Marshal(runtime)
	var plain, quoted strings.Builder
	for key, value := range runtime {
		fmt.Fprintln(&plain, key+"    "+value)
		fmt.Fprintf(&quoted, "%q\n", key+"    "+value)
	}
	for _, text := range []string{string(raw), plain.String(), quoted.String()} {
		for _, name := range []string{"x.txt", "x.conf", "x.json", "x.yaml"} {
			if got, err := resolveFile(t, name, text); err != nil {
				t.Errorf("%s %.40q: %v", name, text, err)
			} else if diff := cmp.Diff(want.Settings, got.Settings); diff != "" || len(got.Notes) > 0 {
				t.Errorf("%s %.40q: %v\n%s", name, text, got.Notes, diff)
			}
		}
	}
}

func TestEmptyFileWarns(t *testing.T) {
	if l, err := resolveFile(t, "x.conf", "\n"); err != nil || len(l.Notes) != 1 || l.Notes[0].Code != "EMPTY_FILE" {
		t.Errorf("%v, %v", l, err)
	}
}

func TestPulsarKeysAreSorted(t *testing.T) {
	if !slices.IsSorted(pulsarKeys) {
		t.Error("pulsar-keys.txt must be in byte order")
	}
}

func TestCapacities(t *testing.T) {
	want := map[string]load.Capacity{"b1:8080": {BandwidthIn: 1e6}, "*": {CPU: 400}}
	for name, text := range map[string]string{
		"x.json": "\ufeff" + `{"b1:8080": {"bandwidthIn": 1e6}, "*": {"CPU": "400", "memory": null}}`,
		"x.yml":  "b1:8080: {bandwidthIn: 1000000}\n'*': {cpu: 400}# four cores",
		"x.yaml": "b1:8080:\r\n  bandwidthIn: 1000000 # 1 Gbit/s\r\n'*': {cpu: 400}",
	} {
		if got, err := Capacities(write(t, name, text)); !cmp.Equal(got, want) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	for text, want := range map[string]string{
		`{"*": {}, "*": {}}`:           "occurs twice",
		`{"*": {"cpu": 1, "CPU": 2}}`:  "occurs twice",
		`{"*": {}} {"b:1": {}}`:        "second object",
		`{"b1": {}}`:                   "not a broker id",
		`{"http://b1:8080": {}}`:       "not a broker id",
		`{"*": {"nic": 1}}`:            `unknown field "nic"`,
		`{"*": {"cpu": -1}}`:           "non-negative",
		`{"*": {"cpu": "NaN"}}`:        "non-negative",
		`{"*": {"bandwidthIn": "1G"}}`: "kbit/s",
		`null`:                         "one JSON object",
	} {
		if _, err := Capacities(write(t, "x.json", text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

func TestZoneOverrides(t *testing.T) {
	want := Overrides{Zones: map[string]string{"b1:8080": "01", "b2:8080": "no", "b3:8080": "eu west"},
		Capacities: map[string]load.Capacity{"*": {CPU: 400}, "b2:8080": {CPU: 200}}}
	for name, text := range map[string]string{
		"x.json": `{"*": {"cpu": 400}, "b1:8080": {"zone": "01"}, "b2:8080": {"Zone": "no", "cpu": 200},
			"b3:8080": {"zone": " eu west "}, "b4:8080": {"zone": null}}`,
		"x.yaml": "'*': {cpu: 400}\nb1:8080: {zone: 01}\nb2:8080:\n  zone: no\n  cpu: 200\nb3:8080:\n  zone: eu west\n" +
			"b4:8080:\n  zone:\n",
	} {
		if got, err := ReadOverrides(write(t, name, text)); !cmp.Equal(got, want) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	for text, want := range map[string]string{
		`{"*": {"zone": "a"}}`:                "cannot be a default",
		`{"b:1": {"zone": "a", "ZONE": "b"}}`: "occurs twice",
		`{"b:1": {"zone": ["a"]}}`:            "one name",
		`{"b:1": {"zone": "a\u200b"}}`:        "invisible",
		`{"b:1": {"zone": "a\u001b[2J"}}`:     "invisible",
		`{"b:1": {"rack": "a"}}`:              "or zone",
	} {
		if _, err := ReadOverrides(write(t, "x.json", text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

func FuzzErrorsNameTheFile(f *testing.F) {
	for _, c := range variations {
		f.Add(c.text[:min(len(c.text), 200)])
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, name := range []string{"x.conf", "x.yaml", "x.json"} {
			layer, err := parse(name, text)
			if err == nil {
				_, err = settings.Resolve("", layer)
			}
			if err != nil && !strings.Contains(err.Error(), name) {
				t.Errorf("%s: %v", name, err)
			}
			overrides, _ := parseOverrides(name, text)
			for id, c := range overrides.Capacities {
				if !(min(c.CPU, c.Memory, c.DirectMemory, c.BandwidthIn, c.BandwidthOut) >= 0) {
					t.Errorf("%s: %+v", id, c)
				}
			}
		}
	})
}

// Whatever precedes it, a setting on its own line takes effect or the file is rejected.
func FuzzSettingIsNeverDropped(f *testing.F) {
	for _, c := range variations {
		f.Add(c.text[:min(len(c.text), 200)])
	}
	f.Add("!!null")
	f.Add("a=Optional.empty\n;\\")
	f.Fuzz(func(t *testing.T, before string) {
		for _, name := range []string{"x.conf", "x.yaml"} {
			layer, err := parse(name, before+"\nballastReview: true\n")
			if err != nil {
				continue
			}
			if l, err := settings.Resolve("", layer); err == nil && !l.Ballast.BallastReview {
				t.Errorf("%s: ballastReview was dropped", name)
			}
		}
	})
}
