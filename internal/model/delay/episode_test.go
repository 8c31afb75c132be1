package delay_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/delay"
)

func waiting(cause load.Cause, evidence load.Evidence) delay.Facts {
	return delay.Facts{Sampled: true, Surging: true, MayWriteOff: true, Delay: balance.Delay{State: balance.DelayWaiting,
		Since: now, Cause: cause, Evidence: evidence, Shared: cause == load.CauseStorage}}
}

// stage is some facts that hold for so many seconds, and the state at their end.
type stage struct {
	seconds int64
	facts   delay.Facts
	want    load.EpisodeState
}

func TestEpisodes(t *testing.T) {
	link, storage := waiting(load.CauseLink, load.EvidenceQueue), waiting(load.CauseStorage, "")
	with := func(f delay.Facts, change func(*delay.Facts)) delay.Facts {
		change(&f)
		return f
	}
	starved := with(waiting(load.CauseCPU, load.EvidenceStall), func(f *delay.Facts) {
		f.Delay.Stalled, f.Surging = true, false
	})
	shed := stage{1, with(link, func(f *delay.Facts) { f.Shed = true }), load.EpisodeVerifying}
	for name, c := range map[string]struct {
		stages   []stage
		verified bool
	}{
		"a relief that helps": {[]stage{{1, link, load.EpisodeShedding}, shed, {11, link, load.EpisodeVerifying},
			{5, delay.Facts{Recovered: true, HasShed: true}, load.EpisodeNone}}, true},
		"another broker's relief": {[]stage{{1, link, load.EpisodeShedding},
			{5, delay.Facts{Recovered: true}, load.EpisodeNone}}, false},
		"one that is too small": {[]stage{{1, link, load.EpisodeShedding}, shed, {12, link, load.EpisodeShedding}}, false},
		"one whose topics still wait": {[]stage{{1, link, load.EpisodeShedding}, shed,
			{190, delay.Facts{}, load.EpisodeVerifying}, {5, delay.Facts{}, load.EpisodeNone}}, false},
		"a surge that ends by itself": {[]stage{{1, link, load.EpisodeShedding}, {13, delay.Facts{}, load.EpisodeNone}},
			false},
		"no sample comes": {[]stage{{10, with(link, func(f *delay.Facts) { f.Sampled = false }), load.EpisodeMeasuring},
			{1, with(link, func(f *delay.Facts) { f.Sampled = false }), load.EpisodeShedding}}, false},
		"the backlog of a slow bookie": {[]stage{{40, storage, load.EpisodeHeld}, {25, link, load.EpisodeRecovering},
			{10, delay.Facts{}, load.EpisodeNone}}, false},
		"a surge after it": {[]stage{{600, storage, load.EpisodeHeld}, {31, link, load.EpisodeShedding}}, false},
		"an unknown cause turns out to be the link": {[]stage{{20, waiting(load.CauseUnknown, ""), load.EpisodeHeld},
			{1, link, load.EpisodeShedding}}, false},
		"a surge beside it": {[]stage{{600, storage, load.EpisodeHeld},
			{1, with(link, func(f *delay.Facts) { f.StorageWaits = true }), load.EpisodeShedding}}, false},
		"the backlog of a stall": {[]stage{{20, starved, load.EpisodeEvacuating}, {5, shed.facts, load.EpisodeRecovering},
			{14, link, load.EpisodeRecovering}, {5, delay.Facts{Recovered: true}, load.EpisodeNone}}, false},
		"a surge after a delay that followed its bundles": {[]stage{
			{1, with(link, func(f *delay.Facts) { f.Received = true }), load.EpisodeReceiving},
			{300, with(link, func(f *delay.Facts) { f.Follows = true }), load.EpisodeHeld},
			{1, link, load.EpisodeShedding}}, false},
		"acting on delay is off": {[]stage{{30, with(link, func(f *delay.Facts) { f.Off = true }), load.EpisodeHeld}}, false},
	} {
		var e load.Episode
		at, verified := int64(now), false
		for i, s := range c.stages {
			for range s.seconds {
				at += 1000
				s.facts.Now = at
				next, ok := delay.Next(e, s.facts)
				next.Tested = next.Tested || next.State == load.EpisodeShedding
				e, verified = next, verified || ok
			}
			if e.State != s.want {
				t.Errorf("%s: after stage %d, the episode is %+v, want %q", name, i+1, e, s.want)
			}
		}
		if verified != c.verified {
			t.Errorf("%s: verified is %v", name, verified)
		}
	}
}

func TestEveryEpisodeEndsAndOnlyABrokersOwnDelaySheds(t *testing.T) {
	causes := []load.Cause{load.CauseLink, load.CauseCPU, load.CauseStorage, load.CauseUnknown}
	states := []balance.DelayState{balance.DelayNone, balance.DelayWaiting, balance.DelayCatchingUp}
	rapid.Check(t, func(t *rapid.T) {
		var e load.Episode
		at := int64(now)
		for range 40 {
			at += rapid.Int64Range(1000, 30_000).Draw(t, "elapsed")
			f := waiting(rapid.SampledFrom(causes).Draw(t, "cause"), "")
			f.Now, f.Delay.State = at, rapid.SampledFrom(states).Draw(t, "state")
			for _, fact := range []*bool{&f.Shed, &f.HasShed, &f.Received, &f.FromFailing, &f.Follows, &f.Recovered,
				&f.Sampled, &f.Surging, &f.Degraded, &f.MayWriteOff} {
				*fact = rapid.IntRange(0, 3).Draw(t, "fact") == 0
			}
			e, _ = delay.Next(e, f)
			if e.State == load.EpisodeShedding && !f.Delay.Cause.OfBroker() || e.State != load.EpisodeNone && e.Until < at {
				t.Fatalf("%+v after %+v", e, f)
			}
		}
		var seen []load.EpisodeState
		for end := at + 240_000; at < end; at += 5000 {
			e, _ = delay.Next(e, delay.Facts{Now: at})
			seen = append(seen, e.State)
		}
		if e.State != load.EpisodeNone {
			t.Fatalf("without a delay, it went through %v", slices.Compact(seen))
		}
	})
}
