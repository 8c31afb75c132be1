package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// A broker checks a topic's limits only when a client connects. Clients from before a stricter limit therefore stay
// until their bundle moves, and are refused then.

// clientLimits say which clients a topic admits. nil or empty is not set, and 0 is unlimited.
type clientLimits struct {
	Producers       *int     `json:"max_producers_per_topic"`
	Consumers       *int     `json:"max_consumers_per_topic"`
	PerSubscription *int     `json:"max_consumers_per_subscription"`
	Subscriptions   *int     `json:"max_subscriptions_per_topic"`
	Types           []string `json:"subscription_types_enabled"`
}

// clientLimitsOf reads the defaults from a runtime configuration.
func clientLimitsOf(config map[string]string) *clientLimits {
	number := func(key string) *int {
		n, _ := strconv.Atoi(config[key]) // absent means unlimited
		return &n
	}
	return &clientLimits{Producers: number("maxProducersPerTopic"), Consumers: number("maxConsumersPerTopic"),
		PerSubscription: number("maxConsumersPerSubscription"), Subscriptions: number("maxSubscriptionsPerTopic"),
		Types: strings.FieldsFunc(config["subscriptionTypesEnabled"],
			func(r rune) bool { return strings.ContainsRune("[], ", r) })}
}

// over returns the limits with those that are not set taken from defaults, which may be nil.
func (l clientLimits) over(defaults *clientLimits) clientLimits {
	if defaults == nil {
		return l
	}
	l.Producers, l.Consumers = cmp.Or(l.Producers, defaults.Producers), cmp.Or(l.Consumers, defaults.Consumers)
	l.Subscriptions = cmp.Or(l.Subscriptions, defaults.Subscriptions)
	if l.PerSubscription = cmp.Or(l.PerSubscription, defaults.PerSubscription); len(l.Types) == 0 {
		l.Types = defaults.Types
	}
	return l
}

// limitReader reads the limits of one namespace's topics, each at most once. It is safe for concurrent use.
type limitReader struct {
	client            *Client
	broker, namespace string
	answers           sync.Map // path to a func() limitAnswer
}

func (c *Client) newLimitReader(broker, namespace string) *limitReader {
	return &limitReader{client: c, broker: broker, namespace: namespace}
}

// read decodes a policy. It leaves v unchanged if none is set, or topic policies are disabled.
func (r *limitReader) read(ctx context.Context, path string, v any) error {
	once, _ := r.answers.LoadOrStore(path, sharedRead(func() (a limitAnswer) {
		request := webclient.Get(path, optionalJSON(&a.body))
		a.err = r.client.readPaced(ctx, "client limits in "+r.namespace, r.broker, request)
		return a
	}))
	a := once.(func() limitAnswer)()
	e, _ := errors.AsType[*webclient.Error](a.err)
	switch {
	case e != nil && (e.Status == http.StatusNotFound || e.Status == http.StatusMethodNotAllowed):
		return nil
	case a.err != nil || len(a.body) == 0:
		return a.err
	}
	return json.Unmarshal(a.body, v)
}

type limitAnswer struct {
	body json.RawMessage
	err  error
}

// exceeded returns a cost if a topic would not admit all its clients again. It reads only those of the topic's own
// policies that could refuse one.
func (r *limitReader) exceeded(ctx context.Context, topic string, s *topicStatistics) ([]balance.MoveCost, error) {
	var consumers, most, subscriptions int
	var types []string
	for name, sub := range s.Subscriptions {
		if n := len(sub.Consumers); n > 0 && !strings.HasPrefix(name, "__") {
			consumers, most, types = consumers+n, max(most, n), append(types, sub.Type)
		}
	}
	if len(s.readers()) > 0 { // only a non-durable subscription is created again
		subscriptions = len(s.Subscriptions)
	}
	path, err := topicPath(cluster.WholeTopic(topic))
	if err != nil || len(s.Publishers) <= 1 && consumers == 0 {
		return nil, nil
	}
	var l clientLimits
	if err := r.read(ctx, namespacePath(r.namespace), &l); err != nil {
		return nil, err
	}
	l = l.over(r.client.defaultLimits.Load())
	own := func(policy string, v any) error {
		if cluster.IsSegment(topic) { // it has no such routes
			return nil
		}
		return r.read(ctx, "/admin/v2"+path+"/"+policy, v)
	}
	for _, x := range [...]struct {
		name, policy string
		clients      int
		inherited    *int
	}{
		{"maxProducersPerTopic", "maxProducers", len(s.Publishers), l.Producers},
		{"maxConsumersPerTopic", "maxConsumers", consumers, l.Consumers},
		{"maxConsumersPerSubscription", "maxConsumersPerSubscription", most, l.PerSubscription},
		{"maxSubscriptionsPerTopic", "maxSubscriptionsPerTopic", subscriptions, l.Subscriptions},
	} {
		if x.clients <= 1 {
			continue
		}
		var limit *int
		err := own(x.policy, &limit)
		if limit = cmp.Or(limit, x.inherited); limit != nil && *limit > 0 && x.clients > *limit {
			return []balance.MoveCost{{Kind: balance.CostClientLimit, Client: x.name}}, err
		} else if err != nil {
			return nil, err
		}
	}
	if consumers == 0 {
		return nil, nil
	}
	var enabled []string
	if err = own("subscriptionTypesEnabled", &enabled); len(enabled) == 0 {
		enabled = l.Types
	}
	disabled := func(kind string) bool { return kind != "" && !slices.Contains(enabled, kind) }
	if len(enabled) > 0 && slices.ContainsFunc(types, disabled) {
		return []balance.MoveCost{{Kind: balance.CostClientLimit, Client: "subscriptionTypesEnabled"}}, err
	}
	return nil, err
}
