package retention

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/topics"
)

// Reads and writes of the records are limited. Their topic can be on the broker whose full link is to be relieved, and
// a write that fails there delays the relief for longer than a slow one does.
const readTimeout, writeTimeout = 10 * time.Second, 30 * time.Second

// store keeps the records on topics.TemporaryPolicies, under the key "CLUSTER POLICY SCOPE".
type store struct {
	log     topics.Log
	cluster Cluster
	access  *semaphore.Weighted // writes share it, and a read takes all of it, so that it cannot undo one

	mu      sync.Mutex
	records map[string]Record // by scope, which has one policy
	read    time.Time
	exists  bool // the topic
}

func newStore(log topics.Log, c Cluster) *store {
	return &store{log: log, cluster: c, access: semaphore.NewWeighted(math.MaxInt64), records: map[string]Record{}}
}

func (s *store) keyPrefix(ctx context.Context) (string, error) {
	name, err := s.cluster.Name(ctx)
	return name + " ", err
}

// get returns a scope's record, or the zero value.
func (s *store) get(scope string) Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.records[scope]
}

// all returns the records, ordered by scope.
func (s *store) all() []Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.records), func(a, b Record) int { return strings.Compare(a.Scope, b.Scope) })
}

func (s *store) readWithin(maxAge time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.read) < maxAge
}

// refresh reads what other processes have stored, unless it did less than maxAge ago. It creates nothing.
func (s *store) refresh(ctx context.Context, maxAge time.Duration) error {
	if s.readWithin(maxAge) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if err := s.access.Acquire(ctx, math.MaxInt64); err != nil {
		return fmt.Errorf("read %s: %w", topics.TemporaryPolicies, err)
	}
	defer s.access.Release(math.MaxInt64)
	if s.readWithin(maxAge) {
		return nil
	}
	records, err := s.load(ctx)
	if err != nil && !errors.Is(err, topics.ErrNoTopic) {
		return fmt.Errorf("read %s: %w", topics.TemporaryPolicies, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.read, s.exists = time.Now(), err == nil; s.exists { // what a deleted topic held is still restored
		s.records = records
	}
	return nil
}

func (s *store) load(ctx context.Context) (map[string]Record, error) {
	prefix, err := s.keyPrefix(ctx)
	if err != nil {
		return nil, err
	}
	sub, err := s.log.Subscribe(ctx, topics.TemporaryPolicies,
		topics.SubscribeOptions{From: topics.Earliest, Compacted: true, Existing: true})
	if err != nil {
		return nil, err
	}
	defer sub.Close()
	latest := map[string][]byte{}
	err = topics.CatchUp(ctx, sub, func(m topics.Message) {
		key, ours := strings.CutPrefix(m.Key, prefix)
		if policy, scope, _ := strings.Cut(key, " "); ours && (policy == policyName || policy == mergePolicy) {
			latest[scope] = m.Payload
		}
	})
	if err != nil {
		return nil, err
	}
	records := map[string]Record{}
	for scope, payload := range latest {
		if len(payload) == 0 {
			continue
		}
		if records[scope], err = Decode(payload); err != nil {
			return nil, fmt.Errorf("the record of %s: %w", scope, err)
		}
	}
	return records, nil
}

// Decode reads a message of topics.TemporaryPolicies.
func Decode(payload []byte) (r Record, err error) {
	err = engine.DecodeVersioned(topics.TemporaryPolicies, payload, &r, &r.Version, FormatVersion)
	return r, err
}

// put stores a record, or deletes one without holds.
func (s *store) put(ctx context.Context, r Record) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := s.write(ctx, r); err != nil {
		return fmt.Errorf("write %s: %w", topics.TemporaryPolicies, err)
	}
	return nil
}

func (s *store) write(ctx context.Context, r Record) error {
	if err := s.access.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.access.Release(1)
	prefix, err := s.keyPrefix(ctx)
	if err != nil {
		return err
	}
	var payload []byte
	if len(r.Holds) > 0 {
		if payload, err = json.Marshal(r); err != nil {
			return err
		}
	}
	s.mu.Lock()
	exists := s.exists
	s.mu.Unlock()
	if !exists { // automatic creation may be off
		if err := s.cluster.CreateTopic(ctx, topics.TemporaryPolicies); err != nil {
			return err
		}
	}
	pub, err := s.log.Publisher(ctx, topics.TemporaryPolicies, topics.PublishOptions{SendTimeout: writeTimeout})
	if err != nil {
		return err
	}
	defer pub.Close()
	_, err = pub.Publish(ctx, prefix+r.Policy+" "+r.Scope, payload)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch s.exists = true; {
	case err != nil:
		s.read = time.Time{} // it may have been stored
	case payload == nil:
		delete(s.records, r.Scope)
	default:
		s.records[r.Scope] = r
	}
	return err
}
