package connect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"reflect"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

func TestNodeZonesAreReusedAndSurviveFailures(t *testing.T) {
	var zone string
	var failure error
	z := zoneFinder{logger: slog.New(slog.DiscardHandler),
		readNodes: func(context.Context, []string) (map[string]string, error) {
			return map[string]string{"a:1": zone}, failure
		}}
	for _, step := range []struct {
		name       string
		at         time.Duration
		brokers    int
		zone, want string
		err        error
	}{
		{"the first read", 0, 2, "x", "x", nil},
		{"the same brokers", time.Minute, 2, "y", "x", nil},
		{"a broker has left", 2 * time.Minute, 1, "y", "y", nil},
		{"Kubernetes is down", 10 * time.Minute, 1, "", "y", errors.New("refused")},
		{"only the pod has a label", 11 * time.Minute, 1, "z", "z", fs.ErrPermission},
	} {
		zone, failure = step.zone, step.err
		snap := &balance.Snapshot{Now: step.at.Milliseconds(), Brokers: []balance.Broker{{ID: "a:1"}, {ID: "b:1"}}}
		snap.Brokers = snap.Brokers[:step.brokers]
		if z.assign(t.Context(), &fetch.Group{Inline: true}, snap); snap.Brokers[0].Zone != step.want {
			t.Errorf("%s: zone %q, want %q", step.name, snap.Brokers[0].Zone, step.want)
		}
	}
}

func TestPartitionCensus(t *testing.T) {
	census := partitionCensus{}
	add := func(name, hashRange string, bytes float64, partitions ...int) {
		for _, n := range partitions {
			census.add([]admin.TopicStats{{Topic: fmt.Sprint("persistent://t/n/", name, "-partition-", n),
				Bundle: "t/n/" + hashRange, MsgThroughputIn: bytes}})
		}
	}
	const whole = "0x00000000_0xffffffff"
	add("one-unloaded", whole, 100, 0, 1, 3)
	add("single", whole, 100, 0)
	add("only-named-so", whole, 100, 7, 900_000_000)
	add("another-assigner", "0x00000000_0x00000001", 100, 0, 1)
	for i := range 20 {
		add(fmt.Sprintf("quiet-%02d", i), whole, float64(i), 0, 1)
	}
	got := census.busiest()
	first := balance.PartitionedTopic{Name: "persistent://t/n/one-unloaded", Namespace: "t/n", Partitions: 4}
	if len(got) != maxPartitionedPerNamespace || got[1].Name != "persistent://t/n/quiet-13" ||
		!reflect.DeepEqual(got[0], first) {
		t.Errorf("got %+v", got)
	}
}
