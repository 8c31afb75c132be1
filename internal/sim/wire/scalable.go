package wire

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// scalable serves the routes of scalable topics that Ballast uses.
func (s *server) scalable(mux *http.ServeMux) {
	const namespace, topic = "/admin/v2/scalable/{tenant}/{namespace}", "/admin/v2/scalable/{tenant}/{namespace}/{topic}"
	mux.HandleFunc("GET "+namespace, func(w http.ResponseWriter, r *http.Request) {
		names := []string{}
		err := s.e.With(r.Context(), func(c *simulate.Cluster) {
			for _, t := range c.Scalables() {
				if strings.HasPrefix(t.Name, cluster.Scalable(namespaceOf(r)+"/")) {
					names = append(names, t.Name)
				}
			}
		})
		answer(w, names, err)
	})
	for pattern, f := range map[string]scalableFunc{
		"GET " + topic:                           layout,
		"GET " + topic + "/stats":                scalableStats,
		"POST " + topic + "/split/{id}":          splitSegment,
		"PUT " + topic + "/subscriptions/{name}": register,
		"POST " + topic + "/autoScalePolicy":     setScalePolicy,
		"DELETE " + topic + "/autoScalePolicy":   setScalePolicy,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			document, err := s.withScalable(r, f)
			answer(w, document, err)
		})
	}
	mux.HandleFunc("GET "+topic+"/segments/{id}/stats", func(w http.ResponseWriter, r *http.Request) {
		segment, err := s.withScalable(r, func(t *simulate.Scalable, r *http.Request, _ []byte) (any, error) {
			return segmentOf(t, r)
		})
		if err != nil {
			answer(w, nil, err)
			return
		}
		r.SetPathValue("domain", "segment")
		r.SetPathValue("topic", r.PathValue("topic")+"/"+cluster.PartName(fmt.Sprint(segment)))
		s.statistics(segmentStats, s.logStats)(w, r)
	})
}

// scalableFunc answers a request about a scalable topic while nothing else uses the cluster.
type scalableFunc func(t *simulate.Scalable, r *http.Request, body []byte) (any, error)

func (s *server) withScalable(r *http.Request, f scalableFunc) (document any, err error) {
	if _, err := s.asked(r); err != nil {
		return nil, err
	}
	var body []byte
	if r.Body != nil {
		if body, err = io.ReadAll(r.Body); err != nil {
			return nil, fmt.Errorf("read the request: %w", err)
		}
	}
	err = &simulate.Error{Status: http.StatusNotFound, Err: errors.New("the scalable topic does not exist")}
	failed := s.e.With(r.Context(), func(c *simulate.Cluster) {
		if t := c.Scalable(cluster.Scalable(namespaceOf(r) + "/" + r.PathValue("topic"))); t != nil {
			document, err = f(t, r, body)
		}
	})
	return document, errors.Join(failed, err)
}

func segmentOf(t *simulate.Scalable, r *http.Request) (*simulate.Segment, error) {
	named := func(s *simulate.Segment) bool { return strconv.FormatInt(s.ID, 10) == r.PathValue("id") }
	if i := slices.IndexFunc(t.Segments, named); i >= 0 {
		return t.Segments[i], nil
	}
	return nil, &simulate.Error{Status: http.StatusNotFound, Err: errors.New("the segment does not exist")}
}

// segmentsOf describes a topic's segments, by ID.
func segmentsOf(t *simulate.Scalable) map[int64]object {
	all := map[int64]object{}
	for _, s := range t.Segments {
		all[s.ID] = object{"hashRange": object{"start": s.Start, "end": s.End}, "sealed": s.Sealed, "state": "ACTIVE",
			"ownerBroker": s.Owner()}
		if s.Sealed {
			all[s.ID]["state"] = "SEALED"
		}
	}
	return all
}

func layout(t *simulate.Scalable, _ *http.Request, _ []byte) (any, error) {
	return object{"nextSegmentId": t.NextID, "segments": segmentsOf(t), "autoScalePolicy": t.Override}, nil
}

// scalableStats looks the same whether or not the subscription is registered, as Pulsar's do.
func scalableStats(t *simulate.Scalable, _ *http.Request, _ []byte) (any, error) {
	queue := object{"type": "QUEUE", "segments": segmentsOf(t), "consumers": []object{{"connected": true}}}
	return object{"autoScale": object{"policy": t.Policy()}, "layout": object{"segments": segmentsOf(t)},
		"subscriptions": object{simulate.Subscription: queue}}, nil
}

func splitSegment(t *simulate.Scalable, r *http.Request, _ []byte) (any, error) {
	segment, err := segmentOf(t, r)
	if err != nil {
		return nil, err
	}
	return nil, t.Split(segment)
}

func register(t *simulate.Scalable, r *http.Request, _ []byte) (any, error) {
	t.Registered = t.Registered || r.PathValue("name") == simulate.Subscription
	return nil, nil
}

// setScalePolicy replaces the whole policy, or removes it.
func setScalePolicy(t *simulate.Scalable, r *http.Request, body []byte) (any, error) {
	if r.Method == http.MethodDelete {
		body = nil
	} else if err := json.Unmarshal(body, new(simulate.ScalePolicy)); err != nil {
		return nil, &simulate.Error{Status: http.StatusBadRequest, Err: err}
	}
	t.Override = body
	return nil, nil
}

// segmentStats have no counters, and other names than a topic's for their rates.
func segmentStats(t *simulate.LiveTopic) any {
	producers, consumers := clientsWhile(&t.Figures, t.Waiting)
	for _, clients := range [][]client{producers, consumers} {
		for i := range clients {
			c := &clients[i]
			c.ByteRateIn, c.ByteRateOut, c.MsgThroughputIn, c.MsgThroughputOut = c.MsgThroughputIn, c.MsgThroughputOut, 0, 0
		}
	}
	s := t.Figures.Stats
	queue := object{"type": "Shared", "msgRateOut": s.MsgRateOut, "byteRateOut": s.MsgThroughputOut,
		"msgBacklog": int64(t.Waiting.Backlog), "backlogSize": int64(t.BacklogSize), "consumers": consumers}
	return object{"ownerBroker": t.Owner, "terminated": t.Sealed, "storageSize": int64(t.StorageSize),
		"msgRateIn": s.MsgRateIn, "byteRateIn": s.MsgThroughputIn, "averageMsgSize": s.MsgThroughputIn / max(s.MsgRateIn, 1),
		"producers": producers, "subscriptions": object{simulate.Subscription: queue}}
}
