package leader_test

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/topics"
)

// message is one line of a fixture in testdata/stored.
type message struct {
	Topic   string          `json:"topic"`
	Key     string          `json:"key"`
	Payload json.RawMessage `json:"payload,omitempty"`
}

func (t *town) publish(tb testing.TB, m message) {
	tb.Helper()
	pub, err := t.log.Publisher(tb.Context(), m.Topic, topics.PublishOptions{})
	if err != nil {
		tb.Fatal(err)
	}
	defer pub.Close()
	if _, err := pub.Publish(tb.Context(), m.Key, m.Payload); err != nil {
		tb.Fatal(err)
	}
}

func readFixture(t *testing.T, release string) (messages []message) {
	t.Helper()
	data, err := os.ReadFile("testdata/stored/" + release + ".jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(data) {
		var m message
		if err := json.Unmarshal(line, &m); err != nil {
			t.Fatal(err)
		}
		messages = append(messages, m)
	}
	return messages
}

// Each fixture is what that release's leader wrote on a simulated cluster: three moves, a pause, a drain of broker a,
// and a crash that left a take-over in force and a resume unanswered. Never regenerate them with later code.
func TestTopicsOfEarlierReleasesOpenWhole(t *testing.T) {
	for _, release := range []string{"d50bb4f", "bab1f17", "26515f0", "e9ddb15a", "e93bf04b", "fc058520", "489eabfd"} {
		t.Run(release, func(t *testing.T) { opensWhole(t, readFixture(t, release)) })
		t.Run(release+" after its commands were pruned", func(t *testing.T) {
			opensWhole(t, slices.DeleteFunc(readFixture(t, release), func(m message) bool {
				return strings.HasSuffix(m.Key, "/command") || strings.HasSuffix(m.Key, "/pause")
			}))
		})
	}
}

// named is a cluster that has only a name.
type named struct{ cluster.Cluster }

func (named) Name(context.Context) (string, error) { return "town", nil }

func opensWhole(t *testing.T, messages []message) {
	w, records := newTown(1, 6), 0
	defer w.stop()
	for _, m := range messages {
		if w.publish(t, m); m.Topic == topics.Decisions {
			records++
		}
	}
	if got := len(w.records()); got != records {
		t.Errorf("%d of %d records are readable", got, records)
	}
	s, err := leader.ReadState(t.Context(), w.log)
	if err != nil || s.Pause == nil || s.Pause.Reason != "upgrade" || s.Drains[a].Reason != "new disks" || s.Seed != 1 ||
		len(s.Memory) == 0 || len(s.Guard.Moved) < 3 || len(s.Queue)+len(s.Begun) > 0 {
		t.Errorf("state %+v, error %v", s, err)
	}
	taken, err := leader.NewTakeOvers(w.log, named{}, "", time.Now).Current(t.Context())
	if err != nil || taken == nil || *taken.Found[shedding] != "true" || taken.Set[shedding] != "false" {
		t.Errorf("take-over %+v, error %v", taken, err)
	}

	w.run(time.Minute)
	began := w.now
	w.options = func(s *leader.Service) { s.TakeOvers = nil }
	w.start()
	w.run(time.Minute)
	answers := w.since(began, engine.KindCommand)
	if len(answers) != 1 || answers[0].Command.What != engine.CommandResume || answers[0].Epoch != 2 {
		t.Errorf("answers of the next leader: %+v", answers)
	}
	if last := w.cycles[len(w.cycles)-1]; last.Pause == nil || last.N <= s.Cycle || w.on(a) > 0 {
		t.Errorf("cycle %d has pause %v; the drained broker has %d bundles", last.N, last.Pause, w.on(a))
	}
}

func TestNewerRecordsStopLeading(t *testing.T) {
	for _, tc := range []struct {
		topic   string
		running bool
	}{
		{topics.Decisions, false}, {topics.Commands, false}, {topics.Leader, false}, {topics.Takeover, false},
		{topics.Decisions, true}, {topics.Commands, true},
	} {
		for _, payload := range []string{`{"version":3}`, `{"at":"another type","version":3}`} {
			w := newTown(1, 12)
			p := w.start()
			if tc.running {
				w.run(8 * time.Second)
			}
			requests := len(w.requests)
			w.publish(t, message{tc.topic, "town", []byte(payload)})
			w.run(time.Minute)
			if !engine.IsNewer(p.err) || !strings.Contains(p.err.Error(), tc.topic) || len(w.requests) > requests {
				t.Errorf("%+v, %s: error %v, %d more moves", tc, payload, p.err, len(w.requests)-requests)
			}
			if _, err := leader.ReadState(t.Context(), w.log); tc.topic == topics.Decisions && !engine.IsNewer(err) {
				t.Errorf("ReadState: %v", err)
			}
			w.stop()
		}
	}
}

func TestNewerRecordsOnOtherTopicsPreventTheTakeOver(t *testing.T) {
	w := process(t, simtest.Small(t, nil), "one", engine.Govern, script{}, true)
	w.service.Compatible = func(context.Context) error { return &cluster.NewerFormatError{} }
	if cycles, err := w.run(t, 1); !engine.IsNewer(err) || len(cycles)+len(dynamic(t, w.Embedded)) > 0 {
		t.Errorf("error %v after %d cycles, configuration %v", err, len(cycles), dynamic(t, w.Embedded))
	}
}
