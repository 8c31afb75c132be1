package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics"
)

func TestSweepsComeBetweenTwoBrokers(t *testing.T) {
	for _, answer := range []error{nil, errors.New("it took too long"), ErrNoSweeps} {
		var f fake
		r := f.rollout()
		r.Brokers = append(r.Brokers, Broker{ID: "c"})
		r.Swept = func(context.Context) error { return errors.Join(f.do("sweep"), answer) }
		want := map[bool]int{false: 2, true: 1}[answer == ErrNoSweeps]
		err := r.Run(t.Context())
		if got := strings.Join(f.done, ", "); err != nil || strings.Count(got, "sweep") != want ||
			!strings.Contains(got, "undrain a, sweep, gate 4 b") {
			t.Errorf("%v: got %s, %v", answer, got, err)
		}
	}
}

func TestRolloutAwaitsStatisticsFromAfterTheRestart(t *testing.T) {
	const second = 1000
	for name, x := range map[string]struct {
		change func(seconds int64, x *loadstate.Sweep) // of the second broker; nil = nothing is published
		took   time.Duration
		fails  string
	}{
		"calm":    {func(int64, *loadstate.Sweep) {}, 40 * time.Second, ""},
		"suspect": {func(at int64, x *loadstate.Sweep) { x.Checked -= second * min(at, 30) }, 70 * time.Second, ""},
		"stuck": {func(_ int64, x *loadstate.Sweep) {
			x.Stuck = []loadstate.StuckTopic{{Topic: "t", Bundle: "b", Kind: loadstate.StuckFenced}}
		}, 40*time.Second + findingDelay, ""},
		"refused": {func(_ int64, x *loadstate.Sweep) { x.Checked, x.Gap, x.GapSince = 0, "403", 1 }, 40 * time.Second,
			"403"},
		"endless": {func(_ int64, x *loadstate.Sweep) { x.Checked = 0 }, 4 * time.Minute, "sweep of b has not ended"},
		"silent":  {nil, 90 * time.Second, ErrNoSweeps.Error()},
	} {
		synctest.Test(t, func(t *testing.T) {
			log, began := topics.NewMemory(topics.MemoryOptions{}), time.Now()
			pub, err := log.Publisher(t.Context(), topics.Sweeps, topics.PublishOptions{})
			if err != nil {
				t.Fatal(err)
			}
			for at := int64(10); x.change != nil && at < 240; at += 10 {
				defer time.AfterFunc(time.Duration(at)*time.Second, func() {
					for _, broker := range []string{"a", "b"} {
						s := loadstate.Sweep{Version: loadstate.SweepVersion, At: time.Now().Add(time.Hour).UnixMilli()}
						if s.Checked = s.At - 35*second; broker == "b" {
							x.change(at, &s)
						}
						payload, _ := json.Marshal(s)
						if _, err := pub.Publish(t.Context(), broker, payload); err != nil {
							t.Error(err)
						}
					}
				}).Stop()
			}
			err = awaitSweeps(t.Context(), log, []string{"a", "b"}, began, 4*time.Minute)
			if took := time.Since(began); took != x.took || (err == nil) != (x.fails == "") ||
				!strings.Contains(fmt.Sprint(err), x.fails) {
				t.Errorf("%s: got %v after %v", name, err, took)
			}
		})
	}
}
