package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

// ownerPatience is how long a topic's owner may take for one step, before the namespace's retention is raised instead.
const ownerPatience = 3 * time.Second

var (
	errDisabled = errors.New("topic policies are disabled: enable topicLevelPoliciesEnabled and systemTopicEnabled, " +
		"or give the namespace an hour of retention")
	errNotInEffect = errors.New("the brokers accepted the retention policy, but do not show it")
	errOwnPolicy   = errors.New("its owner does not answer, and its own retention policy overrides the namespace's")
)

// Topic is a topic that is about to be unloaded.
type Topic struct {
	Name       string   // a persistent topic, a partition or a segment
	Readers    []string // its non-durable subscriptions
	AtShutdown bool     // it is left to the shutdown of its owner, which can be minutes away
	Split      bool     // it is a segment that is split instead, which Pulsar then deletes regardless of readers
}

// Protect makes sure that the topics' closed ledgers outlive an unload. It returns, by topic name, why a topic could
// not be protected.
//
// Only a topic's owner serves its policies. If that does not answer, the namespace's retention is raised until the
// topic has a new owner. A policy of the topic's own overrides that, and cannot be seen meanwhile. A scalable topic can
// have no policy, so its namespace's is raised until the readers have caught up.
func (k *Keeper) Protect(ctx context.Context, source string, topics []Topic) map[string]error {
	return k.protect(ctx, source, topics, false)
}

// Check is Protect for a dry run: it changes nothing, and reports the topics that could not be protected.
func (k *Keeper) Check(ctx context.Context, source string, topics []Topic) map[string]error {
	return k.protect(ctx, source, topics, true)
}

func (k *Keeper) protect(ctx context.Context, source string, topics []Topic, dry bool) map[string]error {
	byScope := map[string][]Topic{}
	for _, t := range topics {
		scope := cluster.WholeTopic(t.Name)
		if cluster.IsSegment(t.Name) {
			_, scope = event.Topic(t.Name)
		}
		if len(t.Readers) > 0 {
			byScope[scope] = append(byScope[scope], t)
		}
	}
	if len(byScope) == 0 {
		return nil
	}
	a, unprepared := k.prepare(ctx, dry)
	var mu sync.Mutex
	var g errgroup.Group
	failed := map[string]error{}
	g.SetLimit(concurrent)
	for _, scope := range slices.Sorted(maps.Keys(byScope)) {
		g.Go(func() error {
			err := unprepared
			if err == nil {
				err = a.protect(ctx, source, scope, byScope[scope])
			}
			if err != nil {
				mu.Lock()
				defer mu.Unlock()
				for _, t := range byScope[scope] {
					failed[t.Name] = err
				}
			}
			return nil
		})
	}
	_ = g.Wait() // the errors are in failed
	return failed
}

// attempt is one call of Protect or Check.
type attempt struct {
	*Keeper
	dry           bool
	topicPolicies bool // they are enabled
	defaults      *admin.Retention
	defaultQuota  time.Duration
	silent        atomic.Bool // an owner has not answered, so the remaining topics do not wait for theirs
}

func (k *Keeper) prepare(ctx context.Context, dry bool) (*attempt, error) {
	var config map[string]string
	var g errgroup.Group
	g.Go(func() error { return k.store.refresh(ctx, recordsAge) })
	g.Go(func() (err error) {
		config, err = k.cluster.RuntimeConfig(ctx)
		return err
	})
	if err := g.Wait(); err != nil {
		return nil, err
	}
	seconds, _ := strconv.ParseInt(config["backlogQuotaDefaultLimitSecond"], 10, 32) // absent means none
	return &attempt{Keeper: k, dry: dry, defaults: admin.DefaultRetention(config),
		defaultQuota:  time.Duration(seconds) * time.Second,
		topicPolicies: config["topicLevelPoliciesEnabled"] == "true" && config["systemTopicEnabled"] == "true"}, nil
}

// protect handles the topics that share a policy.
func (a *attempt) protect(ctx context.Context, source, scope string, topics []Topic) error {
	if !a.silent.Load() {
		holds, size, err := a.holdsAtOwner(ctx, source, topics)
		if err == nil && len(holds) > 0 {
			err = a.raise(ctx, scope, holds, size)
		}
		if !unanswered(err) || ctx.Err() != nil {
			return err
		}
		if e, _ := errors.AsType[*webclient.Error](err); e.Status == 0 {
			a.silent.Store(true)
		}
	}
	var holds []Hold
	for _, t := range topics {
		holds = append(holds, newHold(source, t, admin.ReaderProgress{Newest: unknown}))
	}
	_, namespace := event.Topic(topics[0].Name)
	return a.raise(ctx, namespace, holds, unknown)
}

// unanswered reports whether a request failed without having been refused.
func unanswered(err error) bool {
	e, ok := errors.AsType[*webclient.Error](err)
	return ok && (e.Status < 400 || e.Temporary || webclient.Unowned(err))
}

// patiently limits a step that needs a topic's owner, and leaves time for the namespace's policy.
func patiently(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := ownerPatience
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/2)
	}
	return context.WithTimeout(ctx, limit)
}

// holdsAtOwner returns the holds of the topics that still exist, and the size of the largest.
func (a *attempt) holdsAtOwner(ctx context.Context, source string, topics []Topic) (holds []Hold, size int64, _ error) {
	for _, t := range topics {
		ctx, cancel := patiently(ctx)
		p, err := a.cluster.ReaderProgress(ctx, t.Name, t.Readers)
		cancel()
		if errors.Is(err, webclient.NotFound) {
			continue
		} else if err != nil {
			return nil, 0, err
		}
		holds, size = append(holds, newHold(source, t, p)), max(size, p.Size)
	}
	return holds, size, nil
}

func newHold(source string, t Topic, p admin.ReaderProgress) Hold {
	h := Hold{Topic: t.Name, Source: cmp.Or(p.Owner, source), At: time.Now().UnixMilli(), Ledger: p.Newest,
		AtShutdown: t.AtShutdown, Split: t.Split, Readers: map[string]*position{}}
	for _, name := range t.Readers {
		h.Readers[name] = nil
		if at, connected := p.Passed[name]; connected {
			h.Readers[name] = new(position(at))
		}
	}
	return h
}

// raise adds holds to a scope's record, and raises its retention unless that suffices for topics of a size.
func (a *attempt) raise(ctx context.Context, scope string, holds []Hold, size int64) error {
	unlock, err := a.lock(ctx, scope)
	if err != nil {
		return err
	}
	defer unlock()
	r, inEffect, err := a.plan(ctx, scope, size)
	if err != nil || r == nil || a.dry {
		return r.overriding(err)
	}
	if err := a.store.put(ctx, r.with(holds)); err != nil || inEffect {
		return err
	}
	limited, cancel := patiently(ctx)
	defer cancel()
	if err := a.set(limited, scope, &r.Set); err != nil {
		return r.overriding(err)
	}
	message := "raised a topic's retention until its readers have caught up"
	if cluster.IsSegment(holds[0].Topic) {
		message = "raised a namespace's retention until the checkpoint consumers of its scalable topics have caught up"
	} else if r.ofNamespace() {
		message = "raised a namespace's retention for readers, because their topic's owner does not answer"
	}
	a.logger.Info(message, "scope", scope, "from", describe(r.Found), "to", describe(&r.Set))
	return nil
}

// overriding makes an error final if the topic is known to have its own policy, since the namespace's would not apply.
func (r *Record) overriding(err error) error {
	if r == nil || r.Found == nil || r.ofNamespace() || !unanswered(err) {
		return err
	}
	return fmt.Errorf("%w: %s", errOwnPolicy, err.Error())
}

// plan returns the record that a scope needs, or nil if its retention suffices without one.
func (a *attempt) plan(ctx context.Context, scope string, size int64) (r *Record, inEffect bool, err error) {
	ctx, cancel := patiently(ctx)
	defer cancel()
	stored := a.store.get(scope)
	r = &Record{Version: FormatVersion, Policy: policyName, Scope: scope, Instance: a.instance, Holds: stored.Holds}
	if a.topicPolicies || r.ofNamespace() {
		if r.Found, err = a.cluster.RetentionOf(ctx, scope, false); err != nil {
			return nil, false, err
		}
	}
	if stored.inEffect(r.Found) {
		return &stored, true, nil
	}
	hidden := []*admin.Retention{r.Found}
	if r.Found == nil {
		if hidden, err = a.inherited(ctx, *r); err != nil {
			return nil, false, err
		}
	}
	if suffices(*cmp.Or(hidden...), size) {
		return nil, false, nil
	}
	if !a.topicPolicies && !r.ofNamespace() {
		return nil, false, errDisabled
	}
	quota, err := a.cluster.BacklogQuotaAge(ctx, scope)
	if _, namespace := event.Topic(scope); err == nil && !r.ofNamespace() {
		var inherited time.Duration
		inherited, err = a.cluster.BacklogQuotaAge(ctx, namespace)
		quota = max(quota, inherited)
	}
	r.Set = raised(max(quota, a.defaultQuota), hidden...)
	return r, false, err
}

// inherited returns the policies that apply to a scope without one of its own. The first that is not nil wins.
func (a *attempt) inherited(ctx context.Context, r Record) (_ []*admin.Retention, err error) {
	if r.ofNamespace() {
		return []*admin.Retention{a.defaults}, nil
	}
	var global *admin.Retention
	if a.topicPolicies {
		if global, err = a.cluster.RetentionOf(ctx, r.Scope, true); err != nil {
			return nil, err
		}
	}
	_, namespace := event.Topic(r.Scope)
	before := a.store.get(namespace)
	shared, err := a.cluster.RetentionOf(ctx, namespace, false)
	for _, temporary := range []Record{before, a.store.get(namespace)} { // it can begin or end during the read
		if temporary.inEffect(shared) {
			shared = temporary.Found
			break
		}
	}
	return []*admin.Retention{global, cmp.Or(shared, a.defaults)}, err
}
