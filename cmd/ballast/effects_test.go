package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
)

// overlaid serves a simulated cluster, except the paths with one of the given suffixes. "" is status 500.
func overlaid(t *testing.T, e *simulate.Embedded, bodies map[string]string) (environ []string) {
	cluster := wire.Handler(e)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for suffix, body := range bodies {
			if strings.HasSuffix(r.URL.Path, suffix) {
				if body == "" {
					w.WriteHeader(http.StatusInternalServerError)
				}
				_, _ = io.WriteString(w, body)
				return
			}
		}
		cluster.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return []string{"BALLAST_SERVICE_URL=simulated://" + server.Listener.Addr().String()}
}

// orderBundles returns the bundles of shop/orders, and the owner of the first.
func orderBundles(t *testing.T, e *simulate.Embedded) (bundles []string, owner string) {
	t.Helper()
	bundles, err := e.Bundles(t.Context(), "shop/orders")
	if err == nil {
		owner, err = e.OwnerOf(t.Context(), bundles[0])
	}
	noError(t, err)
	return bundles, owner
}

func TestPlansNameExclusiveProducers(t *testing.T) {
	t.Parallel()
	e, _ := embeddedCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
	bundles, owner := orderBundles(t, e)
	bodies := map[string]string{
		"/broker-stats/topics": fmt.Sprintf(`{"shop/orders": {%q: {"persistent": {
			"persistent://shop/orders/election": {"producerCount": 1}, "persistent://shop/orders/plain": {"producerCount": 1},
			"persistent://shop/orders/many": {"producerCount": 2}}}}}`, strings.TrimPrefix(bundles[0], "shop/orders/")),
		"/election/stats": `{"waitingPublishers": 2, "publishers": [{"accessMode": "Exclusive", "producerName": "p1"}]}`,
		"/plain/stats":    `{"publishers": [{"accessMode": "Shared"}]}`,
		"/many/stats":     "", // it must not be asked
	}
	environ := overlaid(t, e, bodies)
	const named = "persistent://shop/orders/election has the exclusive producer p1 (2 waiting)"
	for args, want := range map[string]int{"drain " + owner: 1, "unload " + bundles[0]: 1, "rollout restart " + owner: 1,
		"unload " + bundles[1]: 0, "split " + bundles[0]: 0} {
		stdout, stderr, _ := ballast(t, environ, strings.Fields(args)...)
		if strings.Count(stdout, named) != want || strings.Count(stdout, "EXCLUSIVE_PRODUCER_MOVES") != want ||
			strings.Contains(stdout, "MOVE_EFFECTS_UNKNOWN") {
			t.Errorf("%s: want %d warnings in:\n%s%s", args, want, stdout, stderr)
		}
	}
	environ = overlaid(t, e, map[string]string{"/broker-stats/topics": bodies["/broker-stats/topics"], "/plain/stats": ""})
	if stdout, _, code := ballast(t, environ, "drain", owner); code != exitPlanned ||
		!strings.Contains(stdout, "MOVE_EFFECTS_UNKNOWN") {
		t.Errorf("without statistics: exit code %d:\n%s", code, stdout)
	}
}

func TestPlaceRefusesAnotherClustersNamespace(t *testing.T) {
	t.Parallel()
	e, _ := embeddedCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
	here, _ := e.Name(t.Context()) // an error would fail the commands
	for policies, refused := range map[string]bool{`{"replication_clusters": ["far"]}`: true, `{}`: true,
		`{"replication_clusters": ["far"], "allowed_clusters": ["far", "` + here + `"]}`: false} {
		environ := overlaid(t, e, map[string]string{"/namespaces/shop/orders": policies})
		_, stderr, code := ballast(t, environ, "place", "shop/orders")
		if (code == exitError) != refused || strings.Contains(stderr, "its clusters are") != refused {
			t.Errorf("%s: exit code %d: %s", policies, code, stderr)
		}
	}
}

func TestCommandsReadOwnershipInTheMetadataStore(t *testing.T) {
	t.Parallel()
	config := simulate.DemoCluster(1)
	config.Settings.LoadManagerServiceUnitStateTableViewClassName =
		"org.apache.pulsar.broker.loadbalance.extensions.channel.ServiceUnitStateMetadataStoreTableViewImpl"
	_, environ := embeddedCluster(t, config, simulate.EmbeddedOptions{SelfDriven: true})
	id := simulate.DemoBroker(1)
	for command, want := range map[string]string{"bundles --broker " + id: "shop/", "drain " + id: "would leave",
		"restart-gate --calm 0s --overload": "It is safe", "doctor": "ownership is in the metadata store"} {
		if stdout, stderr, code := ballast(t, environ, strings.Fields(command)...); code == exitError ||
			!strings.Contains(stdout, want) {
			t.Errorf("%s: exit code %d, want %q: %s%s", command, code, want, stdout, stderr)
		}
	}
}

func TestCommandsRefuseToDeleteANonPersistentTopic(t *testing.T) {
	t.Parallel()
	e, _ := embeddedCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
	bundles, owner := orderBundles(t, e)
	const topic = "non-persistent://shop/orders/ticks"
	environ := overlaid(t, e, map[string]string{
		"/broker-stats/topics": fmt.Sprintf(`{"shop/orders": {%q: {"non-persistent": {%q: {}}}}}`,
			strings.TrimPrefix(bundles[0], "shop/orders/"), topic),
		"/shop/orders/autoTopicCreation": `{"allowAutoTopicCreation": false}`,
		"/non-persistent/" + bundles[0]:  `["` + topic + `"]`,
	})
	for args, want := range map[string]int{
		"drain " + owner:                      exitError,
		"unload " + bundles[0] + " --execute": exitError,
		"rollout restart " + owner + " --restart-with :{host} --execute": exitError,
		"unload " + bundles[0] + " --allow-topic-loss":                   exitPlanned,
	} {
		stdout, stderr, code := ballast(t, environ, strings.Fields(args)...)
		if code != want || !strings.Contains(stdout+stderr, "MOVE_DELETES_TOPIC") || !strings.Contains(stdout+stderr, topic) {
			t.Errorf("%s: exit code %d, want %d and the topic named:\n%s%s", args, code, want, stdout, stderr)
		}
	}
	if stdout, stderr, code := ballast(t, environ, "split", bundles[0]); code != exitPlanned {
		t.Errorf("a split unloads nothing, but its exit code is %d:\n%s%s", code, stdout, stderr)
	}
}
