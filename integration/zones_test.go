//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/kube"
)

// Pulsar's failure domains are zones without failureDomainsEnabled, and the overrides file goes before them.
func TestZonesFromFailureDomains(t *testing.T) {
	c := pool.Get(t, evenModular())
	ns, brokers := c.CreateNamespace(t, 6), c.Brokers()
	c.Place(t, ns, brokers...)
	for zone, b := range map[string]*harness.Broker{"east": brokers[0], "west": brokers[1]} {
		path := "/admin/v2/clusters/" + c.Name() + "/failureDomains/" + zone
		if err := c.Do(t.Context(), http.MethodPost, path, map[string]any{"brokers": []string{b.ID}}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := c.Do(context.Background(), http.MethodDelete, path, nil); err != nil {
				t.Error(err)
			}
		})
	}
	file := filepath.Join(t.TempDir(), "zones.yaml")
	if err := os.WriteFile(file, []byte(brokers[1].ID+": {zone: north}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	prints := func(args []string, wanted ...string) string {
		t.Helper()
		stdout, stderr, _ := run(t, c, append(args, settings("ballastCapacityOverridesFile="+file)...)...)
		for _, want := range wanted {
			if !strings.Contains(strings.Join(strings.Fields(stdout), " "), want) {
				t.Errorf("%v lacks %q:\n%s%s", args, want, stdout, stderr)
			}
		}
		return stdout
	}
	var listed struct {
		Brokers []struct{ Broker, Zone string }
	}
	if err := json.Unmarshal([]byte(prints([]string{"brokers", "-o", "json"})), &listed); err != nil {
		t.Fatal(err)
	}
	zones := map[string]string{}
	for _, b := range listed.Brokers {
		zones[b.Broker] = b.Zone
	}
	if !maps.Equal(zones, map[string]string{brokers[0].ID: "east", brokers[1].ID: "north", brokers[2].ID: ""}) {
		t.Errorf("the zones are %v", zones)
	}
	prints([]string{"doctor", "-o", "json"}, "1 of 3 brokers have no zone: "+brokers[2].ID, "the zone of "+brokers[1].ID)
	t.Log(prints([]string{"whatif", "--lose-zone", "east"}, " lost ", "without zone north (1 broker)"))
}

// The chart's service account reads the zones of nodes only if that is granted. This test needs no Pulsar.
func TestKubernetesZones(t *testing.T) {
	k := installCharts(t)
	k.Start = func(ordinal int) string { return fmt.Sprint("192.0.2.", ordinal+1) }
	k.Run(t, "kubectl", "scale", brokerSet, "--replicas=3")
	k.Settle(t)
	k.Run(t, "kubectl", "create", "--validate=false", "-f", k.Write(t, "node.json", `{"apiVersion": "v1", "kind": "Node",
		"metadata": {"name": "node", "labels": {"topology.kubernetes.io/zone": "east"}}}`)) // every pod runs on it
	k.Run(t, "kubectl", "label", "pod", "pulsar-broker-1", "topology.kubernetes.io/zone=west")
	client, err := kube.Connect(kube.Options{Kubeconfig: k.KubeconfigOf(t, "ballast")})
	if err != nil {
		t.Fatal(err)
	}
	refs := []kube.Ref{{Namespace: "pulsar", Name: "pulsar-broker"}}
	brokers := []string{"192.0.2.1:8080", "pulsar-broker-1.pulsar-broker-headless.pulsar.svc:8080", "192.0.2.99:8080"}
	zones, err := client.Zones(t.Context(), refs, brokers)
	if !errors.Is(err, kube.ErrNodesForbidden) || !maps.Equal(zones, map[string]string{brokers[1]: "west"}) {
		t.Errorf("without the permission: %v, %v", zones, err)
	}
	k.Run(t, "helm", "upgrade", "ballast", absolute(t, "../deploy/chart"), "--reuse-values", "--set",
		"ballast.zones.enabled=true")
	harness.Eventually(t, 30*time.Second, "the nodes' zones are read", func(ctx context.Context) error {
		zones, err := client.Zones(ctx, refs, brokers)
		if err != nil || !maps.Equal(zones, map[string]string{brokers[0]: "east", brokers[1]: "west"}) {
			return errors.Join(fmt.Errorf("the zones are %v", zones), err)
		}
		return nil
	})
}
