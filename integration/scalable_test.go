//go:build integration

package integration

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// Commands move a segment and then split it, while its checkpoint consumer lags and its queue is not registered. Every
// consumer gets every message, and the policies are restored. A plain unload is the control.
func TestScalableTopicLosesNothing(t *testing.T) {
	onPulsar5(t)
	onBothManagers(t, scalableTopicLosesNothing)
}

func scalableTopicLosesNothing(t *testing.T, c *harness.Cluster) {
	const backlog, more = 6000, 200 // the client's queues hold about 2,000 messages
	source, destination := c.Brokers()[0], c.Brokers()[1]
	r := startScalableRig(t, c)
	flow := func(s scalableTopic, messages int) {
		for end := s.do(t, "send", 2000, 8, 64).Sent + messages; s.do(t, "report").Sent < end; {
			time.Sleep(50 * time.Millisecond)
		}
		s.requireAll(t, "stream", "queue")
	}
	lagging := func() scalableTopic {
		namespace := c.CreateNamespace(t, 1)
		c.Place(t, namespace, source)
		s := r.create(t, namespace, eachKind...)
		s.each(t, "hold", "checkpoint")
		flow(s, backlog)
		return s
	}
	control, protected := lagging(), lagging()

	c.Move(t, c.Bundles(t, control.namespace)[0], destination)
	r.ballast(t, "done", "move", protected.name, "--to", destination.ID, "--execute")
	flow(protected, more)
	r.ballast(t, "its halves are on", "split", protected.namespace+"/t", "--execute")
	flow(protected, more)
	flow(control, more)
	leader := start(t, c, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress=")
	control.each(t, "resume", "checkpoint")
	if _, missing := control.settle(t, "checkpoint"); missing == 0 {
		t.Error("the control lost nothing, so this test shows nothing")
	}
	protected.each(t, "resume", "checkpoint")
	protected.requireAll(t, "checkpoint")
	leader.says(t, "restored retention", 4*time.Minute)
	if code := leader.stop(t); code != 0 {
		t.Errorf("the leader exited with %d", code)
	}
	r.ballast(t, "", "release")
	if _, policy := protected.layout(t); len(policy) > 0 {
		t.Errorf("the topic's policy is %v, want none", policy)
	}
}

// For ten minutes, Ballast splits two topics and Pulsar merges them again. One has lagging and offline consumers, and
// goes through 100 moves and then a rollout. The other has nearly all the bytes, which Ballast must show as they are.
func TestScalableTopicsSurviveMaintenance(t *testing.T) {
	onPulsar5(t)
	full(t)
	for _, manager := range []harness.Manager{harness.Modular, harness.Extensible} {
		t.Run(manager.String(), func(t *testing.T) {
			o := pulsarDefaults(manager)
			o.Conf["metadataStoreSessionTimeoutMillis"] = "30000" // Pulsar's default
			o.Conf["loadBalancerCPUResourceWeight"] = "0"         // each broker would report the whole host's
			scalableTopicsSurviveMaintenance(t, pool.Fresh(t, o))
		})
	}
}

func scalableTopicsSurviveMaintenance(t *testing.T, c *harness.Cluster) {
	const rounds, movesEach, rate, size = 10, 10, 10, 20_000
	lagging := []string{"lagging-stream", "lagging-queue", "lagging-checkpoint"}
	offline := []string{"offline-stream", "offline-queue"}
	r := startScalableRig(t, c)
	fragile := r.create(t, c.CreateNamespace(t, 8), slices.Concat(eachKind, lagging, offline)...)
	retained, policy := c.CreateNamespace(t, 8), map[string]int{"retentionTimeInMinutes": 60, "retentionSizeInMB": -1}
	if err := c.Do(t.Context(), http.MethodPost, "/admin/v2/namespaces/"+retained+"/retention", policy); err != nil {
		t.Fatal(err)
	}
	steady := r.create(t, retained, eachKind...)
	fragile.each(t, "hold", lagging...)
	fragile.each(t, "close", offline...)
	fragile.do(t, "send", 30, 8, 64)
	steady.do(t, "send", rate, size, 64)
	address := controlplane.FreeAddress(t)
	governRecorded(t, c, r.dir, address)
	time.Sleep(130 * time.Second) // for whole statistics, and until the lagging consumers' queues are full

	stopWatching := watchShownTraffic(t, address, float64(rate*size*(1+len(eachKind))))
	for range rounds {
		end := time.Now().Add(time.Minute)
		for _, s := range []scalableTopic{fragile, steady} {
			r.ballast(t, "its halves are on", "split", s.name, "--execute")
		}
		halves := fragile.active(t)
		for i := range movesEach {
			fragile.moveAway(t, halves[i%2])
		}
		time.Sleep(time.Until(end.Add(-30 * time.Second)))
		for _, s := range []scalableTopic{fragile, steady} {
			halves := s.active(t)
			merge := fmt.Sprintf("%s/merge/%d/%d", s.path, halves[0].ID, halves[1].ID)
			if err := c.Do(t.Context(), http.MethodPost, merge, nil); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(max(time.Until(end), 10*time.Second))
	}
	stopWatching()

	rollout := start(t, c, "rollout", "restart", "--execute", "--restart-with", restarts(t, c))
	<-rollout.done
	stdout, stderr := rollout.text()
	if t.Log(stdout); rollout.wait(t) != 0 {
		t.Errorf("the rollout failed: %s", tail(stderr))
	}
	fragile.each(t, "resume", lagging...)
	fragile.each(t, "open", offline...)
	steady.each(t, "open", "offline-checkpoint") // Pulsar shows no trace of it, so it relies on the operator's retention
	fragile.audit(t, "topic with lagging and offline consumers")
	steady.audit(t, "topic with retention")
}

// moveAway moves a segment to the broker after its owner.
func (s scalableTopic) moveAway(t *testing.T, segment cluster.Segment) {
	t.Helper()
	brokers, owner := s.c.Brokers(), s.stats(t, segment).OwnerBroker
	from := slices.IndexFunc(brokers, func(b *harness.Broker) bool { return b.ID == owner })
	s.ballast(t, "done", "move", segment.String(), "--to", brokers[(from+1)%len(brokers)].ID, "--execute")
}

// watchShownTraffic compares the traffic that a leader shows with the true bytes per second, until it is stopped.
func watchShownTraffic(t *testing.T, address string, truth float64) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var ratios []float64
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Second) {
			shown := 0.0
			for _, b := range shownBrokers(t.Context(), address) {
				if b.Traffic != nil {
					shown += *b.Traffic
				}
			}
			ratios = append(ratios, shown/truth)
		}
	})
	t.Cleanup(watcher.Wait)
	return func() {
		cancel()
		watcher.Wait()
		t.Logf("shown traffic in percent of the truth, every 5s: %s", percents(ratios))
		wrong := slices.DeleteFunc(slices.Clone(ratios), func(r float64) bool { return math.Abs(r-1) <= 0.1 })
		harness.Target(t, "readings of shown traffic that are over 10% off", fmt.Sprintf("%d of %d, from %.0f%% to %.0f%%",
			len(wrong), len(ratios), 100*slices.Min(ratios), 100*slices.Max(ratios)), "none", len(wrong) == 0)
	}
}
