package retention

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics"
)

const (
	namespace = "shop/orders"
	orders    = "persistent://shop/orders/created"
	source    = "b1:8080"
)

var (
	temporary = &admin.Retention{Minutes: 61, MB: -1}
	notFound  = &webclient.Error{Status: 404, Kind: webclient.NotFound}
)

// fake is a cluster that answers as Pulsar 4.2.4 does. Each topic has the reader "r", which is at entry 10 of 100.
type fake struct {
	Cluster // for scalable topics, see scaling

	t   *testing.T
	log *topics.Memory

	mu       sync.Mutex
	config   map[string]string
	policies map[string]*admin.Retention // by scope; "global " precedes that of a global policy
	quotas   map[string]time.Duration
	topics   map[string]*fakeTopic
	silent   bool // the topics' owner
	ignores  bool // writes are accepted, and have no effect
	writes   int
	logged   strings.Builder

	registered string // the last subscription
}

func (f *fake) Layout(context.Context, string) (admin.Layout, error) { return admin.Layout{}, nil }

func (f *fake) Register(_ context.Context, topic, subscription string) error {
	f.change(func() { f.registered = subscription + " on " + topic })
	return nil
}

type fakeTopic struct {
	admin.ReaderProgress
	unloaded bool
}

func inBubble(t *testing.T, test func(*testing.T, *fake)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{t: t, log: topics.NewMemory(topics.MemoryOptions{}), policies: map[string]*admin.Retention{},
			config: map[string]string{"topicLevelPoliciesEnabled": "true", "systemTopicEnabled": "true"},
			quotas: map[string]time.Duration{}, topics: map[string]*fakeTopic{}}
		defer f.log.Close()
		for _, name := range []string{orders, orders + "-partition-0", orders + "-partition-1"} {
			f.topics[name] = &fakeTopic{ReaderProgress: admin.ReaderProgress{Newest: 7, JustLoaded: true, Size: 100 << 20,
				Passed: map[string]stuck.Position{"r": {Ledger: 7, Entry: 10}}}}
		}
		test(t, f)
	})
}

func (f *fake) keeper() *Keeper { return New(f, f.log, "test", slog.New(slog.NewTextHandler(f, nil))) }

// lead runs a keeper until stop is called.
func (f *fake) lead(k *Keeper) (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() { k.Run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

func (f *fake) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fake) protect(k *Keeper, topic string) {
	f.t.Helper()
	asked := []Topic{{Name: topic, Readers: []string{"r"}}}
	if failed := k.Protect(f.t.Context(), source, asked); len(failed) > 0 {
		f.t.Fatalf("Protect: %v", failed)
	}
}

// move closes a topic's ledger after 100 entries, and loads it again without its reader.
func (f *fake) move(topic string) {
	f.change(func() {
		t := f.topics[topic]
		t.ClosedEnd = &stuck.Position{Ledger: t.Newest, Entry: 99}
		t.Newest, t.Passed, t.unloaded, f.silent = t.Newest+1, nil, false, false
	})
}

func (f *fake) read(topic string, ledger, entry int64) {
	f.change(func() { f.topics[topic].Passed = map[string]stuck.Position{"r": {Ledger: ledger, Entry: entry}} })
}

// after lets time pass, and then checks a scope's policy.
func (f *fake) after(d time.Duration, scope string, want *admin.Retention) {
	f.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	if got := f.policies[scope]; !same(got, want) {
		f.t.Fatalf("the retention of %s is %s, want %s\n%s", scope, describe(got), describe(want), &f.logged)
	}
}

func (f *fake) stored() []Record {
	records, err := f.keeper().Raised(f.t.Context())
	if err != nil {
		f.t.Error(err)
	}
	return records
}

func (f *fake) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.logged.Write(p)
}

// ask waits for a silent owner in vain, and otherwise answers under the lock.
func (f *fake) ask(ctx context.Context, scope string, answer func() error) error {
	f.mu.Lock()
	if f.silent && strings.Contains(scope, "://") {
		f.mu.Unlock()
		<-ctx.Done()
		return &webclient.Error{Kind: webclient.Canceled, Err: ctx.Err()}
	}
	defer f.mu.Unlock()
	return answer()
}

func (f *fake) Name(context.Context) (string, error)                     { return "local", nil }
func (f *fake) CreateTopic(context.Context, string) error                { return nil }
func (f *fake) RuntimeConfig(context.Context) (map[string]string, error) { return f.config, nil }

func (f *fake) Topics(ctx context.Context, _ string, _ time.Duration) (list []admin.TopicStats, err error) {
	err = f.ask(ctx, orders, func() error {
		for name, t := range f.topics {
			if !t.unloaded {
				list = append(list, admin.TopicStats{Topic: name})
			}
		}
		return nil
	})
	return list, err
}

func (f *fake) RetentionOf(ctx context.Context, scope string, global bool) (r *admin.Retention, err error) {
	err = f.ask(ctx, scope, func() error {
		if r = f.policies[scope]; global {
			r = f.policies["global "+scope]
		}
		return nil
	})
	return r, err
}

func (f *fake) SetRetention(ctx context.Context, scope string, r *admin.Retention) error {
	recorded := false
	for _, stored := range f.stored() {
		recorded = recorded || stored.Scope == scope
	}
	if !recorded {
		f.t.Errorf("the retention of %s changes without a stored record", scope)
	}
	return f.ask(ctx, scope, func() error {
		if cluster.WholeTopic(scope) != scope ||
			r != nil && r.Minutes > 0 && time.Duration(r.Minutes)*time.Minute <= max(f.quotas[scope], f.quotas[namespace]) {
			return &webclient.Error{Status: 412, Kind: webclient.Precondition}
		}
		if f.writes++; !f.ignores {
			f.policies[scope] = r
		}
		return nil
	})
}

func (f *fake) BacklogQuotaAge(ctx context.Context, scope string) (age time.Duration, err error) {
	err = f.ask(ctx, scope, func() error {
		age = f.quotas[scope]
		return nil
	})
	return age, err
}

func (f *fake) BundleOf(_ context.Context, topic string) (string, error) { return topic, nil }

func (f *fake) OwnerOf(_ context.Context, topic string, _ ...string) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if t := f.topics[topic]; t != nil && t.ClosedEnd != nil {
		return "b2:8080", nil
	}
	return source, nil
}

func (f *fake) NewestLedger(_ context.Context, _, topic string) (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.topics[topic] == nil {
		return 0, &webclient.Error{Status: 500, Kind: webclient.Server, Temporary: true}
	}
	return f.topics[topic].Newest, nil
}

func (f *fake) ReaderProgress(ctx context.Context, topic string, _ []string) (p admin.ReaderProgress, err error) {
	err = f.ask(ctx, topic, func() error {
		t := f.topics[topic]
		if t == nil {
			return notFound
		}
		if t.unloaded {
			f.t.Errorf("%s was loaded by a request", topic)
		}
		p = t.ReaderProgress
		return nil
	})
	return p, err
}
