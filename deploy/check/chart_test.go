// Package check tests what is deployed: the chart with Helm's own code, the systemd unit with systemd's.
package check

import (
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/lint/support"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"
)

// objects are what a chart renders: each as its kind, by kind.
type objects map[string]string

// render renders the chart with values over its own. Every object must be one of Kubernetes' own, without an unknown
// field.
func render(t *testing.T, release, values string) objects {
	t.Helper()
	files, err := templates(t, load(t), release, values)
	if err != nil {
		t.Fatal(err)
	}
	return parse(t, files)
}

func load(t *testing.T) *chart.Chart {
	t.Helper()
	c, err := loader.Load("../chart")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func templates(t *testing.T, c *chart.Chart, release, values string) (map[string]string, error) {
	t.Helper()
	given, err := common.ReadValues([]byte(values))
	if err != nil {
		t.Fatal(err)
	}
	in := common.ReleaseOptions{Name: release, Namespace: "pulsar", IsInstall: true}
	all, err := util.ToRenderValues(c, given, in,
		&common.Capabilities{KubeVersion: common.KubeVersion{Version: "v1.34.3"}})
	if err != nil {
		return nil, err
	}
	return engine.Engine{Strict: true}.Render(c, all)
}

func parse(t *testing.T, files map[string]string) objects {
	t.Helper()
	out := objects{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !strings.HasSuffix(name, ".yaml") {
			continue
		}
		for _, doc := range strings.Split(files[name], "\n---\n") {
			var head struct {
				Kind string `json:"kind"`
			}
			if strings.TrimSpace(doc) == "" {
				continue
			}
			if err := yaml.Unmarshal([]byte(doc), &head); err != nil {
				t.Fatalf("%s: %v\n%s", name, err, doc)
			}
			out[head.Kind] = doc
			into := map[string]any{"ConfigMap": &corev1.ConfigMap{}, "Deployment": &appsv1.Deployment{},
				"Service": &corev1.Service{}, "PodDisruptionBudget": &policyv1.PodDisruptionBudget{},
				"ServiceAccount": &corev1.ServiceAccount{}, "Role": &rbacv1.Role{}, "RoleBinding": &rbacv1.RoleBinding{},
				"ClusterRole": &rbacv1.ClusterRole{}, "ClusterRoleBinding": &rbacv1.ClusterRoleBinding{},
				"CronJob": &batchv1.CronJob{}, "ServiceMonitor": &map[string]any{}}[head.Kind]
			if into == nil {
				t.Fatalf("%s: an object of kind %q", name, head.Kind)
			}
			if err := yaml.UnmarshalStrict([]byte(doc), into); err != nil {
				t.Errorf("%s: %v\n%s", name, err, doc)
			}
		}
	}
	return out
}

func TestLint(t *testing.T) {
	for _, m := range lint.RunAll("../chart", nil, "pulsar").Messages {
		if m.Severity > support.InfoSev {
			t.Error(m)
		}
	}
}

func as[T any](t *testing.T, o objects) *T {
	t.Helper()
	out := new(T)
	kind := reflect.TypeFor[T]().Name()
	if o[kind] == "" {
		t.Fatalf("there is no %s", kind)
	}
	if err := yaml.Unmarshal([]byte(o[kind]), out); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestAsShipped(t *testing.T) {
	o := render(t, "ballast", "")
	want := []string{"ConfigMap", "Deployment", "PodDisruptionBudget", "Service", "ServiceAccount"}
	if got := slices.Sorted(maps.Keys(o)); !slices.Equal(got, want) {
		t.Errorf("it makes %v, want %v", got, want)
	}
	d := as[appsv1.Deployment](t, o)
	pod := d.Spec.Template.Spec
	c := pod.Containers[0]
	if *d.Spec.Replicas != 2 || d.Name != "ballast" ||
		c.LivenessProbe.HTTPGet.Path != "/healthz" || c.ReadinessProbe.HTTPGet.Path != "/readyz" {
		t.Errorf("the deployment is\n%s", o["Deployment"])
	}
	if *pod.AutomountServiceAccountToken || !*pod.SecurityContext.RunAsNonRoot ||
		!*c.SecurityContext.ReadOnlyRootFilesystem {
		t.Error("the pod has rights that it does not need")
	}
	var labels = d.Spec.Template.Labels
	for k, v := range as[corev1.Service](t, o).Spec.Selector {
		if labels[k] != v {
			t.Errorf("the service selects %s=%s, the pods have %q", k, v, labels[k])
		}
	}
	// The tests of cmd/ballast read the same file.
	settings, err := os.ReadFile("testdata/ballast.yaml")
	if got := as[corev1.ConfigMap](t, o).Data["ballast.yaml"]; err != nil || got != string(settings) {
		t.Errorf("the settings are\n%s\nwant\n%s (%v)", got, settings, err)
	}
}

func TestWithEverything(t *testing.T) {
	o := render(t, "prod", `
auth: {authentication: {enabled: true}}
tls: {enabled: true}
images: {imagePullSecrets: [registry]}
ballast:
  extraEnvs: [{name: BALLAST_LOG_LEVEL, value: debug}]
  annotations: {team: streams}
  nodeSelector: {zone: a}
  tolerations: [{key: x, operator: Exists}]
  serviceMonitor: {enabled: true, labels: {release: prometheus}, authorization: {credentials: {name: scraper, key: t}}}
  service_account: {annotations: {a: b}}
  service: {annotations: {a: b}}
  rollout: {enabled: true}
`)
	d := as[appsv1.Deployment](t, o)
	pod := d.Spec.Template.Spec
	if d.Name != "prod-ballast" || len(pod.Volumes) != 3 || !*pod.AutomountServiceAccountToken {
		t.Errorf("the deployment is\n%s", o["Deployment"])
	}
	settings := as[corev1.ConfigMap](t, o).Data["ballast.yaml"]
	if !strings.Contains(settings, `tokenFile: "/etc/ballast/token/TOKEN"`) {
		t.Errorf("the settings are\n%s", settings)
	}
	r := as[rbacv1.Role](t, o)
	if len(r.Rules) != 3 || !slices.Equal(r.Rules[0].ResourceNames, []string{"pulsar-broker"}) {
		t.Errorf("the role is\n%s", o["Role"])
	}
	if !strings.Contains(o["ServiceMonitor"], "release: prometheus") ||
		!strings.Contains(o["ServiceMonitor"], "name: scraper") {
		t.Errorf("the monitor is\n%s", o["ServiceMonitor"])
	}
}

func TestWatchdogComesWithTheTakeOver(t *testing.T) {
	for values, want := range map[string]bool{
		`ballast: {configData: {ballastTakeOver: true}}`:                             true,
		`ballast: {configData: {ballastTakeOver: "false"}}`:                          false,
		`ballast: {extraArgs: [--take-over]}`:                                        true,
		`ballast: {extraEnvs: [{name: BALLAST_TAKE_OVER, value: "true"}]}`:           true,
		`ballast: {configData: {ballastTakeOver: true}, watchdog: {enabled: false}}`: false,
	} {
		if got := render(t, "ballast", values)["CronJob"] != ""; got != want {
			t.Errorf("%s: a watchdog is %t, want %t", values, got, want)
		}
	}
	o := render(t, "ballast", `{auth: {authentication: {enabled: true}}, ballast: {configData: {ballastTakeOver: true},
  extraArgs: [--review, --listener-name, internal],
  extraVolumes: [{name: disk, persistentVolumeClaim: {claimName: x}}, {name: key, secret: {secretName: keys}}],
  extraVolumeMounts: [{name: disk, mountPath: /disk}, {name: key, mountPath: /key}]}}`)
	mounted := func(pod corev1.PodSpec) (names string) {
		for i, m := range pod.Containers[0].VolumeMounts {
			names += m.Name + "=" + pod.Volumes[i].Name + " "
		}
		return names
	}
	dog, own := as[batchv1.CronJob](t, o).Spec.JobTemplate.Spec.Template, as[appsv1.Deployment](t, o).Spec.Template
	if mounted(dog.Spec) != "config=config token=token key=key " || len(dog.Spec.Volumes) != 3 ||
		mounted(own.Spec) != "config=config token=token disk=disk key=key " {
		t.Errorf("the watchdog mounts %s, and the instances %s", mounted(dog.Spec), mounted(own.Spec))
	}
	const args = "watchdog --after 3m --timeout 2m --review --listener-name internal"
	if got := strings.Join(dog.Spec.Containers[0].Args, " "); got != args {
		t.Errorf("the watchdog runs %q, want %q", got, args)
	}
	const component = "app.kubernetes.io/component"
	if dog.Labels[component] == as[corev1.Service](t, o).Spec.Selector[component] {
		t.Error("the service selects the watchdog's pods")
	}
}
