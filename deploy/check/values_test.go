package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"
)

func settingsOf(t *testing.T, o objects) (settings map[string]string) {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(as[corev1.ConfigMap](t, o).Data["ballast.yaml"]), &settings); err != nil {
		t.Fatal(err)
	}
	return settings
}

func TestValuesBecomeSettings(t *testing.T) {
	for _, c := range []struct{ values, key, want string }{
		{`tls: {enabled: true}`, "webServiceUrl", "https://pulsar-broker:8443"},
		{`{tls: {enabled: true}, pulsar: {release: prod}}`, "serviceUrl", "pulsar+ssl://prod-pulsar-broker:6651"},
		{`{tls: {enabled: true}, pulsar: {serviceUrl: "pulsar://a:6650,b:6650"}}`, "serviceUrl",
			"pulsar+ssl://a:6651,b:6651"},
		{`{tls: {enabled: true}, pulsar: {webServiceUrl: "https://a:8080"}}`, "webServiceUrl", "https://a:8080"},
		{`ballast: {configData: {k: 1000000}}`, "k", "1000000"},
		{`ballast: {configData: {k: 0.25}}`, "k", "0.25"},
		{`ballast: {configData: {k: false}}`, "k", "false"},
		{`ballast: {configData: {k: [a/b, c/d]}}`, "k", "a/b,c/d"},
		{`ballast: {configData: {k: "a\"\n#b"}}`, "k", "a\"\n#b"},
		{`ballast: {configData: {serviceUrl: "pulsar://a:1"}}`, "serviceUrl", "pulsar://a:1"},
		{`ballast: {autoDrain: {enabled: true}}`, "ballastKubeAutoDrain", "true"},
		{`ballast: {rollout: {enabled: true, statefulSet: old}}`, "ballastKubeStatefulSets", "pulsar/old"},
		{`{ballast: {autoDrain: {enabled: true}}, pulsar: {statefulSets: [a, x/b]}}`, "ballastKubeStatefulSets",
			"pulsar/a,x/b"},
	} {
		if got := settingsOf(t, render(t, "ballast", c.values))[c.key]; got != c.want {
			t.Errorf("%s: %s is %q, want %q", c.values, c.key, got, c.want)
		}
	}
}

func TestImageTags(t *testing.T) {
	for tag, want := range map[string]string{`2651500`: "2651500", `7`: "7", `"1.10"`: "1.10",
		`"1234e56"`: "1234e56", `123456789012`: "123456789012", `v1`: "v1"} {
		pod := as[appsv1.Deployment](t, render(t, "ballast", "images: {ballast: {tag: "+tag+"}}")).Spec.Template.Spec
		if got := pod.Containers[0].Image; got != "ballast:"+want {
			t.Errorf("tag %s gives the image %s", tag, got)
		}
	}
}

func TestBadValuesAreRejected(t *testing.T) {
	for values, want := range map[string]string{
		`{tls: {enabled: true}, pulsar: {webServiceUrl: "http://a:80"}}`: "use the https:// address",
		`auth: {authentication: {enabled: true, provider: mtls}}`:        "set tls.enabled=true",
		`auth: {authentication: {enabled: true, provider: oauth2}}`:      "oauth2.issuerUrl is empty",
		`ballast: {autodrain: {enabled: true}}`:                          "autodrain",
		`ballast: {autoDrain: {enabled: "false"}}`:                       "boolean",
		`ballast: {configData: {nested: {a: b}}}`:                        "nested",
		`images: {ballast: {tag: 1234e56}}`:                              "put the tag in quotes",
		`images: {ballast: {tag: 1.10}}`:                                 "put the tag in quotes",
		`images: {ballast: {tag: 1.0}}`:                                  "put the tag in quotes",
		`ballast: {rollout: {maxReplicas: 0}}`:                           "maxReplicas",
	} {
		if _, err := templates(t, load(t), "ballast", values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", values, err, want)
		}
	}
}

func TestCredentialFilesAreMounted(t *testing.T) {
	for _, c := range []struct{ auth, key, secret string }{
		{`provider: jwt`, "tokenFile", "prod-token-admin"},
		{`provider: jwt`, "tlsTrustCertsFilePath", "prod-ca-tls"},
		{`provider: jwt`, "ballastHttpCertFile", "web"},
		{`provider: mtls, mtls: {secretName: client}`, "tlsKeyFile", "client"},
		{`provider: oauth2, oauth2: {secretName: key, issuerUrl: "https://issuer.test"}`, "keyFile", "key"},
	} {
		o := render(t, "ballast", `
pulsar: {release: prod}
tls: {enabled: true}
auth: {authentication: {enabled: true, `+c.auth+`}}
ballast:
  configData: {ballastHttpCertFile: /web/tls.crt}
  extraVolumes: [{name: web, secret: {secretName: web}}]
  extraVolumeMounts: [{name: web, mountPath: /web}]`)
		pod, file := as[appsv1.Deployment](t, o).Spec.Template.Spec, settingsOf(t, o)[c.key]
		i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool {
			return v.Secret != nil && v.Secret.SecretName == c.secret
		})
		if i < 0 || !slices.ContainsFunc(pod.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool {
			return m.Name == pod.Volumes[i].Name && strings.HasPrefix(file, m.MountPath+"/")
		}) {
			t.Errorf("%s=%q is not mounted from secret %s:\n%s", c.key, file, c.secret, o["Deployment"])
		}
		if scheme := pod.Containers[0].LivenessProbe.HTTPGet.Scheme; scheme != corev1.URISchemeHTTPS {
			t.Errorf("the probe uses %s with a server certificate", scheme)
		}
	}
}

func TestOnlyBrokerPodsCanBeEvicted(t *testing.T) {
	for feature, want := range map[string]string{
		`autoDrain: {enabled: true}`:               "",
		`rollout: {enabled: true, maxReplicas: 2}`: "create[pods/eviction] [a-0 a-1 b-0 b-1]",
	} {
		writes := ""
		o := render(t, "ballast", `{pulsar: {statefulSets: [a, b]}, ballast: {`+feature+`}}`)
		for _, rule := range as[rbacv1.Role](t, o).Rules {
			for _, verb := range rule.Verbs {
				if !slices.Contains([]string{"get", "list", "watch"}, verb) {
					writes += fmt.Sprint(verb, rule.Resources, rule.ResourceNames)
				}
			}
		}
		if writes != want {
			t.Errorf("%s grants %q, want %q", feature, writes, want)
		}
	}
}

func TestOnlyZonesNeedAClusterRole(t *testing.T) {
	for feature, want := range map[string]string{
		`rollout: {enabled: true}`:                 "",
		`zones: {enabled: true, listNodes: false}`: "",
		`zones: {enabled: true}`:                   "[list] [nodes]",
	} {
		o, granted := render(t, "ballast", `{ballast: {`+feature+`}}`), ""
		if o["ClusterRole"] != "" {
			for _, rule := range as[rbacv1.ClusterRole](t, o).Rules {
				granted += fmt.Sprint(rule.Verbs, rule.Resources)
			}
		}
		if granted != want || settingsOf(t, o)["ballastKubeStatefulSets"] == "" {
			t.Errorf("%s grants %q, want %q; the settings are %v", feature, granted, want, settingsOf(t, o))
		}
	}
}

func TestUnreadyPodsDoNotBlockNodeDrains(t *testing.T) {
	if budget := render(t, "ballast", "")["PodDisruptionBudget"]; !strings.Contains(budget, "AlwaysAllow") {
		t.Errorf("the budget is\n%s", budget)
	}
}

// helm upgrade --reuse-values renders new templates with the old chart's defaults.
func TestUpgradeReusingReleasedValues(t *testing.T) {
	for _, release := range []string{"bab1f17", "26515f0", "e9ddb15a", "489eabfd"} {
		t.Run(release, func(t *testing.T) { rendersWithDefaults(t, "testdata/values-"+release+".yaml") })
	}
}

func TestChartAndImageHaveOneVersion(t *testing.T) {
	if m := load(t).Metadata; m.Version != m.AppVersion || m.Validate() != nil {
		t.Errorf("version %q, appVersion %q: %v", m.Version, m.AppVersion, m.Validate())
	}
}

func rendersWithDefaults(t *testing.T, file string) {
	c := load(t)
	var err error
	if c.Values, err = common.ReadValuesFile(file); err != nil {
		t.Fatal(err)
	}
	files, err := templates(t, c, "ballast", `{tls: {enabled: true}, auth: {authentication: {enabled: true}},
  ballast: {rollout: {enabled: true}, serviceMonitor: {enabled: true}}}`)
	if err != nil {
		t.Fatal(err)
	}
	got := settingsOf(t, parse(t, files))
	if got["webServiceUrl"] != "https://pulsar-broker:8443" || got["tokenFile"] == "" {
		t.Errorf("the settings are %v", got)
	}
}

func TestSchemaAcceptsWhatTheReleasedChartRendered(t *testing.T) {
	o := render(t, "ballast", `
x-team: &team {team: messaging}
tls: {enabled: "true"} # as from --set-string
images: {ballast: {pullPolicy: ""}}
ballast: {annotations: *team, tolerations: {}, nodeSelector: [], rollout: {enabled: "true"}}`)
	if got := settingsOf(t, o); got["tlsTrustCertsFilePath"] == "" || got["ballastKubeStatefulSets"] == "" {
		t.Errorf("the settings are %v", got)
	}
}

func TestExtraArgsCanEnableRecording(t *testing.T) {
	o := render(t, "ballast", `ballast: {extraArgs: [--record, "/data/a, b"]}`)
	args := as[appsv1.Deployment](t, o).Spec.Template.Spec.Containers[0].Args
	if !slices.Equal(args, []string{"run", "--record", "/data/a, b"}) {
		t.Errorf("the arguments are %q", args)
	}
}
