package delay_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func waiting(cause loadstate.Cause, evidence loadstate.Evidence) delay.Facts {
	return delay.Facts{Sampled: true, Surging: true, MayWriteOff: true, Delay: balance.Delay{State: balance.DelayWaiting,
		Since: now, Cause: cause, Evidence: evidence, Shared: cause == loadstate.CauseStorage}}
}

// stage is some facts that hold for so many seconds, and the state at their end.
type stage struct {
	seconds int64
	facts   delay.Facts
	want    loadstate.EpisodeState
}

func TestEpisodes(t *testing.T) {
	link, storage := waiting(loadstate.CauseLink, loadstate.EvidenceQueue), waiting(loadstate.CauseStorage, "")
	with := func(f delay.Facts, change func(*delay.Facts)) delay.Facts {
		change(&f)
		return f
	}
	starved := with(waiting(loadstate.CauseCPU, loadstate.EvidenceStall), func(f *delay.Facts) {
		f.Delay.Stalled, f.Surging = true, false
	})
	shed := stage{1, with(link, func(f *delay.Facts) { f.Shed = true }), loadstate.EpisodeVerifying}
	for name, c := range map[string]struct {
		stages   []stage
		verified bool
	}{
		"a relief that helps": {[]stage{{1, link, loadstate.EpisodeShedding}, shed, {11, link, loadstate.EpisodeVerifying},
			{5, delay.Facts{Recovered: true, HasShed: true}, loadstate.EpisodeNone}}, true},
		"another broker's relief": {[]stage{{1, link, loadstate.EpisodeShedding},
			{5, delay.Facts{Recovered: true}, loadstate.EpisodeNone}}, false},
		"one that is too small": {[]stage{{1, link, loadstate.EpisodeShedding}, shed, {12, link, loadstate.EpisodeShedding}},
			false},
		"one whose topics still wait": {[]stage{{1, link, loadstate.EpisodeShedding}, shed,
			{190, delay.Facts{}, loadstate.EpisodeVerifying}, {5, delay.Facts{}, loadstate.EpisodeNone}}, false},
		"a surge that ends by itself": {[]stage{{1, link, loadstate.EpisodeShedding},
			{13, delay.Facts{}, loadstate.EpisodeNone}},
			false},
		"no sample comes": {[]stage{{10, with(link, func(f *delay.Facts) { f.Sampled = false }), loadstate.EpisodeMeasuring},
			{1, with(link, func(f *delay.Facts) { f.Sampled = false }), loadstate.EpisodeShedding}}, false},
		"the backlog of a slow bookie": {[]stage{{40, storage, loadstate.EpisodeHeld},
			{25, link, loadstate.EpisodeRecovering},
			{10, delay.Facts{}, loadstate.EpisodeNone}}, false},
		"a surge after it": {[]stage{{600, storage, loadstate.EpisodeHeld}, {31, link, loadstate.EpisodeShedding}}, false},
		"an unknown cause turns out to be the link": {[]stage{{20, waiting(loadstate.CauseUnknown, ""),
			loadstate.EpisodeHeld},
			{1, link, loadstate.EpisodeShedding}}, false},
		"a surge beside it": {[]stage{{600, storage, loadstate.EpisodeHeld},
			{1, with(link, func(f *delay.Facts) { f.StorageWaits = true }), loadstate.EpisodeShedding}}, false},
		"the backlog of a stall": {[]stage{{20, starved, loadstate.EpisodeEvacuating},
			{5, shed.facts, loadstate.EpisodeRecovering},
			{14, link, loadstate.EpisodeRecovering}, {5, delay.Facts{Recovered: true}, loadstate.EpisodeNone}}, false},
		"a surge after a delay that followed its bundles": {[]stage{
			{1, with(link, func(f *delay.Facts) { f.Received = true }), loadstate.EpisodeReceiving},
			{300, with(link, func(f *delay.Facts) { f.Follows = true }), loadstate.EpisodeHeld},
			{1, link, loadstate.EpisodeShedding}}, false},
		"acting on delay is off": {[]stage{{30, with(link, func(f *delay.Facts) { f.Off = true }), loadstate.EpisodeHeld}},
			false},
	} {
		var e loadstate.Episode
		at, verified := int64(now), false
		for i, s := range c.stages {
			for range s.seconds {
				at += 1000
				s.facts.Now = at
				next, ok := delay.Next(e, s.facts)
				next.Tested = next.Tested || next.State == loadstate.EpisodeShedding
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
	causes := []loadstate.Cause{loadstate.CauseLink, loadstate.CauseCPU, loadstate.CauseStorage, loadstate.CauseUnknown}
	states := []balance.DelayState{balance.DelayNone, balance.DelayWaiting, balance.DelayCatchingUp}
	rapid.Check(t, func(t *rapid.T) {
		var e loadstate.Episode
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
			if e.State == loadstate.EpisodeShedding && !f.Delay.Cause.OfBroker() || e.State != loadstate.EpisodeNone &&
				e.Until < at {
				t.Fatalf("%+v after %+v", e, f)
			}
		}
		var seen []loadstate.EpisodeState
		for end := at + 240_000; at < end; at += 5000 {
			e, _ = delay.Next(e, delay.Facts{Now: at})
			seen = append(seen, e.State)
		}
		if e.State != loadstate.EpisodeNone {
			t.Fatalf("without a delay, it went through %v", slices.Compact(seen))
		}
	})
}
