package leader_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics"
)

// led is a cluster that somebody leads, or nobody, by the time since it began.
type led struct {
	cluster.Cluster // what is not asked for panics
	began           time.Time
	by              func(since time.Duration) (int, error)
}

func (l led) Publishers(context.Context, string) (int, error) { return l.by(time.Since(l.began)) }

// Who waits for the leader hears its next record, however late, and gives up half a minute after the last one has gone.
func TestNext(t *testing.T) {
	always := func(time.Duration) (int, error) { return 1, nil }
	for name, tc := range map[string]struct {
		by     func(since time.Duration) (int, error)
		writes time.Duration // when a record is written; 0 = never
		err    string
		after  time.Duration
	}{
		"a slow leader": {always, time.Hour, "", time.Hour},
		"nobody leads": {func(time.Duration) (int, error) { return 0, nil }, 0, "no process is leading",
			30 * time.Second},
		"a leader takes over": {func(d time.Duration) (int, error) { return int(d / (25 * time.Second)), nil }, time.Minute,
			"", time.Minute},
		"the cluster is silent": {func(time.Duration) (int, error) { return 0, errors.New("no route") }, time.Hour,
			"", time.Hour},
		"the last one leaves": {func(d time.Duration) (int, error) { return int(max(0, time.Minute-d) / time.Second), nil },
			0,
			"no process is leading", 80 * time.Second},
		"the user gives up": {always, 0, "deadline exceeded", 2 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
				defer cancel()
				log := topics.NewMemory(topics.MemoryOptions{})
				defer log.Close()
				sub, err := log.Subscribe(ctx, topics.Decisions, topics.SubscribeOptions{From: topics.Latest})
				if err != nil {
					t.Fatal(err)
				}
				want := engine.Record{Version: engine.RecordVersion, Kind: engine.KindLeader, Epoch: 7,
					Leader: &engine.Leadership{What: engine.Leads}}
				began := time.Now()
				if tc.writes > 0 {
					time.AfterFunc(tc.writes, func() {
						payload, _ := json.Marshal(want)
						pub, err := log.Publisher(ctx, topics.Decisions, topics.PublishOptions{})
						if err == nil {
							_, err = pub.Publish(ctx, "removed", nil)
						}
						if err == nil {
							_, err = pub.Publish(ctx, want.Key(), payload)
						}
						if err != nil {
							t.Error(err)
						}
					})
				}
				r, err := leader.Next(ctx, led{began: began, by: tc.by}, sub)
				if tc.err == "" && (err != nil || r.Epoch != want.Epoch) ||
					tc.err != "" && (err == nil || !strings.Contains(err.Error(), tc.err)) {
					t.Errorf("record %+v, error %v, want %q", r, err, tc.err)
				}
				if took := time.Since(began); took != tc.after {
					t.Errorf("it took %v, want %v", took, tc.after)
				}
			})
		})
	}
}
