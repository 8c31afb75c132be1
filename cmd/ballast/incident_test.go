package main

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
	"github.com/ballast-lb/ballast/topics"
)

// incident is a simulated cluster in synthetic time, in which one broker answers late. So do the topics that it owns.
type incident struct {
	topics.Log
	cluster *simulate.Embedded
	admin   http.Handler
	brokers []string // the first two are configured
	leader  string   // Pulsar's

	victim string
	owns   []string
	hidden bool         // other brokers wait for it instead of redirecting to it
	delay  atomic.Int64 // a time.Duration
}

const frozen = 24 * time.Hour

func newIncident(t *testing.T, kind simulate.Kind) *incident {
	config := withoutNames(simulate.DemoCluster(1))
	config.Kind, config.Start = kind, time.Now().Add(-10*time.Minute).UnixMilli()
	for i := range config.Brokers {
		config.Brokers[i].Cores *= 2 // so that any one can be restarted
	}
	cl, err := simulate.New(config)
	if err != nil {
		t.Fatal(err)
	}
	e, err := simulate.NewEmbedded(t.Context(), cl, simulate.EmbeddedOptions{SelfDriven: true})
	if err == nil {
		t.Cleanup(func() { _ = e.Close() })
		err = e.Advance(t.Context(), 10*time.Minute)
	}
	if err != nil {
		t.Fatal(err)
	}
	in := &incident{Log: e.Log(), cluster: e, admin: wire.Handler(e)}
	brokers, _ := e.Brokers(t.Context())
	for _, b := range brokers {
		in.brokers = append(in.brokers, b.ID)
	}
	if in.leader, err = e.Leader(t.Context()); err != nil || len(in.brokers) < 3 {
		t.Fatal(in.brokers, err)
	}
	return in
}

func (in *incident) wait(ctx context.Context) error {
	return cluster.SystemClock{}.Sleep(ctx, time.Duration(in.delay.Load()))
}

func (in *incident) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	owned := slices.ContainsFunc(in.owns, func(topic string) bool {
		return strings.Contains(r.URL.Path, "persistent/pulsar/system/"+path.Base(topic)+"/")
	})
	if r.URL.Host == in.victim || owned && in.hidden {
		if err := in.wait(r.Context()); err != nil {
			return nil, err
		}
	}
	if owned && r.URL.Host != in.victim {
		http.Redirect(w, r, "http://"+in.victim+r.URL.RequestURI(), http.StatusTemporaryRedirect)
	} else {
		received := r.Clone(r.Context())
		received.Host = r.URL.Host
		in.admin.ServeHTTP(w, received)
	}
	response := w.Result()
	response.Request = r
	return response, nil
}

func (in *incident) reach(ctx context.Context, topic string) error {
	if slices.Contains(in.owns, topic) {
		return in.wait(ctx)
	}
	return nil
}

func (in *incident) Subscribe(ctx context.Context, topic string,
	o topics.SubscribeOptions) (topics.Subscription, error) {
	if err := in.reach(ctx, topic); err != nil {
		return nil, err
	}
	return in.Log.Subscribe(ctx, topic, o)
}

func (in *incident) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	if err := in.reach(ctx, topic); err != nil {
		return nil, err
	}
	return in.Log.Publisher(ctx, topic, o)
}

// Close leaves the log to the next command.
func (in *incident) Close() error { return nil }

func (in *incident) run(ctx context.Context, args ...string) (stdout, stderr string, code int, took time.Duration) {
	var out, errs bytes.Buffer
	a := &app{stdout: &out, stderr: &errs,
		environ:  []string{"BALLAST_SERVICE_URL=simulated://" + strings.Join(in.brokers[:2], ",")},
		embedded: func(string) (http.RoundTripper, topics.Log) { return in, in }}
	began := time.Now()
	code = a.execute(ctx, args)
	return out.String(), errs.String(), code, time.Since(began)
}

// record gives the cluster a decision log, whose leader planned last at the given time.
func (in *incident) record(t *testing.T, state engine.State) {
	publishRecord(t, in.cluster, engine.Record{Version: engine.RecordVersion, At: state.Planned, Instance: "i", Epoch: 1,
		Seq: 1, Kind: engine.KindLeader, Leader: &engine.Leadership{}, State: &state})
}

var (
	pulsarsTopics = []string{topics.BrokerLoadData, topics.TopBundles, topics.ServiceUnitState}
	ballastTopics = []string{topics.Leader, topics.Decisions, topics.Commands, topics.Takeover, topics.History,
		topics.LocalBrokerData, topics.BundleData, topics.BrokerAverages, topics.Reporter, topics.Reported,
		topics.TrafficSamples, topics.CPUReadings, topics.DelayProbes}
)

func TestCommandsAnswerWhileABrokerDoesNot(t *testing.T) {
	t.Parallel()
	for _, kind := range []simulate.Kind{simulate.Modular, simulate.Extensible} {
		synctest.Test(t, func(t *testing.T) {
			in := newIncident(t, kind)
			in.record(t, engine.State{Planned: time.Now().UnixMilli()})
			last := in.brokers[len(in.brokers)-1]
			for _, role := range []struct {
				name, victim string
				owns         []string
				delay        time.Duration
			}{
				{"first address", in.brokers[0], nil, frozen},
				{"first address", in.brokers[0], nil, 5 * time.Second},
				{"first address", in.brokers[0], ballastTopics, 2500 * time.Millisecond},
				{"Pulsar's leader", in.leader, pulsarsTopics, 40 * time.Second},
				{"owner of the decision log", last, []string{topics.Decisions}, 5 * time.Second},
				{"owner of the other topics", last, slices.Delete(slices.Clone(ballastTopics), 1, 2), frozen},
				{"all at once", in.brokers[0], slices.Concat(pulsarsTopics, ballastTopics), frozen},
			} {
				in.victim, in.owns = role.victim, role.owns
				in.delay.Store(int64(role.delay))
				in.checkCommands(t, fmt.Sprintf("%v, %s, %v", kind, role.name, role.delay))
			}
			in.victim, in.owns, in.hidden = last, []string{topics.Decisions, topics.History}, true
			in.checkCommands(t, fmt.Sprintf("%v, other brokers wait for it", kind))
		})
	}
}

func (in *incident) checkCommands(t *testing.T, name string) {
	healthy := in.brokers[1]
	for _, c := range []struct {
		command string
		code    int
		want    []string
	}{
		{"brokers", exitOK, []string{in.victim + " is registered but not responding", healthy, `"utilization"`}},
		{"bundles", exitOK, []string{healthy}},
		{"plan", exitError, []string{in.victim + " is registered but not responding"}},
		{"doctor", exitError, []string{in.victim + " did not answer"}},
		{"restart-gate", exitPlanned, []string{in.victim, `"open": false`}},
	} {
		if err := in.cluster.Advance(t.Context(), max(0, time.Since(in.cluster.Now()))); err != nil {
			t.Fatal(err)
		}
		stdout, stderr, code, took := in.run(t.Context(), c.command, "-o", "json")
		missing := slices.DeleteFunc(c.want, func(text string) bool { return strings.Contains(stdout, text) })
		if code != c.code || took > 10*time.Second || len(missing) > 0 {
			t.Errorf("%s: %s exits with %d after %v, and lacks %q: %.300s%.300s", name, c.command, code, took, missing, stdout,
				stderr)
		}
	}
}

func TestCommandsWaitIfAllBrokersAreSlowOrTheyAreToldTo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		in := newIncident(t, simulate.Modular)
		in.victim = in.brokers[2]
		in.delay.Store(int64(4 * time.Second))
		if stdout, stderr, _, _ := in.run(t.Context(), "brokers", "--wait", "6s", "-o", "json"); strings.Contains(stdout,
			`"error"`) || !strings.Contains(stdout, in.victim) {
			t.Errorf("with --wait: %s%s", stdout, stderr)
		}
		prompt := in.admin
		in.victim, in.admin = "", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = in.wait(r.Context()) // a canceled request is not read
			prompt.ServeHTTP(w, r)
		})
		stdout, stderr, code, _ := in.run(t.Context(), "brokers", "-o", "json")
		if code != exitOK || strings.Contains(stdout, `"error"`) {
			t.Errorf("all brokers are slow: exit code %d: %s%s", code, stdout, stderr)
		}
	})
}
