package brokerwatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
)

const (
	// confirmPeriod is the least time between two readings of a suspect, a little under two default cycles.
	confirmPeriod = 9 * time.Second
	// A topic that is known to be stuck is read every foundPeriod. Each read of one that does not load occupies a
	// connection of the broker until it does, so that is left to the lists, and to a read every loadingPeriod.
	foundPeriod, loadingPeriod = 19 * time.Second, 10 * time.Minute
	// clearedLife is how long a topic that was found to be in order is not read again for the same statistics.
	clearedLife = 5 * time.Minute
	// probeLimit is how long the check for a fence can take.
	probeLimit = 5 * time.Second

	// maxCases is how many topics of a broker are followed at a time, and maxEvidence how many keep their statistics.
	maxCases, maxEvidence = 16, 3
	// witnesses is how many of a broker's busiest topics take turns to show that it stores messages.
	witnesses = 4

	// Readings of suspects take two requests, and are paid from allowances of their own: a rate-limited application would
	// otherwise use up those for surges. The second half of each is kept for strong suspects.
	readingCost, suspectAllowance, suspectsPerMinute, allSuspectsPerMinute = 2, 120, 20, 150
)

// confirmation is the part of a sweeper that follows suspects through fresh readings.
type confirmation struct {
	queue     []stuck.Suspect // not read yet, the most urgent first
	cases     []*stuck.Case
	dueAt     map[*stuck.Case]time.Time // of the next reading of a case that is confirmed
	cleared   map[string]clearance      // by topic
	allowance bucket
	pausedAt  time.Time // when the broker's paused connections were last counted
	paused    bool

	witnesses   []string       // the first one has the turn
	witnessed   *stuck.Reading // its last reading
	flowedSince int64          // as in stuck.Judge
}

// clearance is when a suspect turned out to be in order, and the stuck.Suspect.Mark that had raised the suspicion.
type clearance struct {
	at   time.Time
	mark int64
}

// enqueue takes in the suspects of a new list. Those that have gone longest without a reading come first, so that a
// broker's many slow applications cannot hide a stuck topic.
func (s *sweeper) enqueue(suspects []stuck.Suspect, topics []stuck.Listed) {
	now, known := s.o.Now(), map[string]bool{}
	for _, c := range s.cases {
		known[c.Topic] = true
		if c.Vanished && slices.ContainsFunc(topics, func(t stuck.Listed) bool { return t.Topic == c.Topic }) {
			delete(s.dueAt, c)
		}
	}
	s.queue = nil
	for _, x := range suspects {
		if c := s.cleared[x.Topic]; !known[x.Topic] && (c.mark != x.Mark || now.Sub(c.at) >= clearedLife) {
			s.queue = append(s.queue, x)
		}
		known[x.Topic] = true
	}
	maps.DeleteFunc(s.cleared, func(topic string, c clearance) bool {
		return !known[topic] && now.Sub(c.at) >= clearedLife
	})
	rank := map[bool]int{true: 0, false: 1}
	slices.SortStableFunc(s.queue, func(a, b stuck.Suspect) int {
		return cmp.Or(rank[a.Strong]-rank[b.Strong], s.cleared[a.Topic].at.Compare(s.cleared[b.Topic].at))
	})
	if s.witnessed == nil {
		s.witnesses = busiest(topics)
	}
}

// busiest returns the topics that can be witnesses.
func busiest(topics []stuck.Listed) (names []string) {
	var top []*stuck.Listed
	for i := range topics {
		if t := &topics[i]; t.RateIn > 0 && t.Producers > 0 && t.Producers < clientsPerRead {
			top = append(top, t)
			slices.SortStableFunc(top, func(a, b *stuck.Listed) int { return cmp.Compare(b.RateIn, a.RateIn) })
			top = top[:min(len(top), witnesses)]
		}
	}
	for _, t := range top {
		names = append(names, t.Topic)
	}
	return names
}

// pay charges a reading unless that would exceed a fraction of an allowance. A case that has begun needs only the
// cluster's, which it can overdraw.
func (s *sweeper) pay(fraction float64, begun bool) bool {
	s.sweeps.mu.Lock()
	defer s.sweeps.mu.Unlock()
	all, limit := &s.sweeps.cluster, fraction*suspectAllowance
	all.refill(s.o.Now(), allSuspectsPerMinute)
	s.allowance.refill(s.o.Now(), suspectsPerMinute)
	if all.spent >= 2*limit || !begun && s.allowance.spent >= limit {
		return false
	}
	if all.spent += readingCost; !begun {
		s.allowance.spent += readingCost
	}
	return true
}

// confirm reads the open cases, and as many new suspects as it can afford, and has them judged.
func (s *sweeper) confirm(ctx context.Context, held map[string]int64) {
	s.readGap = ""
	dueAt := map[*stuck.Case]time.Time{}
	s.cases = slices.DeleteFunc(s.cases, func(c *stuck.Case) bool {
		if held != nil && held[c.Bundle] == 0 {
			return true
		}
		if dueAt[c] = s.dueAt[c]; s.o.Now().Before(dueAt[c]) {
			return false
		}
		if delete(dueAt, c); !s.pay(1.5, true) {
			s.readGap = "the cluster has more suspects than can be read"
			return false
		}
		return !s.read(ctx, c)
	})
	// Only so many suspects are new in a round, so that the readings of the others stay on time.
	for n := 0; n < maxCases && len(s.queue) > 0 && len(s.cases) < maxCases && s.readGap == ""; n++ {
		c := &stuck.Case{Suspect: s.queue[0]}
		if !s.pay(map[bool]float64{true: 1, false: 0.5}[c.Strong], false) {
			break
		}
		if s.queue = s.queue[1:]; held[c.Bundle] != 0 && s.read(ctx, c) {
			s.cases = append(s.cases, c)
		}
	}
	s.readWitness(ctx)
	stuck.Judge(s.cases, s.flowedSince)
	for _, c := range s.cases {
		switch {
		case c.Found == nil, !dueAt[c].IsZero():
		case c.Found.Kind == load.StuckLoading:
			dueAt[c] = time.UnixMilli(c.Found.Seen).Add(loadingPeriod)
		default:
			dueAt[c] = time.UnixMilli(c.Found.Seen).Add(foundPeriod)
		}
	}
	s.dueAt = dueAt
}

// read adds a reading to a case, and reports whether that is still open. A failed read neither confirms nor clears a
// topic: a finding stands, and a suspect starts again with the next list.
func (s *sweeper) read(ctx context.Context, c *stuck.Case) (open bool) {
	r, err := s.reading(ctx, c)
	switch {
	case err != nil:
		s.readGap = err.Error()
		return c.Found != nil
	case r != nil && c.Add(r):
		return true
	}
	s.cleared[c.Topic] = clearance{s.o.Now(), c.Mark}
	return false
}

func (s *sweeper) reading(ctx context.Context, c *stuck.Case) (*stuck.Reading, error) {
	r, err := s.o.Topics.ReadTopic(ctx, s.id, c.Topic)
	if errors.Is(err, stuck.ErrNotLoaded) && c.Vanished { // the statistics of a topic that is loaded can be slow too
		r, err = &stuck.Reading{NotLoaded: true}, nil
	}
	if r == nil {
		return nil, err
	}
	r.At = s.o.Now().UnixMilli()
	refused, paused := c.Needs(r)
	if refused {
		limited, cancel := context.WithTimeout(ctx, probeLimit)
		defer cancel()
		r.Refused, err = s.o.Topics.Refuses(limited, c.Topic)
	}
	if paused && err == nil && s.o.Now().Sub(s.pausedAt) >= clearedLife {
		var n int
		if n, err = s.o.Topics.PausedConnections(ctx, s.id); err == nil {
			s.paused, s.pausedAt = n > 0, s.o.Now()
		}
	}
	r.Paused = paused && s.paused
	return r, err
}

// readWitness finds out whether the broker stores messages, if a case depends on that. A witness that has stored
// nothing gives way to the next.
func (s *sweeper) readWitness(ctx context.Context) {
	before := s.witnessed
	if s.witnessed = nil; !slices.ContainsFunc(s.cases, (*stuck.Case).NeedsWitness) || len(s.witnesses) == 0 ||
		!s.pay(1.5, true) {
		return
	}
	r, _ := s.o.Topics.ReadTopic(ctx, s.id, s.witnesses[0]) // a witness that fails proves nothing
	if r == nil || before != nil && r.Stored <= before.Stored {
		s.witnesses = append(s.witnesses[1:], s.witnesses[0])
		return
	}
	if r.At, s.witnessed = s.o.Now().UnixMilli(), r; before != nil {
		s.flowedSince = before.At
	}
}

// publish publishes the findings if they have changed, or a heartbeat is due.
func (s *sweeper) publish(ctx context.Context) {
	x := load.Sweep{Version: load.SweepVersion, At: s.published.At, Gap: cmp.Or(s.listGap, s.readGap)}
	for _, c := range s.cases {
		if c.Found != nil {
			x.Stuck = append(x.Stuck, *c.Found)
		} else if c.Persists() {
			x.Suspects++
		}
	}
	for i := maxEvidence; i < len(x.Stuck); i++ {
		x.Stuck[i].Stats, x.Stuck[i].InternalStats = "", ""
	}
	slices.SortFunc(x.Stuck, func(a, b load.StuckTopic) int { return strings.Compare(a.Topic, b.Topic) })
	if unread := slices.IndexFunc(append(slices.Clip(s.queue), stuck.Suspect{}), func(x stuck.Suspect) bool {
		return !x.Strong
	}); unread > 0 && x.Gap == "" {
		x.Gap = fmt.Sprintf("it has more suspects than can be read at once (%d are waiting)", unread)
	}
	now := s.o.Now().UnixMilli()
	if x.Gap != "" {
		x.GapSince = cmp.Or(s.published.GapSince, now)
	}
	if !reflect.DeepEqual(x, s.published) || now-x.At >= sweepBeat.Milliseconds() {
		x.At = now
		s.published = x
		s.sweepFeed.Publish(ctx, s.id, &x)
	}
}
