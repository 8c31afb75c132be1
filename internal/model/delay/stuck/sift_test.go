package stuck_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
)

const minute = 60_000

func flowing(name string) stuck.Listed {
	app := []stuck.Connection{{Address: "app:1", Rate: 10}}
	return stuck.Listed{Topic: name, Bundle: "b", RateIn: 10, Producers: 1, Publishers: app,
		Subscriptions: []stuck.ListedSubscription{{Name: "s", Ready: true, RateOut: 10, Unread: 3, Backlog: 5,
			Consumers: app}}}
}

// listAt is a list at a minute of a broker that has owned the bundle since another.
func listAt(at, held int64, topics ...stuck.Listed) *stuck.List {
	return &stuck.List{At: (100 + at) * minute, Interval: minute, Held: map[string]int64{"b": (100 + held) * minute},
		Topics: topics}
}

func remembering(t *testing.T) *stuck.Memory {
	m := new(stuck.Memory)
	for at := int64(2); at <= 5; at++ {
		if got := m.Sift(listAt(at, 0, flowing("a"), flowing("t"))); len(got) > 0 {
			t.Fatalf("topics that flow are suspected: %+v", got)
		}
	}
	return m
}

func TestMissingTopicIsSuspectedOnceStatisticsCoverItsBundle(t *testing.T) {
	m := remembering(t)
	if got := m.Sift(listAt(7, 6, flowing("t"))); len(got) > 0 {
		t.Errorf("got %+v one period after a move", got)
	}
	if got := m.Sift(listAt(8, 6, flowing("t"))); len(got) != 1 || got[0].Topic != "a" || !got[0].Vanished {
		t.Errorf("got %+v, want a to have vanished", got)
	}
	if got := m.Sift(listAt(16, 6, flowing("t"))); len(got) > 0 {
		t.Errorf("got %+v, want it forgotten", got)
	}
}

func TestConsumersAreMissedOnlyAfterAMove(t *testing.T) {
	alone := flowing("t")
	alone.Subscriptions = []stuck.ListedSubscription{{Name: "s", Backlog: 600}}
	if got := remembering(t).Sift(listAt(8, 6, flowing("a"), alone)); len(got) != 1 || len(got[0].Deserted) != 1 {
		t.Errorf("got %+v, want a deserted subscription", got)
	}
	m := remembering(t)
	for _, l := range []*stuck.List{listAt(6, 0, flowing("a"), alone), listAt(9, 7, flowing("a"), alone)} {
		if got := m.Sift(l); len(got) > 0 {
			t.Errorf("got %+v for consumers that left before the move", got)
		}
	}
}

func TestOneListShowsThatConsumersAreSteady(t *testing.T) {
	for connected, want := range map[int64]int{2 * minute: 1, minute: 0} {
		m, l, alone := new(stuck.Memory), listAt(5, 0, flowing("t")), flowing("t")
		l.Topics[0].Subscriptions[0].Connected = l.At - connected
		m.Sift(l)
		alone.Subscriptions = []stuck.ListedSubscription{{Name: "s", Backlog: 600}}
		if got := m.Sift(listAt(8, 6, alone)); len(got) != want {
			t.Errorf("after consumers of %d ms: got %+v, want %d suspects", connected, got, want)
		}
	}
}

func TestProducersDateAMoveThatLoadReportsShowLate(t *testing.T) {
	for before, want := range map[int64]bool{40_000: true, 3 * minute: false} { // the latter is of an earlier stay
		alone := flowing("t")
		alone.Subscriptions = []stuck.ListedSubscription{{Name: "s", Backlog: 600}}
		l := listAt(7, 7, flowing("a"), alone)
		l.Renewed, l.Topics[0].Connected = l.At-10_000, l.At-before
		got := remembering(t).Sift(l)
		if len(got) > 0 != want || want && got[0].NotBefore != l.At-before+90_000 {
			t.Errorf("with a producer from %d ms before the report: got %+v", before, got)
		}
	}
}

func TestTopicWithoutItsProducersIsSuspected(t *testing.T) {
	left := flowing("t")
	left.Producers, left.Publishers = 0, nil
	if got := remembering(t).Sift(listAt(6, 0, flowing("a"), left)); len(got) != 1 || !got[0].LostProducers {
		t.Errorf("got %+v", got)
	}
}

func TestSilentConnectionIsSuspectedOnlyAfterAMove(t *testing.T) {
	for name, x := range map[string]struct {
		moved  bool
		change func(*stuck.Listed)
		want   int
	}{
		"paused":           {true, func(*stuck.Listed) {}, 1},
		"no move":          {false, func(*stuck.Listed) {}, 0},
		"pending writes":   {true, func(l *stuck.Listed) { l.Pending = 1000 }, 0},
		"still publishing": {true, func(l *stuck.Listed) { l.Publishers[0].Rate = 0.1 }, 0},
		"acknowledging":    {true, func(l *stuck.Listed) { l.Subscriptions = flowing("").Subscriptions }, 0},
	} {
		var c stuck.Connections
		first, l := listAt(2, 0, flowing("a"), flowing("t")), listAt(3, 0)
		if x.moved { // no load report has shown that yet
			first.Topics = append(first.Topics, stuck.Listed{Topic: "x", Bundle: "gone"})
			first.Held["gone"], l.Held["gone"] = l.Held["b"], l.Held["b"]
		}
		c.Sift(first)
		for _, topic := range []string{"a", "t"} {
			l.Topics = append(l.Topics, stuck.Listed{Topic: topic, Bundle: "b", Producers: 1,
				Publishers: []stuck.Connection{{Address: "app:1"}}})
		}
		x.change(&l.Topics[1])
		if got := c.Sift(l); len(got) != x.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestConnectionThatFallsSilentWithinAPeriodIsSuspectedAtOnce(t *testing.T) {
	for _, x := range []struct {
		a, t float64 // messages/s after 10
		wait int64   // ms until it counts; 0 = it is no suspect
	}{{5, 5, 60_000}, {2.5, 2, 45_000}, {5, 1, 0}, {5, 10, 0}, {9.5, 9.5, 0}} {
		var c stuck.Connections
		c.Sift(listAt(2, 0, flowing("a"), flowing("t")))
		l := listAt(3, 0, flowing("a"), flowing("t"))
		l.Topics[0].Publishers[0].Rate, l.Topics[1].Publishers[0].Rate, l.StuckAt = x.a, x.t, l.At-minute
		if got := c.Sift(l); len(got) > 0 != (x.wait > 0) || len(got) > 0 && got[0].NotBefore != l.At+x.wait {
			t.Errorf("%+v: got %+v", x, got)
		}
	}
}

func TestClientsAreMissedInTheFirstStatisticsAfterAMoveButGetTimeToReturn(t *testing.T) {
	alone := flowing("t")
	alone.Subscriptions = []stuck.ListedSubscription{{Name: "s", Backlog: 600}}
	l := listAt(7, 6, flowing("a"), alone)
	l.At, l.Renewed = l.Held["b"]+10_000, l.Held["b"]+5000
	got := remembering(t).Sift(l)
	if len(got) != 1 {
		t.Fatalf("got %+v, want a deserted subscription", got)
	}
	got[0].NotBefore -= l.Held["b"] // the readings count their time from the move
	deserted := func(at int64, _ *stuck.Reading, s *stuck.Subscription) { s.Consumers, s.Backlog = nil, at }
	if kind, seconds := follow(got[0], 1, true, deserted); kind == "" || 10+seconds != 90 {
		t.Errorf("got %q %ds after the move, want 90s", kind, 10+seconds)
	}
}
