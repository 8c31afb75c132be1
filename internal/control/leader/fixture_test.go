package leader_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/topics"
)

var fixture = flag.String("fixture", "", "write what this code stores to `FILE`, in the format of testdata/stored")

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
	open := engine.Record{Version: engine.RecordVersion, Kind: engine.KindIncident, At: w.now.UnixMilli(),
		Instance: p.name, Epoch: 1, Seq: 1, Incident: &incident.Incident{ID: incident.NewID(w.now.UnixMilli()),
			Kind: incident.Overload, Broker: a, Outcome: incident.Ongoing}}
	payload, encoded := json.Marshal(open)
	w.publish(t, message{topics.Decisions, open.Key(), payload})
	brokers := named{simtest.Small(t, nil)}
	err := brokers.SetDynamicConfig(t.Context(), shedding, "true")
	_, begun := leader.NewTakeOvers(w.log, brokers, p.name, p.Now).Begin(t.Context())
	if err := errors.Join(err, begun, encoded); err != nil {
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
