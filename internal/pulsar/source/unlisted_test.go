package source_test

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/topics/event"
)

// The last list of a broker that no longer answers predates every later answer of the cluster.
func TestAnUnreadableListDoesNotPreserveAnOldAnswer(t *testing.T) {
	s := newStored(t)
	s.want(t, 0, event.Owned, a)
	s.lists[a] = nil
	for _, to := range []string{b, c} {
		if err := s.Unload(t.Context(), s.bundles[0], to); err != nil {
			t.Fatal(err)
		}
		s.after(t, 5*time.Second)
		s.want(t, 65*time.Second, event.Owned, to)
	}
}
