package delay

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// The verdicts on a broker whose clients are waiting.
var (
	Delayed = plan.Code{ID: "BROKER_DELAYED", Template: "the clients of {broker} wait {wait:ms}; {relief}"}
	Shared  = plan.Code{ID: "DELAY_SHARED",
		Template: "the clients of {broker} wait {wait:ms}, and moves would not help: {why}"}
	FollowsBundle = plan.Code{ID: "DELAY_FOLLOWS_BUNDLE",
		Template: "the clients of {broker} wait {wait:ms}, but the wait has followed its bundles to another broker, so " +
			"more moves would not help; check the clients and policies of those bundles"}
)

// OfApplication reports a delay that is not the broker's, and holds up nothing.
var OfApplication = plan.Code{ID: "APPLICATION_DELAYED",
	Template: "{topics} on {broker} {effect}; the broker is not the cause, so nothing moves"}

var reliefs = map[loadstate.Relief]string{
	loadstate.ReliefNone:      "its load has not been judged yet",
	loadstate.ReliefMeasuring: "Ballast is measuring its traffic before it moves more",
	loadstate.ReliefCatchUp:   "its queues are getting shorter",
	loadstate.ReliefFailing:   "it is failing, which hides longer waits, so its bundles leave as far as others have room",
	loadstate.ReliefUnknown:   "the cause is unknown, so nothing moves; check its bookies and its log",
	loadstate.ReliefOff: "nothing moves because of that unless ballastRelieveDelay is true " +
		"and the strategy is Hindsight",
}

var holds = map[loadstate.Hold]string{
	loadstate.HoldConsumers:     ", because consumers are slow",
	loadstate.HoldSchedule:      ", after scheduled messages fell due",
	loadstate.HoldDispatchLimit: ", because of a dispatch rate limit",
}

// HistoryOf returns what the load model has concluded from a broker's delays.
func HistoryOf(snap *balance.Snapshot, broker int) loadstate.DelayHistory {
	if snap.History == nil {
		return loadstate.DelayHistory{}
	}
	return snap.History.Brokers[snap.Brokers[broker].ID].Delay
}

// ReliefOf returns what the load model has decided about a broker's delay.
func ReliefOf(snap *balance.Snapshot, broker int) loadstate.Relief {
	return HistoryOf(snap, broker).Relief
}

// CauseOf returns why a broker's clients wait. Its episode knows more than the latest readings.
func CauseOf(snap *balance.Snapshot, broker int) loadstate.Cause {
	h, d := HistoryOf(snap, broker), snap.Brokers[broker].Delay
	switch h.Episode.State {
	case loadstate.EpisodeHeld, loadstate.EpisodeMeasuring, loadstate.EpisodeShedding, loadstate.EpisodeEvacuating,
		loadstate.EpisodeReceiving:
		return h.Episode.Cause
	case loadstate.EpisodeVerifying:
		// A backlog keeps the CPU full for as long as on a destination, which slows down writes.
		backlogged := snap.Now-max(h.ShedAt, h.Episode.Began) < receiveTime(h.Episode)
		if h.Episode.Cause == loadstate.CauseCPU && d.Confirmed() && backlogged {
			return loadstate.CauseCPU
		}
	}
	return d.Cause
}

// Impairs reports whether a broker's confirmed delay keeps it from taking more load. One that lies in the storage or in
// an application does not, nor does any if acting on delay is switched off.
func Impairs(snap *balance.Snapshot, broker int) bool {
	cause := CauseOf(snap, broker)
	return snap.Brokers[broker].Delay.Confirmed() && ReliefOf(snap, broker) != loadstate.ReliefOff &&
		cause != loadstate.CauseStorage && cause != loadstate.CauseApplication
}

// WasStalled reports whether a broker's stall has just ended. A stalled broker is not asked about its queues, so its
// prompt probes are no evidence yet that its clients have stopped waiting.
func WasStalled(snap *balance.Snapshot, broker int) bool {
	e := HistoryOf(snap, broker).Episode
	return e.State == loadstate.EpisodeRecovering && e.Evidence == loadstate.EvidenceStall
}

// Reason returns the verdict on a broker whose clients are waiting, or else the zero reason.
func Reason(snap *balance.Snapshot, broker int) plan.Reason {
	b := &snap.Brokers[broker]
	id, wait := plan.S("broker", b.ID), plan.N("wait", b.Delay.Wait)
	switch relief, cause := ReliefOf(snap, broker), CauseOf(snap, broker); {
	case !b.Delay.Confirmed():
		return plan.Reason{}
	case relief == loadstate.ReliefFollows:
		return FollowsBundle.Because(id, wait)
	case HistoryOf(snap, broker).Episode.State == loadstate.EpisodeReceiving:
		return Delayed.Because(id, wait, plan.S("relief", "it is working off the backlog that came with its new bundles"))
	case snap.History != nil && snap.History.FullAt != 0:
		return Delayed.Because(id, wait, plan.S("relief", "the cluster is full"))
	case cause == loadstate.CauseStorage:
		return Shared.Because(id, wait, plan.S("why", "writes wait for the bookies; check BookKeeper"))
	case b.Delay.Shared && relief != loadstate.ReliefDue, relief == loadstate.ReliefShared:
		return Shared.Because(id, wait,
			plan.S("why", "too many other brokers are delayed; check BookKeeper, the network and the hosts"))
	case relief == loadstate.ReliefDue && cause == loadstate.CauseCPU:
		return Delayed.Because(id, wait, plan.S("relief", "it lacks CPU"))
	case relief == loadstate.ReliefDue:
		return Delayed.Because(id, wait, plan.S("relief", "its network link is full"))
	default:
		return Delayed.Because(id, wait, plan.S("relief", reliefs[relief]))
	}
}

// Applications returns the topics on a broker that wait for a reason of their own, the longest wait first, and a reason
// that names them. It returns none while the broker's own delay is confirmed, which can explain any wait.
func Applications(b *balance.Broker) (topics []string, why plan.Reason) {
	waits := filter(b.Waits, reported)
	stuck := b.Sweep != nil && len(b.Sweep.Stuck) > 0 // one topic can hold up all those of its producers' connections
	if b.Delay.Cause != loadstate.CauseApplication || len(waits) == 0 || stuck {
		return nil, plan.Reason{}
	}
	slices.SortStableFunc(waits, func(x, y loadstate.TopicWait) int {
		return cmp.Compare(y.Write+y.Longest, x.Write+x.Longest)
	})
	for _, t := range waits {
		topics = append(topics, t.Topic)
	}
	worst, named, verb := waits[0], strings.TrimPrefix(topics[0], "persistent://"), "is "
	if len(topics) > 1 {
		named, verb = named+" and "+units.Count(len(topics)-1, "other topic"), "are "
	}
	wait := time.Duration(worst.Write+worst.Longest) * time.Millisecond
	effect := verb + "behind by " + units.Duration(wait) + " or more" + holds[worst.Hold]
	if worst.Hold == loadstate.HoldPublishLimit {
		effect = verb + "throttled, as by a publish rate limit"
	}
	return topics, OfApplication.Because(plan.S("topics", named), plan.S("broker", b.ID), plan.S("effect", effect))
}

// IsReason reports whether a reason code is one of those that Reason returns.
func IsReason(code string) bool {
	return code == Delayed.ID || code == Shared.ID || code == FollowsBundle.ID
}

// Worst returns the broker whose clients wait longest, or -1 if none has a confirmed delay.
func Worst(snap *balance.Snapshot) int {
	worst := -1
	for i := range snap.Brokers {
		if d := snap.Brokers[i].Delay; d.Confirmed() && (worst < 0 || d.Wait > snap.Brokers[worst].Delay.Wait) {
			worst = i
		}
	}
	return worst
}
