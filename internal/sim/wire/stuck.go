package wire

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

type object = map[string]any

// errNotLoaded is Pulsar's answer about a topic that does not load.
var errNotLoaded = &simulate.Error{Status: http.StatusInternalServerError,
	Err: errors.New("org.apache.pulsar.common.util.FutureUtil$LowOverheadTimeoutException: Failed to load topic")}

func (s *server) unloadTopic(w http.ResponseWriter, r *http.Request) {
	id, err := s.asked(r)
	if err == nil {
		err = s.e.UnloadTopic(r.Context(), id, topicOf(r))
	}
	answer(w, nil, err)
}

// position is the place of a topic's entry, of which each message is one.
func position(entry float64) string { return fmt.Sprintf("1:%d", int64(entry)) }

// sinceFault returns how many messages a stuck topic has received since its fault.
func sinceFault(t *simulate.TopicFigures) int64 { return int64(t.Counted.MsgIn-t.Stuck.Before) + 1 }

// stuckStats changes the statistics of a topic to show its fault, if it has one.
func stuckStats(t *simulate.TopicFigures, stats object) object {
	if t.Stuck.Kind == "" {
		return stats
	}
	subscription := stats["subscriptions"].(object)[simulate.Subscription].(object)
	subscription["type"], subscription["msgOutCounter"] = "Shared", int64(t.Stuck.Before)
	switch t.Stuck.Kind {
	case loadstate.StuckSubscription:
		subscription["msgBacklog"] = sinceFault(t)
	case loadstate.StuckFenced:
		stats["publishers"] = []client{}
	}
	return stats
}

// stuckInternals is stuckStats for the internal statistics.
func stuckInternals(t *simulate.TopicFigures, stats object) object {
	switch t.Stuck.Kind {
	case loadstate.StuckSubscription:
		stats["lastConfirmedEntry"] = position(t.Counted.MsgIn + 1)
		stats["cursors"] = object{simulate.Subscription: object{"markDeletePosition": position(t.Stuck.Before),
			"readPosition": position(t.Stuck.Before + 1), "subscriptionHavePendingRead": true}}
		return stats
	case loadstate.StuckWrites:
		stats["state"], stats["pendingAddEntriesCount"] = "ClosingLedger", sinceFault(t)
	case loadstate.StuckClosed:
		stats["state"], stats["pendingAddEntriesCount"] = "Closed", 0
	case loadstate.StuckFenced:
		stats["pendingAddEntriesCount"] = 0
	default:
		return stats
	}
	stats["entriesAddedCounter"], stats["lastConfirmedEntry"] = int64(t.Stuck.Before), position(t.Stuck.Before)
	return stats
}

// stuckListed is stuckStats for broker-stats/topics, which shows a fault after the next statistics pass. It reports
// false if the topic is missing there.
func stuckListed(t *simulate.TopicFigures, stats object) (listed bool) {
	if t.Stuck.Kind == "" || t.Stuck.Since >= t.ListedAt {
		return true
	}
	waiting := int64(t.Listed.MsgIn-t.Stuck.Before) + 1
	switch t.Stuck.Kind {
	case loadstate.StuckSubscription:
		stats["subscriptions"].(object)[simulate.Subscription].(object)["msgBacklog"] = waiting
	case loadstate.StuckWrites:
		stats["pendingAddEntriesCount"] = waiting
	case loadstate.StuckClosed, loadstate.StuckFenced:
		stats["producerCount"], stats["publishers"] = 0, []client{}
	default:
		return false
	}
	return true
}
