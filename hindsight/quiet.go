package hindsight

import (
	"hash/fnv"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// wait is how long a skew is tolerated after brokers joined or left. In a rolling restart it is the whole quiet time:
// the empty broker is about to get the bundles of the next one, and filling it first would overload it.
func (st *State) wait(quiet time.Duration, skew float64) time.Duration {
	if st.zoneBack {
		return min(quiet, zoneWait)
	}
	if st.returned > 0 {
		return min(quiet, stragglerWait)
	}
	if len(st.lostWithin(st.Changed, 2*quiet)) > 1 {
		return quiet
	}
	return time.Duration(float64(quiet) * placement.Patience(skew))
}

// restartOver reports whether a single broker left, once, and is back.
func (st *State) restartOver(snap *balance.Snapshot, quiet time.Duration) bool {
	lost := st.lostWithin(st.Changed, 2*quiet)
	return len(lost) == 1 && st.Lost[lost[0]].Times == 1 && snap.BrokerIndex(lost[0]) >= 0 && st.stopping == ""
}

// loss is how often a broker went of late, and when last (Unix ms).
type loss struct {
	At    int64  `json:"at"`
	Times int    `json:"times"`
	Zone  string `json:"zone,omitempty"`
	Last  bool   `json:"last,omitempty"` // no broker of its zone remained
}

// shutdown is how long a broker that handed over its bundles may stay registered.
const shutdown = 15 * time.Second

// rests says whether a broker comes and goes: it is given nothing until it has stayed for a while, twice as long after
// each loss.
func (st *State) rests(id string, now int64, quiet time.Duration) bool {
	l := st.Lost[id]
	return l.Times > 1 && now-l.At < placement.Probation(l.Times, quiet).Milliseconds()
}

// resting has the brokers that come and go (true) and one that is stopping (false); none where that is most of them, as
// somebody must serve.
func (st *State) resting(snap *balance.Snapshot, quiet time.Duration) map[string]bool {
	out := map[string]bool{}
	for id := range st.Lost {
		if snap.BrokerIndex(id) >= 0 && st.rests(id, snap.Now, quiet) {
			out[id] = true
		}
	}
	if st.stopping != "" && snap.Now-st.Changed < min(quiet, shutdown).Milliseconds() {
		out[st.stopping] = false
	}
	if 2*len(out) > len(snap.Brokers) {
		return nil
	}
	return out
}

// meet notes when brokers came or went; those that are drained are still there.
func (st *State) meet(snap *balance.Snapshot, before *history, quiet time.Duration) {
	undrained := 1 + fingerprint(snap.BrokerIDs())
	all := undrained + fingerprint(snap.Drained)
	changed, fewer := st.Changed, len(snap.Drained) > 0 && len(snap.Brokers) < st.Count
	// If only drained brokers left, it is a scale-in. A new leader must see that too: the scale-in often elects it.
	if st.Brokers != 0 && st.Brokers != all && st.Undrained != undrained {
		st.miss(snap, before)
		// A new leader has no list of the earlier brokers. It assumes a loss unless their number grew.
		assumedLoss := before == nil && (st.Count == 0 || len(snap.Brokers) <= st.Count)
		if st.stopping = ""; assumedLoss || len(st.lostWithin(snap.Now, 2*quiet)) > 0 { // otherwise it is a scale-out
			st.Changed = snap.Now
		}
		fewer = fewer && !assumedLoss && len(st.lostWithin(snap.Now, 0)) == 0
	}
	st.Count = len(snap.Brokers)
	if st.Brokers, st.Undrained = all, 0; len(snap.Drained) > 0 {
		st.Undrained = undrained
	}
	if id := st.history.leaving(before, st.moved); id != "" {
		st.Changed, st.stopping = snap.Now, id
	}
	st.noteZones(snap, before, quiet)
	st.noteScaleIn(snap, fewer, st.Changed != changed, quiet)
	st.moved = nil
}

// fingerprint is additive over disjoint sets of broker ids.
func fingerprint(ids []string) (sum uint64) {
	for _, id := range ids {
		h := fnv.New64a()
		h.Write([]byte(id))
		sum += h.Sum64() + 1
	}
	return sum
}

// lostWithin returns the brokers that left within the last d, in no order.
func (st *State) lostWithin(now int64, d time.Duration) (ids []string) {
	for id, l := range st.Lost {
		if now-l.At <= d.Milliseconds() {
			ids = append(ids, id)
		}
	}
	return ids
}

// miss counts the brokers of the last cycle that have gone.
func (st *State) miss(snap *balance.Snapshot, before *history) {
	if before == nil {
		return
	}
	st.Lost = maps.Clone(st.Lost)
	maps.DeleteFunc(st.Lost, func(_ string, l loss) bool { return snap.Now-l.At > placement.LossMemory.Milliseconds() })
	for _, id := range before.brokers {
		if snap.BrokerIndex(id) < 0 && !slices.Contains(snap.Drained, id) {
			if st.Lost == nil {
				st.Lost = map[string]loss{}
			}
			st.Lost[id] = loss{At: snap.Now, Times: st.Lost[id].Times + 1}
		}
	}
}

// leaving returns a broker that had its part and has handed nearly all of it to others since the history of before: it
// is being stopped. What Ballast itself moved is no sign of that.
func (b *history) leaving(before *history, moved []string) string {
	if before == nil || b == before || min(len(b.minutes), len(before.minutes)) == 0 ||
		!slices.Equal(b.brokers, before.brokers) {
		return ""
	}
	newest, gone, all := b.minutes[len(b.minutes)-1], make([]float64, len(b.brokers)), 0.0
	for _, i := range b.moved {
		// The halves of a segment bring their traffic to bundles that have moved while they were empty.
		at, then := b.was[i], slices.Index(before.names, b.names[i])
		empty := then < 0 || before.traffic(before.latest().cost, int32(then)).Bytes() == 0
		if at >= 0 && !empty && !slices.Contains(moved, b.names[i]) {
			gone[at] += b.traffic(newest.cost, i).Bytes()
		}
	}
	for i := 0; i < len(newest.sums); i += figures {
		all += newest.sums[i+bytesIn] + newest.sums[i+bytesOut]
	}
	for i := range gone {
		has := newest.sums[i*figures+bytesIn] + newest.sums[i*figures+bytesOut]
		if gone[i] > 0 && has+gone[i] > idle*all/float64(len(b.brokers)) && has < (has+gone[i])/10 {
			return b.brokers[i]
		}
	}
	return ""
}

// seconds is a time as people read it.
func seconds(d time.Duration) float64 { return math.Round(d.Seconds()) }
