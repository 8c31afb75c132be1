package delay_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// partitions returns two equally busy partitions of a namespace's topic, which wait as given.
func partitions(namespace string, w loadstate.TopicWait) (all []loadstate.TopicWait) {
	for i := range 2 {
		w.Topic = fmt.Sprintf("persistent://shop/%s/t-partition-%d", namespace, i)
		w.Bundle, w.At, w.Rate = "shop/"+namespace+"/0x00000000_0xffffffff", now, max(w.Rate, 1000)
		if w.Longest = max(w.Longest, w.Delivery); w.Since == 0 && w.Write+w.Delivery > 0 {
			w.Since = now - 9000
		}
		all = append(all, w)
	}
	return all
}

// broker returns the readings of a broker with one application for each wait, whose round trips take so many ms.
func broker(roundTrip float64, applications ...loadstate.TopicWait) *loadstate.DelayReadings {
	r, wait := suspected(9000, 0, 10, 20), 0.0
	r.Probe, r.UsualRoundTrip, r.Topics = 5, 1, nil
	if r.RoundTrips = nil; roundTrip > 0 {
		r.RoundTrips = slices.Repeat([]float64{roundTrip}, 6)
	}
	for i, w := range applications {
		r.Topics, wait = append(r.Topics, partitions(fmt.Sprint("app", i), w)...), max(wait, delay.Wait(w, delay.Queued(r)))
	}
	r.Queues[0].Wait, r.Queues[1].Wait = wait, wait
	return r
}

func slowProbes(r *loadstate.DelayReadings) *loadstate.DelayReadings {
	r.Probe, r.Queues[0].SlowProbe, r.Queues[1].SlowProbe = 90, true, true
	return r
}

func TestABrokerIsBlamedOnlyOnEvidenceAboutIt(t *testing.T) {
	type wait = loadstate.TopicWait
	const calm, full, noPort = 1, 18, 0
	ok, lags, writes := wait{}, wait{Delivery: 6000}, wait{Write: 3000}
	old := wait{Delivery: 6000, Since: now - 600_000}
	noPermits := wait{Delivery: 6000, Doubtful: true, Hold: loadstate.HoldConsumers}
	well, otherTopics := broker(calm, ok, ok, ok), broker(calm)
	otherTopics.Topics = partitions("other", ok)
	busy := broker(calm, lags, ok, ok)
	busy.RoundTrips = []float64{18, 1, 18, 18, 1, 18}
	briefStalls := broker(calm, writes, ok, ok)
	briefStalls.Stalls = []float64{80, 90, 70}
	for name, c := range map[string]struct {
		own, peer *loadstate.DelayReadings
		cause     loadstate.Cause
		evidence  loadstate.Evidence
	}{
		"nothing waits behind a queue": {broker(full, ok, ok, ok), well, loadstate.CauseNone, ""},

		"a queue on the link":             {broker(full, lags, ok, ok), well, loadstate.CauseLink, loadstate.EvidenceQueue},
		"permits are stuck in that queue": {broker(full, noPermits), well, loadstate.CauseLink, loadstate.EvidenceQueue},
		"a queue beside a slow bookie": {broker(full, writes, ok), broker(calm, writes, ok), loadstate.CauseLink,
			loadstate.EvidenceQueue},
		"a queue long after the wait began": {broker(full, old, ok, ok), well, loadstate.CauseApplication, ""},
		"a queue, and most traffic has long waited": {broker(full, old, old, ok), well, loadstate.CauseLink,
			loadstate.EvidenceQueue},
		"slow probes long after that": {slowProbes(broker(noPort, old)), otherTopics, loadstate.CauseApplication, ""},
		"a queue only now and then":   {busy, well, loadstate.CauseApplication, ""},
		"a queue on Ballast's own link": {broker(full, lags, ok, ok), broker(full, ok, ok, ok),
			loadstate.CauseApplication, ""},
		"slow probes and no client port": {slowProbes(broker(noPort, writes, writes)), well, loadstate.CauseLink,
			loadstate.EvidenceQueue},
		"a slow admin API and a cold read": {slowProbes(broker(noPort, lags, ok, ok)), well, loadstate.CauseApplication, ""},
		"and a slow consumer":              {slowProbes(broker(noPort, noPermits)), well, loadstate.CauseApplication, ""},

		"one of three applications": {broker(calm, lags, ok, ok), well, loadstate.CauseApplication, ""},
		"two together": {broker(calm, lags, lags, ok), well, loadstate.CauseLink,
			loadstate.EvidenceApplications},
		"two of four":            {broker(calm, lags, lags, ok, ok), well, loadstate.CauseApplication, ""},
		"two at different times": {broker(calm, lags, old, ok), otherTopics, loadstate.CauseApplication, ""},
		"two that lag on a peer too": {broker(calm, lags, lags, ok), broker(calm, lags, lags, ok, ok, ok),
			loadstate.CauseApplication, ""},
		"two beside a surge elsewhere": {broker(calm, wait{Delivery: 741}, wait{Delivery: 741}), broker(full, lags),
			loadstate.CauseApplication, ""},

		"the only application":  {broker(calm, lags), otherTopics, loadstate.CauseApplication, ""},
		"which flows on a peer": {broker(calm, lags), well, loadstate.CauseLink, loadstate.EvidenceThroughput},
		"which has grown": {broker(calm, wait{Delivery: 6000, Growth: 2}), otherTopics, loadstate.CauseLink,
			loadstate.EvidenceThroughput},
		"whose producers are held back": {broker(calm, wait{Write: 500, Paused: true, Growth: 2}), well, loadstate.CauseLink,
			loadstate.EvidenceThroughput},
		"whose writes are merely slow": {broker(calm, wait{Write: 2000, Growth: 2}), well, loadstate.CauseUnknown, ""},
		"whose dispatch is limited": {broker(calm, wait{Longest: 9000, Hold: loadstate.HoldDispatchLimit, Growth: 2}), well,
			loadstate.CauseApplication, ""},

		"some writes wait": {broker(calm, writes, ok, ok), well, loadstate.CauseStorage, ""},
		"all, and some on a peer": {broker(calm, wait{Write: 3000, Paused: true, Growth: 2}), broker(calm, writes, ok),
			loadstate.CauseStorage, ""},
		"all, and none on a peer": {broker(calm, writes, writes), well, loadstate.CauseUnknown, ""},
		"threads that react late": {briefStalls, well, loadstate.CauseCPU, loadstate.EvidenceStall},
	} {
		d := judge(now, c.own, c.peer)[0].Delay
		confirmed := c.cause != loadstate.CauseNone && c.cause != loadstate.CauseApplication
		if d.Cause != c.cause || d.Evidence != c.evidence || d.Confirmed() != confirmed {
			t.Errorf("%s: got %+v, want %q by %q", name, d, c.cause, c.evidence)
		}
	}
}

func TestTwoFullLinksOfThreeAreNoSharedDelay(t *testing.T) {
	full := broker(18, loadstate.TopicWait{Delivery: 6000})
	if d := judge(now, full, full, broker(1, loadstate.TopicWait{}))[0].Delay; !d.Confirmed() || d.Shared {
		t.Errorf("got %+v", d)
	}
}

func TestAnApplicationsDelayIsReportedWithItsTopics(t *testing.T) {
	limited := loadstate.TopicWait{Longest: 12_000, Hold: loadstate.HoldDispatchLimit}
	topics, why := delay.Applications(&judge(now, broker(1, loadstate.TopicWait{}, limited))[0])
	const want = "shop/app1/t-partition-0 and 1 other topic on 0 are behind by 12s or more, because of a dispatch rate"
	if len(topics) != 2 || !strings.HasPrefix(why.Readable(), want) {
		t.Errorf("got %v: %s", topics, why.Readable())
	}
}

func TestAReliefFromCPUExplainsSlowWritesOnlyWhileItsBacklogLasts(t *testing.T) {
	for age, want := range map[int64]loadstate.Cause{30_000: loadstate.CauseCPU, 70_000: loadstate.CauseStorage} {
		h := loadstate.DelayHistory{ShedAt: now - age,
			Episode: loadstate.Episode{State: loadstate.EpisodeVerifying, Cause: loadstate.CauseCPU, Began: now - age - 10_000}}
		snap := &balance.Snapshot{Now: now,
			Brokers: []balance.Broker{{ID: "a", Delay: balance.Delay{State: balance.DelayWaiting,
				Cause: loadstate.CauseStorage}}},
			History: &loadstate.History{Brokers: map[string]loadstate.BrokerHistory{"a": {Delay: h}}}}
		if got := delay.CauseOf(snap, 0); got != want {
			t.Errorf("%d ms after the relief, the cause is %s, want %s", age, got, want)
		}
	}
}
