package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// A request for a non-persistent name marks its bundle in the broker's cache, whether or not the topic exists. Modular
// and Simple then assign that bundle only to brokers with non-persistent topics, even if those cannot load its
// persistent ones, and to none if there are no such brokers (Pulsar: NamespaceBundles.findBundle,
// LoadManagerShared.applyNamespacePolicies).

// surveyLimit is how long the first such request waits for the brokers' configurations.
const surveyLimit = 1500 * time.Millisecond

// topicKinds is what the brokers' configurations have shown about the kinds of topics that they serve.
type topicKinds struct {
	unusable context.Context // ends, with the reason, once non-persistent names must not be used
	refuse   context.CancelCauseFunc
	survey   *semaphore.Weighted // held while brokers are asked

	mu       sync.Mutex
	disabled map[string]string // by broker id, or "" for any: the setting that is false there, or ""
	// extensible brokers ask for non-persistent names themselves, so one broker that serves them is enough.
	extensible bool
	surveyed   bool
}

func newTopicKinds() *topicKinds {
	k := &topicKinds{survey: semaphore.NewWeighted(1), disabled: map[string]string{}}
	k.unusable, k.refuse = context.WithCancelCause(context.Background())
	return k
}

// note takes in a broker's runtime configuration.
func (k *topicKinds) note(broker string, config map[string]string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.extensible = strings.Contains(config["loadManagerClassName"], "Extensible")
	switch k.disabled[broker] = ""; {
	case config["enableNonPersistentTopics"] == "false":
		k.disabled[broker] = "enableNonPersistentTopics"
	case config["enablePersistentTopics"] == "false" && !k.extensible:
		k.disabled[broker] = "enablePersistentTopics"
	}
	k.judge()
}

// judge ends k.unusable if what is known requires that. The caller holds k.mu.
func (k *topicKinds) judge() {
	if k.extensible && (!k.surveyed || k.anyServes()) {
		return
	}
	var lacking []string
	for broker, key := range k.disabled {
		if key != "" {
			lacking = append(lacking, broker)
		}
	}
	if len(lacking) > 0 {
		broker := slices.Max(lacking)
		k.refuse(fmt.Errorf("%w: %s is false on %s", cluster.ErrNoNonPersistent, k.disabled[broker],
			cmp.Or(broker, "a broker")))
	}
}

func (k *topicKinds) anyServes() bool {
	return slices.Contains(slices.Collect(maps.Values(k.disabled)), "")
}

// unknown returns those of some brokers whose configuration has not been read.
func (k *topicKinds) unknown(ids []string) []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.DeleteFunc(ids, func(id string) bool {
		_, known := k.disabled[id]
		return known
	})
}

// settled reports whether no broker needs to be asked. A client that has read no configuration knows no cluster yet.
func (k *topicKinds) settled() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.surveyed || len(k.disabled) == 0 || k.unusable.Err() != nil || k.extensible && k.anyServes()
}

// NonPersistentError returns why non-persistent topic names must not be used in this cluster, or nil. The error wraps
// cluster.ErrNoNonPersistent, names the setting, and stands for the life of the client. The first call asks each
// broker; one that does not answer in time counts once its configuration is read for another purpose.
func (c *Client) NonPersistentError(ctx context.Context) error {
	k := c.kinds
	ctx = context.WithoutCancel(ctx) // an incomplete survey would stand
	_ = k.survey.Acquire(ctx, 1)
	defer k.survey.Release(1)
	if k.settled() {
		return context.Cause(k.unusable)
	}
	ctx, cancel := context.WithTimeout(ctx, surveyLimit)
	defer cancel()
	ids, _ := c.recentBrokerIDs(ctx) // without them, the broker that has answered stands for all
	ids = k.unknown(ids)
	c.each(len(ids), func(i int) { _, _ = c.roleOf(ctx, ids[i]) })
	k.mu.Lock()
	defer k.mu.Unlock()
	k.surveyed = true
	k.judge()
	return context.Cause(k.unusable)
}

// AfterNonPersistentEnds runs f once NonPersistentError has an error, like context.AfterFunc.
func (c *Client) AfterNonPersistentEnds(f func()) (stop func() bool) {
	return context.AfterFunc(c.kinds.unusable, f)
}

var listsBundle = regexp.MustCompile(`/admin/v2/non-persistent/pulsar/system/0x[0-9a-f]{8}_0x[0-9a-f]{8}$`)

// marksBundle reports whether Ballast has chosen a non-persistent name in a request's path. Requests about the topics
// that a broker lists add no mark to that of the topic's own clients.
func marksBundle(path string) bool {
	return strings.Contains(path, "/lookup/v2/topic/non-persistent/") ||
		strings.Contains(path, "/admin/v2/non-persistent/pulsar/system/") && !listsBundle.MatchString(path)
}

// spareBundles wraps a webclient.Options.Intercept, which may be nil, so that no harmful name is sent.
func (c *Client) spareBundles(send interceptor) interceptor {
	return func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if marksBundle(r.URL.Path) {
			if err := c.NonPersistentError(r.Context()); err != nil {
				return nil, webclient.Refuse("", err)
			}
		}
		if send == nil {
			return next.RoundTrip(r)
		}
		return send(r, next)
	}
}

type interceptor = func(*http.Request, http.RoundTripper) (*http.Response, error)
