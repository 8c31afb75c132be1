package mover_test

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

var halves = [2]string{"t/s/0x00000000_0x40000000", "t/s/0x40000000_0x80000000"}

// scalable assigns every free bundle to a, like an Extensible cluster at its worst.
type scalable struct {
	*busy
	atSplit    []string // the owners of the halves
	unreadable string   // a bundle whose owner cannot be read until it has been looked up
}

func (s *scalable) Owner(ctx context.Context, bundle string, _ ...string) (cluster.Ownership, error) {
	o, err := s.busy.Owner(ctx, bundle)
	s.mu.Lock()
	defer s.mu.Unlock()
	if bundle == s.unreadable {
		o.Owner, err = "", context.DeadlineExceeded
	}
	if o.Owner == "" {
		o.State = event.Free
	}
	return o, err
}

func (s *scalable) HalvesOf(context.Context, string) ([2]string, error) { return halves, nil }

func (s *scalable) SplitSegment(context.Context, string) error {
	s.atSplit = []string{s.owners[halves[0]], s.owners[halves[1]]}
	return nil
}

func (s *scalable) Lookup(_ context.Context, topic, _ string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	bundle := halves[event.TopicHash(topic)>>30]
	if s.owners[bundle] = cmp.Or(s.owners[bundle], a); bundle == s.unreadable {
		s.unreadable = ""
	}
	return "http://" + s.owners[bundle], nil
}

func TestHalvesArePlacedBeforeTheSplit(t *testing.T) {
	const parent = "t/s/0x80000000_0xffffffff"
	for name, x := range map[string]struct {
		before, want []string
		clients      bool // in the first half's bundle
		unreadable   string
	}{
		"free":                 {before: []string{"", ""}, want: []string{b, c}},
		"one is elsewhere":     {before: []string{"", b}, want: []string{c, b}},
		"empty on the source":  {before: []string{a, a}, want: []string{b, c}},
		"both on one receiver": {before: []string{b, b}, want: []string{b, c}},
		"with clients":         {before: []string{a, ""}, want: []string{a, b}, clients: true},
		"with clients and no readable owner": {before: []string{a, ""}, want: []string{a, c}, clients: true,
			unreadable: halves[0]},
		"empty on no receiver": {before: []string{"d:8080", c}, want: []string{b, c}},
	} {
		bubble(t, name, func(t *testing.T, w *busy) {
			s := &scalable{busy: w, unreadable: x.unreadable}
			w.owners[parent], w.owners[halves[0]], w.owners[halves[1]] = a, x.before[0], x.before[1]
			if x.clients {
				w.listed = append(w.listed, withClients("persistent://t/s/other", halves[0], 3))
			}
			m := mover.New(mover.Options{Cluster: s, Owners: s, Clock: cluster.SystemClock{}, Request: time.Minute,
				Verify: time.Minute, Poll: time.Millisecond})
			out := m.Run(t.Context(), plan.Decision{Action: plan.Split, Bundle: parent, Source: a,
				Topic: "segment://t/s/clicks/0000-ffff-0", Receivers: []string{b, c}})
			if out.Result != engine.Done || out.Moved() || !slices.Equal(s.atSplit, x.want) {
				t.Errorf("the halves were on %v, want %v; %+v", s.atSplit, x.want, out)
			}
		})
	}
}
