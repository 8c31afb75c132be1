package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/ops/rollout"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// idleDemo is the demonstration's cluster with so little traffic that any half of it can replace the other.
func idleDemo() simulate.Config {
	config := simulate.DemoCluster(1)
	for _, ns := range config.Namespaces {
		for i := range ns.Bundles {
			ns.Bundles[i].Traffic = simulate.Messages(10, 100)
		}
	}
	return config
}

// The rollout reads the pods, which name their zones, although ballastKubeStatefulSets is not set.
func TestABatchOfPodsStaysInOneZone(t *testing.T) {
	t.Parallel()
	_, environ := embeddedCluster(t, idleDemo(), simulate.EmbeddedOptions{SelfDriven: true})
	zones := map[string]string{}
	var pods []string
	for i := range simulate.DemoBrokers {
		zones[simulate.DemoBroker(i)] = fmt.Sprint("z", i%3)
		pods = append(pods, fmt.Sprintf(`{"metadata":{"namespace":"pulsar","name":"pulsar-broker-%d","uid":"%[1]d",
			"labels":{"controller-revision-hash":"old","topology.kubernetes.io/zone":"z%d"},
			"ownerReferences":[{"kind":"StatefulSet","name":"pulsar-broker","uid":"set","controller":true}]},
			"status":{"conditions":[{"type":"Ready","status":"True"}]}}`, i, i%3))
	}
	api := http.NewServeMux()
	for path, body := range map[string]string{
		"/api/v1/namespaces/pulsar/pods": `{"items":[` + strings.Join(pods, ",") + `]}`,
		"/apis/apps/v1/namespaces/pulsar/statefulsets/pulsar-broker": `{"status":{"updateRevision":"new"},
			"metadata":{"namespace":"pulsar","name":"pulsar-broker","uid":"set"},
			"spec":{"replicas":6,"updateStrategy":{"type":"OnDelete"}}}`,
	} {
		api.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, body)
		})
	}
	server := httptest.NewServer(api)
	defer server.Close()
	stdout, stderr, code := ballast(t, environ, "rollout", "restart", "--batch", "0", "--kube-api", server.URL,
		"--kube-namespace", "pulsar", "--statefulset", "pulsar-broker", "-o", "json")
	var p rollout.Plan
	if err := json.Unmarshal([]byte(stdout), &p); err != nil || code != exitPlanned {
		t.Fatalf("exit code %d: %v: %s%s", code, err, stdout, stderr)
	}
	for i, b := range p.Brokers[1:] {
		if before := p.Brokers[i]; before.Batch == b.Batch && zones[before.ID] != zones[b.ID] {
			t.Errorf("batch %d has %s of %s and %s of %s", b.Batch, before.ID, zones[before.ID], b.ID, zones[b.ID])
		}
	}
}
