package chaos

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// metadataProbe begins the names of the namespaces that the admin client asks for to test the metadata store.
	metadataProbe = "ballast-probe-"
	// slowWrite is what slow bookies add to a write on a system topic.
	slowWrite = 500 * time.Millisecond
)

// adminAPI returns the brokers' admin API. It adds to that of package wire what depends on faults and policies, and
// notes the requests that change ownership.
func (n *network) adminAPI() http.Handler {
	const bundle = "/admin/v2/namespaces/{tenant}/{namespace}/{range}"
	mux := http.NewServeMux()
	for pattern, steps := range map[string][]step{
		"/":                            nil,
		"GET /admin/v2/brokers/health": {n.needsBookies},
		"GET /admin/v2/namespaces/pulsar/{namespace}":                  {n.probesMetadata},
		"POST /admin/v2/brokers/configuration/{key}/{value}":           {n.needsMetadata},
		"DELETE /admin/v2/brokers/configuration/{key}":                 {n.needsMetadata},
		"PUT " + bundle + "/unload":                                    {n.atBundleOwner, n.notes(unload), n.needsMetadata},
		"PUT " + bundle + "/split":                                     {n.atBundleOwner, n.notes(split), n.needsMetadata},
		"PUT /admin/v2/persistent/{tenant}/{namespace}/{topic}/unload": {n.notesTopic, n.needsMetadata},
		"/admin/v2/persistent/pulsar/system/{topic}/stats":             {n.atTopicOwner},
		"GET /lookup/v2/topic/{domain}/{tenant}/{namespace}/{topic}":   {n.lookUp},

		"POST /admin/v2/scalable/{tenant}/{namespace}/{topic}/split/{id}": {n.notesSegment, n.needsMetadata},

		"GET /admin/v2/clusters/{cluster}/namespaceIsolationPolicies": {n.isolationPolicies},
		"GET /admin/v2/namespaces/{tenant}/{namespace}/antiAffinity":  {n.antiAffinity},
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			for _, answers := range steps {
				if answers(w, r) {
					return
				}
			}
			n.run.wire.ServeHTTP(w, r)
		})
	}
	return mux
}

// plainPaths begin the most frequent reads, to which adminAPI adds nothing.
var plainPaths = []string{"/admin/v2/persistent/team-", "/admin/v2/broker-stats/", "/admin/v2/brokers/version"}

// handlerOf spares those a second routing.
func (n *network) handlerOf(r *http.Request) http.Handler {
	begins := func(prefix string) bool { return strings.HasPrefix(r.URL.Path, prefix) }
	if r.Method == http.MethodGet && slices.ContainsFunc(plainPaths, begins) {
		return n.run.wire
	}
	return n.admin
}

// step is one stage of handling a request. It reports whether it has answered.
type step func(w http.ResponseWriter, r *http.Request) (answered bool)

// abortOn breaks the connection of a request that cannot go on.
func abortOn(err error) {
	if err != nil {
		panic(http.ErrAbortHandler)
	}
}

func reply(w http.ResponseWriter, status int, document any) bool {
	w.WriteHeader(status)
	abortOn(json.NewEncoder(w).Encode(document))
	return true
}

func refuse(w http.ResponseWriter, status int, reason string) bool {
	return reply(w, status, map[string]string{"reason": reason})
}

func redirect(w http.ResponseWriter, r *http.Request, broker string) bool {
	http.Redirect(w, r, "http://"+broker+r.URL.RequestURI(), http.StatusTemporaryRedirect)
	return true
}

func namespaceOf(r *http.Request) string {
	return r.PathValue("tenant") + "/" + r.PathValue("namespace")
}
func bundleOf(r *http.Request) string { return namespaceOf(r) + "/" + r.PathValue("range") }

func (n *network) needsBookies(_ http.ResponseWriter, r *http.Request) bool {
	abortOn(n.store(r.Context()))
	return false
}

func (n *network) needsMetadata(_ http.ResponseWriter, r *http.Request) bool {
	_, err := n.await(r.Context(), func(c *conditions) bool { return !c.frozenMetadata })
	abortOn(err)
	return false
}

// probesMetadata holds a request that no cache can answer.
func (n *network) probesMetadata(w http.ResponseWriter, r *http.Request) bool {
	return strings.HasPrefix(r.PathValue("namespace"), metadataProbe) && n.needsMetadata(w, r)
}

// atBundleOwner brings a request to the bundle's owner. One for a Modular cluster that names a destination gets there
// through Pulsar's leader; any other is redirected.
func (n *network) atBundleOwner(w http.ResponseWriter, r *http.Request) bool {
	owner, err := n.run.cluster.OwnerOf(r.Context(), bundleOf(r))
	switch abortOn(err); {
	case owner == "" || owner == r.Host:
	case n.run.schedule.Cluster.Manager == Modular && r.URL.Query().Has("destinationBroker"):
		abortOn(n.ask(r.Context(), owner, r.URL.Path))
	default:
		return redirect(w, r, owner)
	}
	return false
}

func (n *network) notes(what action) step {
	return func(_ http.ResponseWriter, r *http.Request) bool {
		bundle, what := bundleOf(r), what
		if what == split && r.URL.Query().Get("unload") == "true" {
			what = splitAndUnload
		}
		n.run.noteRequest(n.name, sentAt(r), what, bundle, n.run.ownerOf(bundle), r.URL.Query().Get("destinationBroker"))
		return false
	}
}

// notesTopic notes the unload of one topic.
func (n *network) notesTopic(_ http.ResponseWriter, r *http.Request) bool {
	bundles, err := n.run.cluster.Bundles(r.Context(), namespaceOf(r))
	abortOn(err)
	bundle := bundleWith("persistent://"+namespaceOf(r)+"/"+r.PathValue("topic"), bundles)
	n.run.noteRequest(n.name, sentAt(r), unloadTopic, bundle, n.run.ownerOf(bundle), "")
	return false
}

// atTopicOwner redirects a request about a system topic to its owner.
func (n *network) atTopicOwner(w http.ResponseWriter, r *http.Request) bool {
	topic := "persistent://" + event.SystemNamespace + "/" + r.PathValue("topic")
	switch owner := n.run.conditions.Load().ownerOf(topic); owner {
	case "":
		return refuse(w, http.StatusPreconditionFailed, "Can't find owner for topic "+topic)
	case r.Host:
		return false
	default:
		return redirect(w, r, owner)
	}
}

// lookUp answers once the topic's bundle has an owner.
func (n *network) lookUp(w http.ResponseWriter, r *http.Request) bool {
	topic := fmt.Sprintf("%s://%s/%s", r.PathValue("domain"), namespaceOf(r), r.PathValue("topic"))
	for {
		bundles, err := n.run.cluster.Bundles(r.Context(), namespaceOf(r))
		if err != nil {
			return refuse(w, http.StatusNotFound, err.Error())
		}
		owner, err := n.run.cluster.OwnerOf(r.Context(), bundleWith(topic, bundles))
		if abortOn(err); owner != "" {
			return reply(w, http.StatusOK, map[string]string{"httpUrl": "http://" + owner})
		}
		abortOn(sleep(r.Context(), tick))
	}
}

func bundleWith(topic string, bundles []string) string {
	for _, name := range bundles {
		if b, err := event.ParseBundle(name); err == nil && b.Range.Contains(event.TopicHash(topic)) {
			return name
		}
	}
	return ""
}

func (n *network) isolationPolicies(w http.ResponseWriter, _ *http.Request) bool {
	failover := map[string]any{"policy_type": "min_available", "parameters": map[string]string{
		"min_limit":       strconv.Itoa(isolation.AutoFailover.MinLimit),
		"usage_threshold": strconv.Itoa(isolation.AutoFailover.UsageThreshold)}}
	return n.run.schedule.Cluster.Policies && reply(w, http.StatusOK, map[string]any{isolation.Name: map[string]any{
		"namespaces": isolation.Namespaces, "primary": isolation.Primary, "auto_failover_policy": failover}})
}

func (n *network) antiAffinity(w http.ResponseWriter, r *http.Request) bool {
	return n.run.schedule.Cluster.rival(namespaceOf(r)) != "" && reply(w, http.StatusOK, antiAffinityGroup)
}
