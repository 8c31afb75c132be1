package balance

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// CostKind is one way in which a move can harm a bundle's clients beyond a reconnect. The values are stored.
type CostKind string

// The kinds of cost, with the fields of MoveCost that each one uses.
const (
	// CostTransactions: the namespace produces or acknowledges in transactions. Topic is an example, if one is known.
	CostTransactions CostKind = "transactions"
	// CostUnchecked: the check whether the namespace uses transactions has failed.
	CostUnchecked CostKind = "unchecked"
	// CostExclusiveProducer: the producer Client holds Topic alone, and Count producers are waiting for it.
	CostExclusiveProducer CostKind = "exclusiveProducer"
	// CostAckHoles: the subscription Client of Topic has Count acknowledgment holes, and its broker stores only Limit.
	CostAckHoles CostKind = "ackHoles"
	// CostNonPersistent: Count non-persistent topics have producers and consumers. Topic is one of them.
	CostNonPersistent CostKind = "nonPersistent"
	// CostTopicLoss: an unload deletes Count non-persistent topics, and nothing creates them again. Topic is one of them.
	CostTopicLoss CostKind = "topicLoss"
	// CostLaggingReader: the reader or non-durable subscription Client of Topic is Count entries behind, and its Go
	// client skips messages when it reconnects.
	CostLaggingReader CostKind = "laggingReader"
	// CostUnprotectedReader: Topic has the reader Client, and Detail says why its retention cannot be raised.
	CostUnprotectedReader CostKind = "unprotectedReader"
	// CostCommitRace: the bundle uses transactions, and Detail says why it can only move in a way that risks commits.
	CostCommitRace CostKind = "commitRace"
	// CostAtShutdown: the bundle uses transactions, and stays on Broker until its shutdown releases it.
	CostAtShutdown CostKind = "atShutdown"
	// CostUnverified: the search of the bundle's topics for these costs has failed, and Detail says why.
	CostUnverified CostKind = "unverified"
	// CostUnserved: Broker has not served the topic Detail of the namespace since it moved there.
	CostUnserved CostKind = "unserved"
	// CostClientLimit: the clients of Topic exceed the limit named Client, which applies when they reconnect.
	CostClientLimit CostKind = "clientLimit"
	// CostSlowLoad: after a move to Broker, the bundle's topics were not served for Millis.
	CostSlowLoad CostKind = "slowLoad"
	// CostAbsentClients: clients of the namespace did not reconnect after a move. Topic is set if the move
	// deleted that topic.
	CostAbsentClients CostKind = "absentClients"
)

// MoveCost is one finding about what a move costs the clients of a bundle or a namespace.
type MoveCost struct {
	Kind CostKind `json:"kind"`
	// Scope is the bundle in which it was found, or a namespace if it applies to all of its bundles.
	Scope  string `json:"scope"`
	Topic  string `json:"topic,omitempty"`
	Client string `json:"client,omitempty"`
	Broker string `json:"broker,omitempty"` // broker id
	Count  int64  `json:"count,omitempty"`
	Limit  int64  `json:"limit,omitempty"`
	Millis int64  `json:"millis,omitempty"`
	Detail string `json:"detail,omitempty"`
	// Accepted means that ballastAcceptHarms accepts its harm in this namespace.
	Accepted bool `json:"accepted,omitempty"`

	At    int64 `json:"at"`              // Unix ms when it was last observed
	Until int64 `json:"until,omitempty"` // Unix ms when it is forgotten unless it is observed again; 0 = never
}

// MoveCosts is the account of what moves cost clients: the findings by namespace. The nil account is empty. An account
// is never changed in place, so snapshots can share it.
type MoveCosts map[string][]MoveCost

// CostLevel says how reluctantly a bundle should be moved.
type CostLevel uint8

// The levels, in ascending order.
const (
	CostOrdinary CostLevel = iota // its clients only reconnect
	CostHigh                      // other bundles should move first
	CostSevere                    // slow to load on two brokers, or clients stay away: balance does not justify it
)

var (
	transactionsMove = plan.Code{ID: "TRANSACTIONS_MOVE",
		Template: "{namespace} uses transactions: those that end during the move can stall or fail"}
	exclusiveMoves = plan.Code{ID: "EXCLUSIVE_PRODUCER_MOVES",
		Template: "{topic} has the exclusive producer {producer} ({waiting} waiting): " +
			"another producer can take the topic during the move and fence it permanently"}
	ackHolesMove = plan.Code{ID: "ACK_HOLES_MOVE",
		Template: "subscription {subscription} of {topic} has {holes} acknowledgment holes, and Pulsar stores {limit} " +
			"(managedLedgerMaxUnackedRangesToPersist or its InMetadataStore variant): the new owner can redeliver " +
			"acknowledged messages"}
	nonPersistentMoves = plan.Code{ID: "NON_PERSISTENT_TOPIC_MOVES",
		Template: "non-persistent topics lose the messages that are published until their consumers have reconnected: " +
			"{topic} ({topics} in the bundle)"}
	topicIsLost = plan.Code{ID: "MOVE_DELETES_TOPIC",
		Template: "{topic} will cease to exist ({topics} in the bundle): an unload deletes a non-persistent topic, " +
			"automatic topic creation is off, and Java clients then close permanently; enable it for {namespace}, " +
			"or accept the loss with --allow-topic-loss"}
	readerLags = plan.Code{ID: "LAGGING_READER_MOVES",
		Template: "the reader or non-durable subscription {subscription} of {topic} is {backlog} entries behind, " +
			"and the Go client can skip a message when it reconnects; wait until it has caught up"}
	readerUnprotected = plan.Code{ID: "READER_UNPROTECTED",
		Template: "Pulsar can delete messages of {topic} before its reader {subscription} has read them, and its " +
			"retention cannot be raised for the move: {error}; give its namespace a retention of at least an hour"}
	commitsRace = plan.Code{ID: "MOVE_RISKS_COMMITS",
		Template: "{namespace} uses transactions or may, and this move can lose commits: {why}"}
	atShutdown = plan.Code{ID: "DRAIN_LEFT_TO_SHUTDOWN",
		Template: "it uses transactions or may, so it stays until the shutdown of {broker} hands it over"}
	unverified = plan.Code{ID: "MOVE_UNCHECKED",
		Template: "its topics could not be checked for what a move would cost their clients: {error}"}
	stillUnserved = plan.Code{ID: "NAMESPACE_UNSERVED",
		Template: "{broker} has not served {topic} since its move, so the other bundles of {namespace} wait"}
	overLimit = plan.Code{ID: "CLIENTS_OVER_LIMIT_MOVE",
		Template: "the clients of {topic} connected before its present {limit}, which refuses some of them after a move; " +
			"relax that policy first"}
	topicIsMissing = plan.Code{ID: "TOPIC_MISSING_AFTER_MOVE",
		Template: "the non-persistent topic {topic} no longer exists after a move, so only a drain or an overload moves " +
			"the bundles of {namespace}; create the topic again, restart its clients, then run ballast resume"}
	slowBundleMoves = plan.Code{ID: "SLOW_BUNDLE_MOVES",
		Template: "its topics were unavailable for {unserved:ms} while {broker} loaded them: expect a similar outage"}
	clientsStayAway = plan.Code{ID: "CLIENTS_DO_NOT_RECONNECT",
		Template: "clients of {namespace} did not reconnect after a move, so only a drain or an overload moves its " +
			"bundles; restart or fix those clients, then run ballast resume"}
)

// Reason describes the cost as a warning. It is zero for a kind that this release does not know.
func (c MoveCost) Reason() plan.Reason {
	topic := plan.S("topic", c.Topic)
	switch c.Kind {
	case CostTransactions:
		return transactionsMove.Because(plan.S("namespace", c.namespace()))
	case CostExclusiveProducer:
		return exclusiveMoves.Because(topic, plan.S("producer", cmp.Or(c.Client, "(name unknown)")),
			plan.N("waiting", c.Count))
	case CostAckHoles:
		return ackHolesMove.Because(topic, plan.S("subscription", c.Client), plan.N("holes", c.Count),
			plan.N("limit", c.Limit))
	case CostNonPersistent:
		return nonPersistentMoves.Because(topic, plan.N("topics", c.Count))
	case CostTopicLoss:
		return topicIsLost.Because(topic, plan.N("topics", c.Count), plan.S("namespace", c.namespace()))
	case CostLaggingReader:
		return readerLags.Because(topic, plan.S("subscription", c.Client), plan.N("backlog", c.Count))
	case CostUnprotectedReader:
		return readerUnprotected.Because(topic, plan.S("subscription", c.Client), plan.S("error", c.Detail))
	case CostCommitRace:
		return commitsRace.Because(plan.S("namespace", c.namespace()), plan.S("why", c.Detail))
	case CostAtShutdown:
		return atShutdown.Because(plan.S("broker", c.Broker))
	case CostUnverified:
		return unverified.Because(plan.S("error", c.Detail))
	case CostUnserved:
		return stillUnserved.Because(plan.S("broker", c.Broker), plan.S("topic", c.Detail),
			plan.S("namespace", c.namespace()))
	case CostClientLimit:
		return overLimit.Because(topic, plan.S("limit", c.Client))
	case CostSlowLoad:
		return slowBundleMoves.Because(plan.N("unserved", (c.Millis+500)/1000*1000), plan.S("broker", c.Broker))
	case CostAbsentClients:
		if c.Topic != "" {
			return topicIsMissing.Because(topic, plan.S("namespace", c.namespace()))
		}
		return clientsStayAway.Because(plan.S("namespace", c.namespace()))
	}
	return plan.Reason{}
}

var harms = map[CostKind]plan.Waiver{
	CostExclusiveProducer: plan.Fencing,
	CostClientLimit:       plan.Lockout,
	CostLaggingReader:     plan.ReaderSkip,
	CostUnprotectedReader: plan.ReaderSkip,
	CostAckHoles:          plan.Redelivery,
	CostNonPersistent:     plan.MessageDrop,
	CostTopicLoss:         plan.TopicLoss,
	CostCommitRace:        plan.CommitLoss,
	CostUnverified:        plan.Unchecked,
}

// Harm returns the consent that a move needs because of the finding, or "" if it needs none.
func (c MoveCost) Harm() plan.Waiver { return harms[c.Kind] }

func (c MoveCost) namespace() string {
	if b, err := event.ParseBundle(c.Scope); err == nil {
		return b.Namespace
	}
	return c.Scope
}

// identity is what a later observation of the same finding has in common with it.
func (c MoveCost) identity() MoveCost {
	id := MoveCost{Kind: c.Kind, Scope: c.Scope, Broker: c.Broker}
	switch c.Kind {
	case CostExclusiveProducer, CostLaggingReader, CostUnprotectedReader, CostClientLimit:
		id.Topic = c.Topic
	case CostAckHoles:
		id.Topic, id.Client = c.Topic, c.Client
	default:
	}
	return id
}

// Concerns reports whether the cost applies to a bundle. After a split, the cost of a single topic follows that topic,
// and any other cost applies to every part.
func (c MoveCost) Concerns(bundle string) bool {
	if c.Scope == bundle || c.Scope == event.NamespaceOf(bundle) {
		return true
	}
	found, foundErr := event.ParseBundle(c.Scope)
	asked, askedErr := event.ParseBundle(bundle)
	if foundErr != nil || askedErr != nil || found.Namespace != asked.Namespace {
		return false
	}
	single := c.Topic != "" && (c.Kind != CostNonPersistent && c.Kind != CostTopicLoss || c.Count <= 1)
	if hash := event.TopicHash(c.Topic); single && found.Range.Contains(hash) { // otherwise another assigner placed it
		return asked.Range.Contains(hash)
	}
	return found.Range.Lower < asked.Range.Upper && asked.Range.Lower < found.Range.Upper
}

// Of returns the costs of moving a bundle, the most recently observed first.
func (a MoveCosts) Of(bundle string) (costs []MoveCost) {
	for _, c := range a[event.NamespaceOf(bundle)] {
		if c.Concerns(bundle) {
			costs = append(costs, c)
		}
	}
	slices.SortStableFunc(costs, func(x, y MoveCost) int { return cmp.Compare(y.At, x.At) })
	return costs
}

// Transactional reports whether a namespace is known to use transactions.
func (a MoveCosts) Transactional(namespace string) bool {
	return slices.ContainsFunc(a[namespace], func(c MoveCost) bool { return c.Kind == CostTransactions })
}

// All returns every finding, ordered by namespace.
func (a MoveCosts) All() (costs []MoveCost) {
	for _, namespace := range slices.Sorted(maps.Keys(a)) {
		costs = append(costs, a[namespace]...)
	}
	return costs
}

// With returns the account with further findings, and whether any of them was unknown. Of two observations of the same
// finding it keeps the later one.
func (a MoveCosts) With(found ...MoveCost) (out MoveCosts, added bool) {
	out, copied := a, map[string]bool{}
	for _, c := range found {
		namespace, id := c.namespace(), c.identity()
		i := slices.IndexFunc(out[namespace], func(x MoveCost) bool { return x.identity() == id })
		if i >= 0 && (out[namespace][i] == c || out[namespace][i].At > c.At) {
			continue
		}
		if len(copied) == 0 {
			out = make(MoveCosts, len(a)+1)
			maps.Copy(out, a)
		}
		if !copied[namespace] {
			out[namespace], copied[namespace] = slices.Clone(out[namespace]), true
		}
		if i >= 0 {
			out[namespace][i] = c
		} else {
			out[namespace], added = append(out[namespace], c), true
		}
	}
	return out, added
}

// Without returns the account without the findings for which drop is true.
func (a MoveCosts) Without(drop func(MoveCost) bool) MoveCosts {
	out, copied := a, false
	for namespace, costs := range a {
		if !slices.ContainsFunc(costs, drop) {
			continue
		}
		if !copied {
			out, copied = maps.Clone(a), true
		}
		if out[namespace] = slices.DeleteFunc(slices.Clone(costs), drop); len(out[namespace]) == 0 {
			delete(out, namespace)
		}
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// Current returns the account without the findings that have expired at a time in Unix ms.
func (a MoveCosts) Current(now int64) MoveCosts {
	return a.Without(func(c MoveCost) bool { return c.Until != 0 && c.Until <= now })
}

// LevelOf returns the level of a bundle with the given costs.
func LevelOf(costs []MoveCost) CostLevel {
	level, slowOn := CostOrdinary, ""
	for _, c := range costs {
		if c.Kind == CostAbsentClients {
			return CostSevere
		}
		if level = CostHigh; c.Kind != CostSlowLoad {
			continue
		}
		if slowOn = cmp.Or(slowOn, c.Broker); slowOn != c.Broker {
			return CostSevere
		}
	}
	return level
}

// CostsOf returns the costs of moving a bundle, from Costs and from the Exclusive of an older recording.
func (s *Snapshot) CostsOf(bundle string) []MoveCost {
	costs, topic := s.Costs.Of(bundle), s.Exclusive[bundle]
	listed := func(c MoveCost) bool { return c.Kind == CostExclusiveProducer && c.Topic == topic }
	if topic != "" && !slices.ContainsFunc(costs, listed) {
		costs = append(costs, MoveCost{Kind: CostExclusiveProducer, Scope: bundle, Topic: topic})
	}
	return costs
}

// CostLevels returns the level of every bundle that is above CostOrdinary, by its index in Bundles.
func (s *Snapshot) CostLevels() map[int]CostLevel {
	if len(s.Costs)+len(s.Exclusive) == 0 {
		return nil
	}
	levels := map[int]CostLevel{}
	for i := range s.Bundles {
		if level := LevelOf(s.CostsOf(s.Bundles[i].Name)); level > CostOrdinary {
			levels[i] = level
		}
	}
	return levels
}

// WithCosts returns a snapshot whose account also has the given findings, or s itself if there are none.
func (s *Snapshot) WithCosts(found ...MoveCost) *Snapshot {
	if len(found) == 0 {
		return s
	}
	out := *s
	out.Costs, _ = s.Costs.With(found...)
	return &out
}
