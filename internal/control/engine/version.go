package engine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// IsNewer reports whether an error is about stored data that a newer release wrote. A process that finds such data must
// not lead: it could miss a pause or a drain.
func IsNewer(err error) bool { return errors.As(err, new(*cluster.NewerFormatError)) }

// DecodeVersioned decodes a JSON record of a topic into v, whose field "version" is *version. An absent version is 1.
// One above newest is a *cluster.NewerFormatError, whatever the other fields hold.
func DecodeVersioned(topic string, b []byte, v any, version *int, newest int) error {
	if err := json.Unmarshal(b, v); err != nil || *version > newest {
		return cmp.Or(cluster.CheckFormat(topic, b, newest), err)
	}
	if *version = cmp.Or(*version, 1); *version < 1 {
		return fmt.Errorf("version is %d, this program reads 1 to %d", *version, newest)
	}
	return nil
}

// recordV1 has the fields of a version 1 record that version 2 replaced.
type recordV1 struct {
	Memory *struct {
		Strategy string
		State    json.RawMessage
		TooLarge int
		Guard    guard.State
		Seed     uint64 `json:",string"`
		Draws    int64
		Pause    *Pause
		Review   *Review
		Orders   struct{ Drain map[string]DrainOrder }
	}
}

// applyV1 applies a version 1 record. Its memory is a checkpoint without the queue, which every plan replaces.
func (s *State) applyV1(key string, r *Record, payload []byte, lim guard.Limits) {
	if r.Kind == KindPlan {
		s.Queue = nil
	}
	s.apply(key, r, lim)
	var old recordV1
	if json.Unmarshal(payload, &old) != nil || old.Memory == nil {
		return
	}
	m := old.Memory
	s.Strategy, s.Memory, s.TooLarge, s.Moved = m.Strategy, m.State, m.TooLarge, nil
	s.Seed, s.Draws, s.Pause, s.Review = m.Seed, m.Draws, m.Pause, m.Review
	s.setGuard(m.Guard)
	s.Drains = m.Orders.Drain
}

// restore replaces the state with a checkpoint. Those of earlier releases lack the move costs, which then carry over
// from the records before it.
func (s *State) restore(checkpoint State) {
	if checkpoint.Costs == nil {
		checkpoint.Costs = s.Costs.Current(checkpoint.Planned)
	}
	*s = checkpoint
	s.setGuard(s.Guard)
}
