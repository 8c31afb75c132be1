package leader_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/topics"
)

var fixture = flag.String("fixture", "", "write what this code stores to `FILE`, in the format of testdata/stored")

// storedIncidents are open ones with a culprit, with stuck topics, and with lost brokers.
func storedIncidents(at int64) []incident.Incident {
	const topic = "persistent://shop/orders/t"
	found := culprit.FindingOf(&culprit.Attribution{Pattern: culprit.PatternConcentrated, Measure: culprit.MeasureBytes,
		Before: 2e5, During: 2e6, Contributors: []culprit.Contributor{{Namespace: "shop/orders", Topic: topic,
			Before: 2e4, During: 18e5, BytesIn: 9e5, BytesOut: 9e5, ProducerCount: 1,
			Producers: []culprit.Client{{Name: "checkout", Address: "192.0.2.1:4000", Bytes: 9e5}}}}})
	found.Advice = found.Advise(culprit.Capacity{Fits: 0.5})
	moves := []incident.Move{{Start: at, End: at, Action: plan.Unload, Bundle: "shop/orders/0x00000000_0xffffffff",
		Topic: topic, Source: a, Done: true}}
	all := []incident.Incident{
		{Kind: incident.Overload, Cause: incident.Utilization, Culprit: found, Arrived: 1, Arrivals: moves},
		{Kind: incident.Stuck, Cause: incident.NoProgress, Unloaded: 1, Moves: moves, Stuck: []loadstate.StuckTopic{{
			Topic: topic, Bundle: moves[0].Bundle, Kind: loadstate.StuckWrites, Since: at, Seen: at, Stats: "{}"}}},
		{Kind: incident.Lost, Cause: incident.Stopped, AlsoLost: []string{b}, Affected: []string{b}, Clients: 9, Missing: 2},
	}
	for i := range all {
		x := &all[i]
		x.ID, x.Broker, x.Start, x.Seen, x.Outcome = incident.NewID(at+1000*int64(i)), a, at, at, incident.Ongoing
	}
	return all
}

// The scenario of the fixtures in testdata/stored. `make compat` also gives its messages to the last release.
func TestOwnTopicsOpenWhole(t *testing.T) {
	w := newTown(1, 6)
	defer w.stop()
	w.options = func(s *leader.Service) { s.TakeOvers = nil }
	p := w.start()
	w.run(8 * time.Second)
	w.order(t, engine.CommandPause, func(k *engine.Command) { k.Reason = "upgrade" })
	w.order(t, engine.CommandDrain, func(k *engine.Command) {
		k.Reason, k.Args = "new disks", []byte(`{"broker":"`+a+`"}`)
	})
	w.run(12 * time.Second)
	p.kill()
	for i, x := range storedIncidents(w.now.UnixMilli()) {
		r := engine.Record{Version: engine.RecordVersion, Kind: engine.KindIncident, At: w.now.UnixMilli(),
			Instance: p.name, Epoch: 1, Seq: int64(i + 1), Incident: &x}
		payload, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		w.publish(t, message{topics.Decisions, r.Key(), payload})
	}
	brokers := named{simtest.Small(t, nil)}
	err := brokers.SetDynamicConfig(t.Context(), shedding, "true")
	_, begun := leader.NewTakeOvers(w.log, brokers, p.name, p.Now).Begin(t.Context())
	if err := errors.Join(err, begun); err != nil {
		t.Fatal(err)
	}
	w.post(t, engine.CommandResume, func(*engine.Command) {})

	var messages []message
	var file bytes.Buffer
	for _, topic := range []string{topics.Leader, topics.Decisions, topics.Takeover, topics.Commands} {
		sub, err := w.log.Subscribe(t.Context(), topic, topics.SubscribeOptions{From: topics.Earliest})
		if err != nil {
			t.Fatal(err)
		}
		err = topics.Drain(t.Context(), sub, func(m topics.Message) error {
			stored := message{topic, m.Key, m.Payload}
			messages = append(messages, stored)
			return json.NewEncoder(&file).Encode(stored)
		})
		if err := errors.Join(err, sub.Close()); err != nil {
			t.Fatal(err)
		}
	}
	opensWhole(t, messages)
	if *fixture != "" {
		if err := os.WriteFile(*fixture, file.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
