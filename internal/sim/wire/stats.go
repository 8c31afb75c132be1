package wire

import (
	"context"
	"net/http"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
)

// statistics answers a request about a client topic at its owner, and one about a topic of the event log anywhere.
func (s *server) statistics(ofClients func(*simulate.LiveTopic) any,
	ofLog func(ctx context.Context, topic string) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id, err := s.asked(r)
		var t *simulate.LiveTopic
		if err == nil {
			t, err = s.e.LiveTopic(r.Context(), topicOf(r))
		}
		switch {
		case err != nil:
			answer(w, nil, err)
		case t == nil:
			document, err := ofLog(r.Context(), topicOf(r))
			answer(w, document, err)
		case t.Owner != id:
			http.Redirect(w, r, "http://"+t.Owner+r.URL.RequestURI(), http.StatusTemporaryRedirect)
		case t.Figures.Stuck.Kind == loadstate.StuckLoading:
			answer(w, nil, errNotLoaded)
		default:
			answer(w, ofClients(t), nil)
		}
	}
}

func clientStats(t *simulate.LiveTopic) any {
	flow := t.Flow.Subscriptions[simulate.Subscription]
	producers, consumers := clientsWhile(&t.Figures, t.Waiting)
	subscription := object{
		"msgOutCounter": int64(flow.Delivered),
		"msgBacklog":    int64(flow.Backlog + flow.Scheduled),
		"msgDelayed":    int64(flow.Scheduled),
		"consumers":     consumers,

		"msgRateOut":       t.Figures.Stats.MsgRateOut,
		"msgThroughputOut": t.Figures.Stats.MsgThroughputOut,
	}
	explainBacklog(t.Waiting, subscription)
	stats := object{
		"msgInCounter":    int64(t.Flow.Received),
		"bytesInCounter":  int64(t.Flow.Bytes),
		"msgOutCounter":   int64(t.Counted.MsgOut),
		"bytesOutCounter": int64(t.Counted.BytesOut),
		"publishers":      producers,
		"subscriptions":   object{simulate.Subscription: subscription},
	}
	if t.Figures.Fragile {
		stats["waitingPublishers"] = 1
	}
	return stuckStats(&t.Figures, stats)
}

func clientWrites(t *simulate.LiveTopic) any {
	return stuckInternals(&t.Figures, object{"entriesAddedCounter": int64(t.Writes.Stored),
		"pendingAddEntriesCount": int64(t.Writes.Pending), "state": "LedgerOpened",
		"lastConfirmedEntry": position(t.Writes.Stored), "cursors": object{simulate.Subscription: cursorOf(t)}})
}

func (s *server) logStats(ctx context.Context, topic string) (any, error) {
	if err := s.exists(ctx, topic); err != nil {
		return nil, err
	}
	if topic == topics.ServiceUnitState {
		members, err := s.e.ChannelMembers(ctx)
		publishers := []any{}
		for _, id := range members {
			publishers = append(publishers, map[string]string{"address": "/" + id})
		}
		return map[string]any{"publishers": publishers, "subscriptions": map[string]any{}}, err
	}
	n, err := s.e.Publishers(ctx, topic)
	return map[string]any{"publishers": make([]struct{}, n), "subscriptions": map[string]any{}}, err
}

func (s *server) logWrites(ctx context.Context, topic string) (any, error) {
	return map[string]any{"lastConfirmedEntry": "0:0", "numberOfEntries": 0}, s.exists(ctx, topic)
}
