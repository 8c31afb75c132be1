package brokerwatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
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
	// witnessWait is how long one of those can store nothing before the next gets its turn.
	witnessWait = 24 * time.Second
	// unreadLife is how long a case stays open while its readings fail, and pausedLife how long it is believed that a
	// broker has paused no connection.
	unreadLife, pausedLife = time.Minute, 30 * time.Second
	// leakLife is how long after a move or stuck writes a pause is suspected to be for good, as in stuck.Connections.
	leakLife = 10 * time.Minute

	// pausingWrites is how many pending writes keep a paused connection from resuming, at Pulsar's defaults.
	pausingWrites = 500
	// soleProducer stands for the address of a topic's only producer, until a reading shows it.
	soleProducer = "?"
)

// confirmation is the part of a sweeper that follows suspects through fresh readings.
type confirmation struct {
	queue     []claim         // not read yet, the most urgent first
	suspected map[string]bool // in the last list, and whether strongly; nil before the first
	cases     []*stuck.Case
	readDue   time.Time                 // of the next round of readings
	dueAt     map[*stuck.Case]time.Time // of the next reading of a case that is confirmed
	cleared   map[string]clearance      // by topic
	failed    map[string]string         // by topic: why its last reading failed
	starved   bool                      // the budget did not suffice for the open cases
	pausedAt  time.Time                 // when the broker's paused connections were last counted
	paused    bool

	backedUp    bool            // in this round, a case has had enough writes pending to pause a connection
	witnesses   []stuck.Suspect // the first one has the turn
	witnessed   *stuck.Reading  // its last reading that showed progress, or else its first
	flowedSince int64           // as in stuck.Judge
}

// claim is a suspect that waits for its first reading.
type claim struct {
	stuck.Suspect
	urgency urgency
	stalled int64 // the longest of Suspect.Stalled, if it is urgent
}

// clearance is when a suspect turned out to be in order, and the stuck.Suspect.Mark that had raised the suspicion.
type clearance struct {
	at   time.Time
	mark int64
}

// enqueue takes in the suspects of a new list. New ones come first, and then those that have gone longest without a
// reading, so that a broker's many slow applications cannot hide a stuck topic.
func (s *sweeper) enqueue(suspects []stuck.Suspect, topics []stuck.Listed) {
	now, known := s.o.Now(), map[string]bool{}
	for _, c := range s.cases {
		known[c.Topic] = true
		if c.Vanished && slices.ContainsFunc(topics, func(t stuck.Listed) bool { return t.Topic == c.Topic }) {
			delete(s.dueAt, c)
		}
	}
	for _, x := range s.queue {
		if x.urgency == stopped { // it stays urgent until it is read
			s.suspected[x.Topic] = false
		}
	}
	suspected := map[string]bool{}
	s.queue = slices.DeleteFunc(s.queue, func(x claim) bool { return x.Client != soleProducer })
	for _, x := range s.queue {
		known[x.Topic] = true
	}
	for _, x := range suspects {
		if c := s.cleared[x.Topic]; !known[x.Topic] && (c.mark != x.Mark || now.Sub(c.at) >= clearedLife) {
			s.queue = append(s.queue, s.claimOf(x))
		}
		if known[x.Topic] = true; !x.Faint {
			suspected[x.Topic] = suspected[x.Topic] || x.Strong
		}
	}
	s.suspected = suspected
	maps.DeleteFunc(s.failed, func(topic, _ string) bool { return !known[topic] })
	maps.DeleteFunc(s.cleared, func(topic string, c clearance) bool {
		return !known[topic] && now.Sub(c.at) >= clearedLife
	})
	slices.SortStableFunc(s.queue, func(a, b claim) int {
		return cmp.Or(cmp.Compare(b.urgency, a.urgency), cmp.Compare(b.stalled, a.stalled),
			s.cleared[a.Topic].at.Compare(s.cleared[b.Topic].at))
	})
	if s.witnessed == nil {
		s.witnesses = busiest(topics, suspected, s.witnesses)
	}
}

// suspectPause queues a topic whose producers seem paused although it has no writes pending. Probes and witnesses show
// that at once, and a list up to two minutes later.
func (s *sweeper) suspectPause(topic, bundle string) {
	const mark = -1 // it rests on no statistics
	c := s.cleared[topic]
	if slices.ContainsFunc(s.cases, func(x *stuck.Case) bool { return x.Topic == topic }) ||
		c.mark == mark && s.o.Now().Sub(c.at) < clearedLife {
		return
	}
	x := stuck.Suspect{Topic: topic, Bundle: bundle, Strong: true, Mark: mark, Client: soleProducer}
	s.queue = slices.DeleteFunc(s.queue, func(x claim) bool { return x.Topic == topic })
	s.queue = slices.Insert(s.queue, 0, claim{Suspect: x, urgency: late})
}

// claimOf compares a suspect with the previous list.
func (s *sweeper) claimOf(x stuck.Suspect) claim {
	c := claim{Suspect: x}
	switch strong, known := s.suspected[x.Topic]; {
	case x.Strong && !strong:
		c.urgency = stopped
	case !known && !x.Faint && s.suspected != nil:
		c.urgency = late
	default:
		return c
	}
	for _, millis := range x.Stalled {
		c.stalled = max(c.stalled, millis)
	}
	return c
}

// busiest returns the topics that can be witnesses. Suspects come last, and one that has fallen silent stays.
func busiest(topics []stuck.Listed, suspected map[string]bool, before []stuck.Suspect) (chosen []stuck.Suspect) {
	rate := func(t *stuck.Listed) float64 {
		if _, suspect := suspected[t.Topic]; suspect {
			return -1 / t.RateIn
		}
		return t.RateIn
	}
	var top []*stuck.Listed
	for i := range topics {
		t := &topics[i]
		wasBusy := slices.ContainsFunc(before, func(x stuck.Suspect) bool { return x.Topic == t.Topic })
		if (t.RateIn > 0 || wasBusy) && t.Producers > 0 && t.Producers < clientsPerRead {
			top = append(top, t)
			slices.SortStableFunc(top, func(a, b *stuck.Listed) int { return cmp.Compare(rate(b), rate(a)) })
			top = top[:min(len(top), witnesses)]
		}
	}
	for _, t := range top {
		chosen = append(chosen, stuck.Suspect{Topic: t.Topic, Bundle: t.Bundle})
	}
	return chosen
}

func (s *sweeper) pay(u urgency) bool { return s.budget.admitReading(s.allowance, s.o.Now(), u) }

// confirm reads the open cases, and as many new suspects as it can afford, and has them judged.
func (s *sweeper) confirm(ctx context.Context, held map[string]int64) {
	s.starved, s.backedUp, s.readDue = false, false, s.o.Now().Add(confirmPeriod)
	dueAt := map[*stuck.Case]time.Time{}
	s.cases = slices.DeleteFunc(s.cases, func(c *stuck.Case) bool {
		if held != nil && held[c.Bundle] == 0 {
			return true
		}
		if dueAt[c] = s.dueAt[c]; s.o.Now().Before(dueAt[c]) {
			return false
		}
		if delete(dueAt, c); !s.pay(begun) {
			s.starved = true
			return false
		}
		open, _ := s.read(ctx, c)
		return !open
	})
	s.readSuspects(ctx, held)
	s.readWitness(ctx)
	stuck.Judge(s.cases, s.flowedSince)
	for _, c := range s.cases {
		switch due := time.UnixMilli(c.Due()); {
		case c.Due() != 0 && due.Before(s.readDue):
			s.readDue = due
		case c.Found == nil, !dueAt[c].IsZero():
		case c.Found.Kind == loadstate.StuckLoading:
			dueAt[c] = time.UnixMilli(c.Found.Seen).Add(loadingPeriod)
		default:
			dueAt[c] = time.UnixMilli(c.Found.Seen).Add(foundPeriod)
		}
	}
	s.dueAt = dueAt
}

// readSuspects opens the cases of a round. Only so many are new, so that the readings of the others stay on time.
func (s *sweeper) readSuspects(ctx context.Context, held map[string]int64) {
	for n := 0; n < maxCases && len(s.queue) > 0 && len(s.cases) < maxCases && !s.starved; n++ {
		c := &stuck.Case{Suspect: s.queue[0].Suspect}
		if held[c.Bundle] == 0 {
			s.queue = s.queue[1:]
			continue
		}
		if !s.pay(s.queue[0].urgency) {
			return
		}
		open, err := s.read(ctx, c)
		if errors.Is(err, cluster.ErrNotAdmitted) {
			return
		}
		if s.queue = s.queue[1:]; open {
			s.cases = append(s.cases, c)
		} else if err != nil { // the broker may be in trouble
			return
		}
	}
}

// read adds a reading to a case, and reports whether that is still open. A failed read neither confirms nor clears a
// topic: a finding stands, a symptom does for a while, and a suspect starts again with the next list.
func (s *sweeper) read(ctx context.Context, c *stuck.Case) (open bool, err error) {
	r, err := s.reading(ctx, c)
	if err != nil {
		s.failed[c.Topic], s.cleared[c.Topic] = err.Error(), clearance{at: s.o.Now()}
		return c.Found != nil || s.o.Now().UnixMilli()-c.ReadAt() < unreadLife.Milliseconds(), err
	}
	if delete(s.failed, c.Topic); r != nil && c.Add(r) {
		s.backedUp = s.backedUp || r.Pending >= pausingWrites
		return true, nil
	}
	if r != nil && r.Partial && r.LedgerState != "Terminated" && c.Strong && len(c.Stalled) > 0 {
		s.failed[c.Topic] = c.Topic + " seems to stand still, but Pulsar has no internal statistics to confirm that"
	}
	s.cleared[c.Topic] = clearance{s.o.Now(), c.Mark}
	return false, nil
}

// gap says why the readings can have missed a stuck topic, or is "".
func (s *sweeper) gap() string {
	waiting := 0
	for waiting < len(s.queue) && s.queue[waiting].urgency == stopped {
		waiting++
	}
	switch {
	case len(s.failed) > 0:
		return s.failed[slices.Min(slices.Collect(maps.Keys(s.failed)))]
	case s.starved:
		return "the cluster has more suspects than can be read"
	case waiting > 0:
		return fmt.Sprintf("it has more suspects than can be read at once (%d are waiting)", waiting)
	}
	return ""
}

func (s *sweeper) reading(ctx context.Context, c *stuck.Case) (*stuck.Reading, error) {
	r, err := s.o.Topics.ReadTopic(ctx, s.id, c.Topic)
	if errors.Is(err, stuck.ErrNotLoaded) && c.Vanished { // the statistics of a topic that is loaded can be slow too
		r, err = &stuck.Reading{NotLoaded: true}, nil
	}
	if r == nil {
		return nil, err
	}
	if r.At = s.o.Now().UnixMilli(); c.Client == soleProducer && len(r.Producers) == 1 {
		c.Client = r.Producers[0].Address
	}
	refused, paused := c.Needs(r)
	if refused {
		limited, cancel := context.WithTimeout(ctx, probeLimit)
		defer cancel()
		r.Refused, err = s.o.Topics.Refuses(limited, c.Topic)
	}
	if age := s.o.Now().Sub(s.pausedAt); paused && err == nil && (age >= clearedLife || !s.paused && age >= pausedLife) {
		var n int
		if n, err = s.o.Topics.PausedConnections(ctx, s.id); err == nil {
			s.paused, s.pausedAt = n > 0, s.o.Now()
		}
	}
	r.Paused = paused && s.paused
	return r, err
}

// readWitness finds out whether the broker stores messages, if a case depends on that.
func (s *sweeper) readWitness(ctx context.Context) {
	before := s.witnessed
	if s.witnessed = nil; !slices.ContainsFunc(s.cases, (*stuck.Case).NeedsWitness) || len(s.witnesses) == 0 ||
		!s.pay(begun) {
		return
	}
	r, err := s.o.Topics.ReadTopic(ctx, s.id, s.witnesses[0].Topic) // a witness that fails proves nothing
	now := s.o.Now().UnixMilli()
	switch {
	case r != nil && (before == nil || r.Stored > before.Stored):
		if r.At, s.witnessed = now, r; before != nil {
			s.flowedSince = before.At
		}
	case r != nil && s.backedUp && r.Pending == 0 && len(r.Producers) > 0:
		// The suspect's writes have paused the witness's connection. Failed storage would have kept its writes pending too.
		s.suspectPause(s.witnesses[0].Topic, s.witnesses[0].Bundle)
		s.witnessed, s.flowedSince = before, now
	case errors.Is(err, cluster.ErrNotAdmitted), r != nil && now-before.At < witnessWait.Milliseconds():
		s.witnessed = before
	default:
		s.witnesses = append(s.witnesses[1:], s.witnesses[0])
	}
}
