package leader

import (
	"context"
	"fmt"
	"sync"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

// mailbox connects other goroutines of the process to the driver.
type mailbox struct {
	mu       sync.Mutex
	state    *engine.State // as stored; nil = this process is not leading
	progress []engine.Drained
	pending  []engine.Asked
	answers  map[string]chan engine.Answer // by command id; closed when leadership ends
}

// State returns the leader's state, which callers must not modify, and false if this process is not leading. It
// includes every command that Submit has answered. It is safe for concurrent use.
func (s *Service) State() (engine.State, bool) {
	m := &s.mailbox
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state == nil {
		return engine.State{}, false
	}
	return *m.state, true
}

// Progress returns the latest progress of each drain from the decision log, on the leader and on a standby. A drain is
// absent until a cycle has observed it. Callers must not modify the result. It is safe for concurrent use.
func (s *Service) Progress() []engine.Drained {
	s.mailbox.mu.Lock()
	defer s.mailbox.mu.Unlock()
	return s.mailbox.progress
}

// follow reads the leader's topics and updates Progress.
func (s *Service) follow(ctx context.Context) error {
	err := s.follower.follow(ctx)
	s.mailbox.mu.Lock()
	defer s.mailbox.mu.Unlock()
	if s.mailbox.progress = nil; err == nil {
		s.mailbox.progress = s.follower.replay.Progress
	}
	return err
}

// Submit gives a command to this process and waits until its answer is in the decision log. A refusal is an answer that
// is not Done. The error is ErrNotHolder if this process is not leading or stops leading, or that of ctx; a command
// that was already queued can still take effect. It is safe for concurrent use, but not from the Service's hooks.
func (s *Service) Submit(ctx context.Context, k engine.Command) (engine.Answer, error) {
	m, answer := &s.mailbox, make(chan engine.Answer, 1)
	m.mu.Lock()
	if m.state == nil {
		m.mu.Unlock()
		return engine.Answer{}, ErrNotHolder
	}
	if m.answers == nil {
		m.answers = map[string]chan engine.Answer{}
	}
	m.answers[k.ID] = answer
	m.pending = append(m.pending, engine.Asked{Command: k, Received: s.Clock.Now()})
	m.mu.Unlock()
	select {
	case a, ok := <-answer:
		if !ok {
			return a, ErrNotHolder
		}
		return a, nil
	case <-ctx.Done():
		return engine.Answer{}, fmt.Errorf("wait for the answer to %s: %w", k.What, ctx.Err())
	}
}

func (m *mailbox) take() []engine.Asked {
	m.mu.Lock()
	defer m.mu.Unlock()
	pending := m.pending
	m.pending = nil
	return pending
}

// publish makes a state visible and delivers the answers among the records that led to it.
func (m *mailbox) publish(state engine.State, stored []engine.Record) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state = &state
	for _, r := range stored {
		if r.Kind == engine.KindCommand && !r.Answer.Begun && m.answers[r.Command.ID] != nil {
			m.answers[r.Command.ID] <- *r.Answer
			delete(m.answers, r.Command.ID)
		}
	}
}

// close fails the unanswered commands when leadership ends.
func (m *mailbox) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, answer := range m.answers {
		close(answer)
	}
	m.state, m.pending, m.answers = nil, nil, nil
}
