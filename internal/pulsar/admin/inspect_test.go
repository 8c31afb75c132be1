package admin_test

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

func TestTopicState(t *testing.T) {
	const topic, path = "persistent://pulsar/system/t", "GET /admin/v2/persistent/pulsar/system/t"
	f := fake.New(t).On(path+"/stats",
		fake.Text(200, `{"publishers":[{"producerName":"c-1-2","address":"/10.0.0.2:4455"},{"producerName":"a","address":"host/10.0.0.1:1"},
		{"producerName":"b","metadata":{"application":"ballast"}}],"subscriptions":{"s":{}}}`)).
		On(path+"/internalStats", fake.Text(200, `{"lastConfirmedEntry":"7:12"}`))
	c := newClient(t, webclient.Options{}, f.URL)
	got, err := c.TopicState(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	want := admin.TopicState{Ledger: 7, Entry: 12, Subscribers: 1,
		Producers: []admin.TopicProducer{{Name: "a", Address: "10.0.0.1"}, {Name: "b", Own: true},
			{Name: "c-1-2", Address: "10.0.0.2"}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	f.On(path+"/internalStats", fake.Text(200, `{"lastConfirmedEntry":"none"}`))
	if _, err := c.TopicState(t.Context(), topic); !errors.Is(err, webclient.BadAnswer) ||
		!strings.Contains(err.Error(), "want ledger:entry") {
		t.Errorf("error is %v", err)
	}
	if _, err := c.TopicState(t.Context(), "pulsar/system"); !errors.Is(err, webclient.BadRequest) {
		t.Errorf("error is %v", err)
	}
}

func TestReplicationAndSchemas(t *testing.T) {
	f := fake.New(t).On("GET /admin/v2/namespaces/pulsar/system/replication", fake.Text(200, `["west","east"]`)).
		On("GET /admin/v2/schemas/pulsar/system/t/schemas", fake.Text(200,
			`{"getSchemaResponses":[{"version":0,"type":"JSON","data":"{}","properties":{}},{"version":1,"type":"BYTES","data":""}]}`)).
		On("GET /admin/v2/schemas/pulsar/system/none/schemas", fake.Reason(404, "Schema not found"))
	c := newClient(t, webclient.Options{}, f.URL)
	clusters, err := c.ReplicationClusters(t.Context(), "pulsar/system")
	if err != nil || !slices.Equal(clusters, []string{"east", "west"}) {
		t.Errorf("clusters are %v, %v", clusters, err)
	}
	schemas, err := c.Schemas(t.Context(), "non-persistent://pulsar/system/t")
	if diff := cmp.Diff([]admin.SchemaVersion{{Type: "JSON", Definition: "{}"}, {Version: 1, Type: "BYTES"}},
		schemas); diff != "" || err != nil {
		t.Error(diff, err)
	}
	if schemas, err := c.Schemas(t.Context(), "persistent://pulsar/system/none"); err != nil || schemas != nil {
		t.Errorf("no schema gives %v, %v", schemas, err)
	}
}

func TestClock(t *testing.T) {
	date := func(by time.Duration) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", time.Now().Add(by).UTC().Format(http.TimeFormat))
		}
	}
	f := fake.New(t)
	c := newClient(t, webclient.Options{}, f.URL)
	for _, by := range []time.Duration{0, time.Minute, -time.Hour} {
		f.On("GET /admin/v2/brokers/version", date(by))
		ahead, uncertain, err := c.Clock(t.Context(), f.ID())
		if err != nil || (ahead-by).Abs() > uncertain+time.Second/2 || uncertain < time.Second/2 {
			t.Errorf("a clock that is ahead by %v is read as %v +- %v, %v", by, ahead, uncertain, err)
		}
	}
	f.On("GET /admin/v2/brokers/version", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Date", "noon") })
	if _, _, err := c.Clock(t.Context(), f.ID()); !errors.Is(err, webclient.BadAnswer) {
		t.Errorf("error is %v", err)
	}
}

// Probes name what does not exist: an answer about that shows that the permission is there.
func TestProbe(t *testing.T) {
	const unload = "PUT /admin/v2/namespaces/pulsar/ballast-probe-of-permissions/0x00000000_0xffffffff/unload"
	f := fake.New(t)
	c := newClient(t, webclient.Options{}, f.URL)
	for _, tc := range []struct {
		answer http.HandlerFunc
		want   error
	}{
		{fake.Reason(404, "Namespace does not exist"), nil},
		{fake.Reason(412, "no such bundle"), nil},
		{fake.Text(204, ""), nil},
		{fake.Reason(401, "Unauthorized"), webclient.Unauthorized},
		{fake.Reason(403, "Don't have permission"), webclient.Unauthorized},
		{fake.Reason(500, "broken"), webclient.Server},
		{fake.Text(404, "<html>"), webclient.BadAnswer},
	} {
		f.On(unload, tc.answer)
		if err := c.Probe(t.Context(), admin.MayUnload); !errors.Is(err, tc.want) {
			t.Errorf("error is %v, want %v", err, tc.want)
		}
	}
	f.On("POST /admin/v2/brokers/configuration/ballastProbeOfPermissions/1", fake.Reason(412, "not dynamic"))
	f.On("PUT /admin/v2/namespaces/pulsar/ballast-probe-of-permissions/0x00000000_0xffffffff/split",
		fake.Reason(401, "no"))
	if err := c.Probe(t.Context(), admin.MayConfigure); err != nil {
		t.Error(err)
	}
	if err := c.Probe(t.Context(), admin.MaySplit); !errors.Is(err, webclient.Unauthorized) {
		t.Error(err)
	}
	if err := c.Probe(t.Context(), "fly"); !errors.Is(err, webclient.BadRequest) {
		t.Errorf("error is %v", err)
	}
}
