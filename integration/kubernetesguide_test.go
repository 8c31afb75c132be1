//go:build integration

package integration

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/internal/kube"
)

// guideCommands returns the code blocks under a heading of the Kubernetes guide as one script.
func guideCommands(t *testing.T, heading string) string {
	t.Helper()
	text, err := os.ReadFile("../docs/kubernetes.md")
	_, section, _ := strings.Cut(string(text), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	lines := regexp.MustCompile(`(?m)^ {4,}\S.*\n`).FindAllString(section, -1)
	if err != nil || len(lines) == 0 {
		t.Fatalf("the guide has no commands under %q (%v)", heading, err)
	}
	return strings.ReplaceAll(strings.Join(lines, ""), "CHART_VERSION", "0.0.0")
}

// guideRig runs commands in a directory where apache/pulsar is the tests' chart.
type guideRig struct {
	*controlplane.Plane
	client *kube.Client
}

const (
	installPulsar = "helm install pulsar apache/pulsar --set broker.replicaCount=6"
	upgradePulsar = "helm upgrade pulsar apache/pulsar --reuse-values"
)

// expect checks the broker count and the hook's time limit.
func (r guideRig) expect(t *testing.T, when string, replicas, hookSeconds int) {
	t.Helper()
	sets, err := r.client.Read(t.Context(), []kube.Ref{{Namespace: controlplane.Namespace, Name: "pulsar-broker"}})
	if err != nil || sets[0].Replicas != replicas || sets[0].Shutdown.HookSeconds != hookSeconds {
		t.Fatalf("%s: %+v (%v), want %d replicas and a hook of %ds", when, sets, err, replicas, hookSeconds)
	}
}

// The guide's commands keep the brokers and their hook, whichever Helm installed and upgrades Pulsar's chart.
// This test needs no Pulsar.
func TestKubernetesGuide(t *testing.T) {
	r := guideRig{Plane: controlplane.Start(t)}
	r.Link(t, absolute(t, "testdata/apache"))
	r.Link(t, absolute(t, "../deploy"))
	r.Shell(t, "helm4", "helm install ballast deploy/chart --set ballast.autoDrain.enabled=true")
	var err error
	if r.client, err = kube.Connect(kube.Options{Kubeconfig: r.KubeconfigOf(t, "ballast")}); err != nil {
		t.Fatal(err)
	}
	for _, helm := range [][2]string{{"helm3", "helm3"}, {"helm3", "helm4"}, {"helm4", "helm4"}} {
		t.Run(helm[0]+" then "+helm[1], func(t *testing.T) {
			r.Shell(t, helm[0], installPulsar)
			defer r.Shell(t, helm[1], "helm uninstall pulsar")
			r.followGuide(t, helm[1])
		})
	}
	t.Run("the chart has the faults that the guide avoids", func(t *testing.T) {
		r.Shell(t, "helm3", installPulsar)
		r.Run(t, "kubectl", "patch", brokerSet, "--patch-file", absolute(t, "../internal/kube/testdata/prestop-26515f0.yaml"))
		r.expect(t, "with the first release's hook", 6, 120)
		r.Shell(t, "helm3", upgradePulsar+" -f deploy/kubernetes/autoscaling-values.yaml")
		r.expect(t, "after a plain upgrade", 1, 0)
		r.Run(t, "kubectl", "patch", brokerSet, "--patch-file", "deploy/kubernetes/broker-prestop.yaml")
		r.expect(t, "with the current hook over the old one", 1, 120)
	})
}

func (r guideRig) followGuide(t *testing.T, helm string) {
	template := func() string { return r.Run(t, "kubectl", "get", brokerSet, "-o", "jsonpath={.spec.template}") }
	r.Shell(t, helm, guideCommands(t, "Drain brokers automatically"))
	r.expect(t, "with the hook", 6, 120)
	patched := template()
	if !strings.Contains(patched, `"terminationGracePeriodSeconds":150`) {
		t.Errorf("the grace period was not raised: %s", patched)
	}
	r.Shell(t, helm, guideCommands(t, "Scale in"))
	r.expect(t, "after the scale-in", 5, 120)
	r.Shell(t, "helm4", guideCommands(t, "Autoscale"))
	r.expect(t, "with autoscaling", 5, 120)
	const limits = "jsonpath={.spec.minReplicas} {.spec.maxReplicas} {.spec.metrics} {.spec.behavior}"
	if got, want := r.Run(t, "kubectl", "get", "hpa/pulsar-broker", "-o", limits),
		r.Shell(t, helm, "sed 's/^  name: .*/  name: other/' deploy/kubernetes/hpa.yaml |"+
			"kubectl create --dry-run=server -f - -o '"+limits+"'"); got != want {
		t.Errorf("the chart's autoscaler is %s, but hpa.yaml is %s", got, want)
	}
	r.Shell(t, helm, "kubectl scale "+brokerSet+" --replicas 8\n"+upgradePulsar)
	r.expect(t, "after autoscaling and another upgrade", 8, 120)
	// With another autoscaler, the guide passes the current count.
	r.Shell(t, helm, upgradePulsar+" --set broker.autoscaling.enabled=false,broker.replicaCount=8\n"+
		"kubectl scale "+brokerSet+" --replicas 9\n"+upgradePulsar+" --set broker.replicaCount=9")
	r.expect(t, "with another autoscaler", 9, 120)
	if now := template(); now != patched {
		t.Errorf("an upgrade restarts the brokers: the pod template changed from\n%s\nto\n%s", patched, now)
	}
}
