package connect_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/topics"
)

// stalls are the topics whose owner answers nothing: calls wait, and subscriptions hear nothing.
type stalls struct{ topics atomic.Pointer[[]string] }

func (m *mockCluster) stall(names ...string) {
	if before := m.stalls.topics.Swap(&names); before != nil {
		for _, topic := range *before {
			m.log.Reconnect(topic)
		}
	}
	for _, topic := range names {
		m.log.Disconnect(topic)
	}
}

func (s *stalls) wait(ctx context.Context, topic string) error {
	for began := time.Now(); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if names := s.topics.Load(); names == nil || !slices.Contains(*names, topic) {
			return nil
		}
		if time.Since(began) > 15*time.Second { // the client's own limit
			return context.DeadlineExceeded
		}
	}
	return ctx.Err()
}

func (p *process) Subscribe(ctx context.Context, topic string, o topics.SubscribeOptions) (topics.Subscription, error) {
	if err := p.cluster.stalls.wait(ctx, topic); err != nil {
		return nil, err
	}
	return p.Log.Subscribe(ctx, topic, o)
}

// stored returns the keys that a persistent topic has values for.
func (m *mockCluster) stored(t *testing.T, topic string) (keys []string) {
	sub, err := m.log.Subscribe(t.Context(), topic, topics.SubscribeOptions{From: topics.Earliest})
	must(t, err)
	defer sub.Close()
	must(t, topics.CatchUp(t.Context(), sub, func(x topics.Message) {
		if keys = slices.DeleteFunc(keys, func(k string) bool { return k == x.Key }); !x.Tombstone() {
			keys = append(keys, x.Key)
		}
	}))
	slices.Sort(keys)
	return keys
}

var loadTopics = []string{topics.Reporter, topics.Reported, topics.LocalBrokerData, topics.BrokerLoadData,
	topics.TopBundles, topics.TrafficSamples, topics.CPUReadings, topics.BundleData, topics.BrokerAverages}

func TestOverloadIsRelievedWhileTopicsAreStalled(t *testing.T) {
	for _, stalled := range [][]string{loadTopics, {topics.Reporter}, {topics.LocalBrokerData}} {
		synctest.Test(t, func(t *testing.T) {
			m := newMock(3, 30, 30)
			p := m.govern(t, "leader")
			time.Sleep(time.Second)
			standby := m.govern(t, "standby")
			time.Sleep(2 * time.Minute)
			m.stall(stalled...)
			time.Sleep(time.Minute)
			m.multiplyTraffic(0, 7)
			if time.Sleep(2 * time.Minute); p.take()["unload"] == 0 {
				t.Fatalf("%v: nothing moved", stalled)
			}
			log := p.logged()
			if strings.Contains(log, "standing by") || !strings.Contains(log, "degraded: cannot publish") {
				t.Errorf("%v: the leader stepped down, or did not say what is degraded", stalled)
			}
			m.stall()
			time.Sleep(40 * time.Second)
			if look, err := standby.views.Look(t.Context(), time.Now()); err != nil || len(look.Frozen) > 0 {
				t.Errorf("%v: afterwards, the standby has no load data: %v, %v", stalled, look.Frozen, err)
			}
		})
	}
}

func TestASuccessorLeadsWhileLoadTopicsAreStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(3, 30, 30)
		first := m.govern(t, "leader")
		time.Sleep(time.Second)
		second := m.govern(t, "standby")
		time.Sleep(time.Minute)
		m.stall(loadTopics...)
		_ = first.stop() // its error is the cancellation
		m.multiplyTraffic(0, 7)
		if time.Sleep(2 * time.Minute); second.take()["unload"] == 0 {
			t.Error("nothing moved")
		}
		m.stall()
	})
}

// The record may name too many brokers, but never too few.
func TestReportsArePublishedOnlyOnRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(4, 30, 30)
		m.stall(topics.Reported)
		p := m.govern(t, "leader")
		if time.Sleep(time.Minute); p.take()[topics.LocalBrokerData] > 0 || len(p.cycleTimes()) == 0 {
			t.Fatalf("reports were published without a record, or there were no cycles: %v", p.cycleTimes())
		}
		m.stall()
		if time.Sleep(time.Minute); p.take()[topics.LocalBrokerData] == 0 || len(m.stored(t, topics.Reported)) != 4 {
			t.Fatalf("no reports, or the record has %v", m.stored(t, topics.Reported))
		}
		m.stall(topics.LocalBrokerData)
		m.with(func() {
			m.brokers = m.brokers[:3]
			for _, ns := range m.namespaces {
				ns.owner %= 3
			}
		})
		if time.Sleep(3 * time.Minute); len(m.stored(t, topics.Reported)) != 4 {
			t.Errorf("the record of a broker was removed before its report: %v", m.stored(t, topics.Reported))
		}
		m.stall()
		if time.Sleep(30 * time.Second); !slices.Equal(m.stored(t, topics.Reported), m.brokers) {
			t.Errorf("the record has %v, want the three that remain", m.stored(t, topics.Reported))
		}
		if _ = p.stop(); len(m.stored(t, topics.Reported)) > 0 {
			t.Errorf("after a stop, the record has %v", m.stored(t, topics.Reported))
		}
	})
}

func TestALeaderOutlastsItsTopicOfCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(3, 30, 30)
		p := m.govern(t, "leader")
		time.Sleep(time.Minute)
		var lost atomic.Bool // a lost message makes the leader subscribe again
		m.log.SetFaults(topics.Faults{Deliver: func(x topics.Message) topics.Delivery {
			if x.Topic == topics.Commands && lost.CompareAndSwap(false, true) {
				m.stalls.topics.Store(&[]string{topics.Commands})
				return topics.Lose
			}
			return topics.Deliver
		}})
		resume := engine.NewCommand(engine.CommandResume, "anna@desk", time.Now(), time.Second)
		must(t, leader.Post(t.Context(), m.log, resume))
		m.multiplyTraffic(0, 7)
		if time.Sleep(2 * time.Minute); p.take()["unload"] == 0 {
			t.Fatal("nothing moved")
		}
		log := p.logged()
		if strings.Contains(log, "standing by") || !strings.Contains(log, "degraded: cannot read commands") {
			t.Error("the leader stepped down, or did not say what is degraded")
		}
		pause := engine.NewCommand(engine.CommandPause, "anna@desk", time.Now(), 5*time.Second)
		pause.Reason = "incident"
		if r, err := leader.Send(t.Context(), m.log, p.conn.Admin, pause); err == nil {
			t.Errorf("a pause that the leader cannot read was answered: %+v", r.Answer)
		}
		m.stall()
		time.Sleep(30 * time.Second)
		m.stall(topics.Commands)
		p.take()
		m.multiplyTraffic(1, 4)
		time.Sleep(3 * time.Minute)
		if state, err := leader.ReadState(t.Context(), m.log); err != nil || state.Pause == nil || p.take()["unload"] > 0 {
			t.Errorf("the late pause is not honored: %+v, %v", state.Pause, err)
		}
		m.stall()
	})
}

func TestAveragesAreStoredOnceTheirTopicsAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(3, 30, 30)
		m.stall(topics.BundleData, topics.BrokerAverages)
		p := m.govern(t, "leader")
		if time.Sleep(30 * time.Second); len(p.cycleTimes()) == 0 {
			t.Fatal("nothing is planned without the averages")
		}
		m.stall()
		if time.Sleep(2 * time.Minute); len(m.stored(t, topics.BundleData)) != 30 {
			t.Errorf("stored: %v", m.stored(t, topics.BundleData))
		}
	})
}
