package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
)

// overlaid serves a simulated cluster in memory, except the paths with one of the given suffixes. "" is status 500,
// and "404" is that status.
func overlaid(t *testing.T, e *simulate.Embedded, bodies map[string]string) (environ []string) {
	cluster := wire.Handler(e)
	return serveInMemory(t, e, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for suffix, body := range bodies {
			if strings.HasSuffix(r.URL.Path, suffix) {
				if body == "" {
					w.WriteHeader(http.StatusInternalServerError)
				} else if body == "404" {
					w.WriteHeader(http.StatusNotFound)
				}
				_, _ = io.WriteString(w, body)
				return
			}
		}
		cluster.ServeHTTP(w, r)
	}))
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

// electionCluster has two topics in the first bundle of shop/orders. The statistics of one are given.
func electionCluster(t *testing.T, stats string) (e *simulate.Embedded, environ []string) {
	e, _ = memoryCluster(t, withoutNames(simulate.DemoCluster(1)), simulate.EmbeddedOptions{SelfDriven: true})
	bundles, _ := orderBundles(t, e)
	return e, overlaid(t, e, map[string]string{
		"/broker-stats/topics": fmt.Sprintf(`{"shop/orders": {%q: {"persistent": {
			"persistent://shop/orders/election": {"producerCount": 1}, "persistent://shop/orders/plain": {"producerCount": 1}
			}}}}`, strings.TrimPrefix(bundles[0], "shop/orders/")),
		"/election/stats": stats,
		"/plain/stats":    `{"publishers": [{"accessMode": "Shared"}]}`,
	})
}

func TestCommandsStopBeforeTheyFenceAProducer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e, environ := electionCluster(t,
			`{"waitingPublishers": 2, "publishers": [{"accessMode": "Exclusive", "producerName": "p1"}]}`)
		bundles, owner := orderBundles(t, e)
		owners := func() (all []string) {
			for _, bundle := range bundles {
				id, _ := e.OwnerOf(t.Context(), bundle) // an error differs from an owner
				all = append(all, id)
			}
			return all
		}
		before := fmt.Sprint(owners())
		const named = "persistent://shop/orders/election has the exclusive producer p1 (2 waiting)"
		for _, command := range []string{"drain " + owner, "unload " + bundles[0], "unload shop/orders",
			"split --unload " + bundles[0], "rollout restart --restart-with :{host} " + owner} {
			for _, flags := range []string{"", " --execute --accept lockout"} {
				stdout, stderr, code := ballast(t, environ, strings.Fields(command+flags)...)
				if code != exitError || strings.Count(stdout+stderr, named) != 1 || strings.Contains(stdout, "Add --execute") ||
					!strings.Contains(stderr, "add --accept fencing\n") {
					t.Errorf("%s%s: exit code %d:\n%s%s", command, flags, code, stdout, stderr)
				}
			}
			var out struct{ Harms []operate.Harm }
			stdout, _, _ := ballast(t, environ, strings.Fields(command+" --execute -o json")...)
			if err := json.Unmarshal([]byte(stdout), &out); err != nil || len(out.Harms) != 1 ||
				out.Harms[0].Accept != plan.Fencing || out.Harms[0].Topic != "persistent://shop/orders/election" {
				t.Errorf("%s as JSON: %v\n%s", command, err, stdout)
			}
			stdout, stderr, code := ballast(t, environ, strings.Fields(command+" --accept fencing")...)
			if code != exitPlanned || strings.Count(stdout, named) != 1 {
				t.Errorf("%s with consent: exit code %d, want one warning:\n%s%s", command, code, stdout, stderr)
			}
		}
		if _, stderr, code := ballast(t, environ, "drain", owner, "--execute", "--detach"); code != exitError ||
			!strings.Contains(stderr, named) {
			t.Errorf("--detach: exit code %d: %s", code, stderr)
		}
		if after := fmt.Sprint(owners()); after != before {
			t.Errorf("the owners were %s, and are %s", before, after)
		}
		for _, command := range []string{"unload " + bundles[1], "split " + bundles[0]} {
			if stdout, stderr, code := ballast(t, environ, strings.Fields(command)...); code != exitPlanned ||
				strings.Contains(stdout, named) {
				t.Errorf("%s leaves the topic alone, but its exit code is %d:\n%s%s", command, code, stdout, stderr)
			}
		}
	})
}

func TestCommandsStopIfATopicCannotBeChecked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e, environ := electionCluster(t, "")
		_, owner := orderBundles(t, e)
		for flags, want := range map[string]int{"": exitError, "--accept unchecked": exitPlanned} {
			stdout, stderr, code := ballast(t, environ, strings.Fields("drain "+owner+" "+flags)...)
			if code != want || !strings.Contains(stdout+stderr, "MOVE_UNCHECKED") {
				t.Errorf("%q: exit code %d, want %d:\n%s%s", flags, code, want, stdout, stderr)
			}
		}
	})
}

func TestOnlyAnExistingTopicSelectsABundle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e, _ := memoryCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
		bodies := map[string]string{"/created/partitions": `{"partitions": 2}`, "/craeted/partitions": "404",
			"/craeted-partition-0/partitions": "404"}
		bundles, _ := orderBundles(t, e)
		for _, bundle := range bundles {
			bodies["/non-persistent/"+bundle] = `["non-persistent://shop/orders/ticks-partition-0"]`
		}
		environ := overlaid(t, e, bodies)
		for _, command := range []string{"move --to " + simulate.DemoBroker(5), "unload", "split"} {
			for topic, want := range map[string]string{
				"shop/orders/craeted-partition-0":    "does not exist",
				"shop/orders/craeted":                "does not exist",
				"shop/orders/created-partition-2":    "the last partition of persistent://shop/orders/created is 1",
				"shop/orders/created":                "is partitioned",
				"non-persistent://shop/orders/ticks": "is not loaded",
			} {
				fails(t, environ, strings.Fields(command+" --execute "+topic), want)
			}
		}
		for _, topic := range []string{"persistent://shop/orders/created-partition-1", "persistent://shop/orders/refunds",
			"non-persistent://shop/orders/ticks-partition-0"} {
			stdout, stderr, code := ballast(t, environ, "split", topic)
			if code != exitPlanned || !strings.HasPrefix(stdout, "Topic "+topic+" is in bundle shop/orders/0x") {
				t.Errorf("%s: exit code %d:\n%s%s", topic, code, stdout, stderr)
			}
		}
	})
}

func TestPlaceRefusesAnotherClustersNamespace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e, _ := memoryCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
		here, _ := e.Name(t.Context()) // an error would fail the commands
		for policies, refused := range map[string]bool{`{"replication_clusters": ["far"]}`: true, `{}`: true,
			`{"replication_clusters": ["far"], "allowed_clusters": ["far", "` + here + `"]}`: false} {
			environ := overlaid(t, e, map[string]string{"/namespaces/shop/orders": policies})
			_, stderr, code := ballast(t, environ, "place", "shop/orders")
			if (code == exitError) != refused || strings.Contains(stderr, "its clusters are") != refused {
				t.Errorf("%s: exit code %d: %s", policies, code, stderr)
			}
		}
	})
}

func TestCommandsReadOwnershipInTheMetadataStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		config := withoutNames(simulate.DemoCluster(1))
		config.Settings.LoadManagerServiceUnitStateTableViewClassName =
			"org.apache.pulsar.broker.loadbalance.extensions.channel.ServiceUnitStateMetadataStoreTableViewImpl"
		_, environ := memoryCluster(t, config, simulate.EmbeddedOptions{SelfDriven: true})
		id := config.Brokers[1].ID
		for command, want := range map[string]string{"bundles --broker " + id: "shop/", "drain " + id: "would leave",
			"restart-gate --calm 0s --overload": "It is safe", "doctor": "ownership is in the metadata store"} {
			if stdout, stderr, code := ballast(t, environ, strings.Fields(command)...); code == exitError ||
				!strings.Contains(stdout, want) {
				t.Errorf("%s: exit code %d, want %q: %s%s", command, code, want, stdout, stderr)
			}
		}
	})
}

func TestCommandsRefuseToDeleteANonPersistentTopic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e, _ := memoryCluster(t, withoutNames(simulate.DemoCluster(1)), simulate.EmbeddedOptions{SelfDriven: true})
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
			if code != want || !strings.Contains(stdout+stderr, "MOVE_DELETES_TOPIC") ||
				!strings.Contains(stdout+stderr, topic) {
				t.Errorf("%s: exit code %d, want %d and the topic named:\n%s%s", args, code, want, stdout, stderr)
			}
		}
		if stdout, stderr, code := ballast(t, environ, "split", bundles[0]); code != exitPlanned {
			t.Errorf("a split unloads nothing, but its exit code is %d:\n%s%s", code, stdout, stderr)
		}
	})
}
