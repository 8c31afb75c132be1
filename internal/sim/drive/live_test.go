package drive_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
	"github.com/ballast-lb/ballast/topics"
)

// bubbleStart is the time at which synctest.Test begins, in Unix ms.
const bubbleStart = 946684800000

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// runLive runs a scenario on the clock of a synctest bubble, and returns its cluster once that has settled.
func runLive(t *testing.T, s scenario.Scenario) *simulate.Embedded {
	run, err := s.Start(nil)
	must(t, err)
	e, err := simulate.NewEmbedded(t.Context(), run.Cluster, simulate.EmbeddedOptions{})
	must(t, err)
	stop := connect.Background(t.Context(), func(ctx context.Context) error {
		for (cluster.SystemClock{}).Sleep(ctx, 250*time.Millisecond) == nil {
			if err := e.Advance(ctx, time.Since(e.Now())); err != nil {
				return err
			}
		}
		return nil
	})
	t.Cleanup(func() { must(t, errors.Join(stop(), e.Close(), run.Err())) })
	time.Sleep(s.Settle)
	return e
}

// govern starts an instance as `ballast run --mode govern --take-over` does, with the real admin client.
func govern(t *testing.T, e *simulate.Embedded, instance string,
	stepped func(*engine.Engine, time.Time, engine.Event, engine.Effects)) (stop func() error) {
	c, err := connect.To(t.Context(), connect.Options{Logger: slog.New(slog.DiscardHandler),
		Layers:   []settings.Layer{connect.Given(map[string]string{"serviceUrl": "simulated://" + fourCores(0).ID}, "test")},
		Embedded: func(string) (http.RoundTripper, topics.Log) { return inProcess{wire.Handler(e), e}, e.Log() }})
	must(t, err)
	c.Instance = instance
	views, unfollow, err := c.Follow(t.Context(),
		connect.Following{Publish: true, Keep: true, Estimate: true, Continuous: true})
	must(t, err)
	options, _, err := c.Engine(engine.Govern)
	must(t, err)
	s := c.Service(views, options)
	s.TakeOvers, s.TakeOver = c.TakeOvers(leader.Locked(c.Admin, s.Lock)), true
	s.Stepped, s.Leave = stepped, 10*time.Second
	end := connect.Background(t.Context(), s.Run)
	return func() error {
		defer unfollow()
		return end()
	}
}

// inProcess serves requests without sockets, so that they work in synthetic time. It adds what package wire lacks:
// a failing health check, a failure domain, a partitioned topic and topic counters.
type inProcess struct {
	http.Handler
	cluster *simulate.Embedded
}

func (h inProcess) RoundTrip(r *http.Request) (response *http.Response, err error) {
	defer func() {
		if p := recover(); p == any(http.ErrAbortHandler) {
			err = io.EOF
		} else if p != nil {
			panic(p)
		}
	}()
	w := httptest.NewRecorder()
	switch {
	case r.URL.Host == unhealthyBroker && path.Base(r.URL.Path) == "health":
		w.WriteHeader(http.StatusInternalServerError)
	case path.Base(r.URL.Path) == "failureDomains":
		_, err = fmt.Fprintf(w, `{"rack": {"brokers": [%q]}}`, unhealthyBroker)
	case r.URL.Host == unhealthyBroker && path.Base(r.URL.Path) == "topics":
		_, err = io.WriteString(w, `{"shop/idle": {"0x00000000_0xffffffff": {"persistent": {
			"persistent://shop/idle/t-partition-0": {}, "persistent://shop/idle/t-partition-1": {}}}}}`)
	case r.URL.Query().Has("excludeConsumers"):
		err = h.counters(w, r)
	default:
		h.ServeHTTP(w, r.Clone(r.Context()))
	}
	if err != nil {
		return nil, err
	}
	response = w.Result()
	response.Request = r
	return response, nil
}

// counters answers a request for a topic's counters.
func (h inProcess) counters(w http.ResponseWriter, r *http.Request) error {
	name, stats := strings.TrimSuffix(strings.TrimPrefix(r.URL.Path, "/admin/v2/persistent/"), "/stats"), map[string]any{}
	err := h.cluster.With(r.Context(), func(c *simulate.Cluster) {
		figures, _ := c.TopicFigures(r.URL.Host) // a frozen broker has none
		for _, t := range figures {
			if n := t.Counted; t.Name == "persistent://"+name {
				stats = map[string]any{"publishers": []struct{}{{}}, "bytesInCounter": n.BytesIn, "bytesOutCounter": n.BytesOut,
					"msgInCounter": n.MsgIn, "msgOutCounter": n.MsgOut}
			}
		}
	})
	return errors.Join(err, json.NewEncoder(w).Encode(stats))
}

// The second instance stops at every stage of the handover.
func TestTheLastInstanceRestoresShedding(t *testing.T) {
	for _, gap := range []time.Duration{-time.Second, 0, 100 * time.Millisecond, time.Second, 2 * time.Second,
		20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := contractScenario(simulate.Extensible)
			s.Settle, s.Changes = time.Second, nil
			e, stopped := runLive(t, s), make(chan error, 2)
			sheds := func() bool {
				config, err := e.RuntimeConfig(t.Context())
				must(t, err)
				return engine.BuiltInShedding(config)
			}
			for i, name := range []string{"leader", "standby"} {
				stop := govern(t, e, name, nil)
				time.AfterFunc(20*time.Second+time.Duration(i)*(gap-5*time.Second), func() { stopped <- stop() })
				time.Sleep(5 * time.Second)
			}
			if err := <-stopped; err != nil || gap.Abs() > 10*time.Second && sheds() {
				t.Errorf("%v apart: the first to stop returns %v, and shedding is %v", gap, err, sheds())
			}
			if err := <-stopped; err != nil || !sheds() {
				t.Errorf("%v apart: the last to stop returns %v, and shedding is %v", gap, err, sheds())
			}
		})
	}
}
