package admin_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

func TestProcessCPUKeepsJVMArgumentsSecret(t *testing.T) {
	const runtime = `{"metrics":{"InputArguments":["-Dpassword=hunter2"]}}`
	for body, want := range map[string]time.Duration{
		`[` + runtime + `,{"metrics":{"ProcessCpuTime":1500000000,"CpuLoad":"NaN"}}]`: 1500 * time.Millisecond,
		`[` + runtime + `]`: 0,
		`[` + runtime + `,`: 0,
		runtime:             0,
	} {
		f := broker(t)
		f.On("GET /admin/v2/broker-stats/mbeans", fake.Text(http.StatusOK, body))
		got, err := newClient(t, webclient.Options{}, f.URL).ProcessCPU(t.Context(), strings.TrimPrefix(f.URL, "http://"))
		if got != want || (err == nil) != (want > 0) || err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, %v", body, got, err)
		}
		f = broker(t)
		f.On("GET /admin/v2/broker-stats/mbeans", fake.Text(http.StatusForbidden, body))
		_, err = newClient(t, webclient.Options{}, f.URL).ProcessCPU(t.Context(), strings.TrimPrefix(f.URL, "http://"))
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s with an error status: %v", body, err)
		}
	}
}

func TestTopicCounters(t *testing.T) {
	f := broker(t)
	const path = "GET /admin/v2/persistent/t/ns/"
	f.On(path+"a/stats", fake.Text(http.StatusOK,
		`{"bytesInCounter":10,"bytesOutCounter":30,"msgInCounter":1,"msgOutCounter":3,"publishers":[{}]}`))
	f.On(path+"uncounted/stats", fake.Text(http.StatusOK, `{"msgRateIn":5,"producers":[{}]}`))
	f.On(path+"deleted/stats", fake.Text(http.StatusNotFound, `{"reason":"not found"}`))
	f.On(path+"moving/stats", fake.Text(http.StatusPreconditionFailed, `{"reason":"Can't find owner for topic"}`))
	f.On(path+"broken/stats", fake.Text(http.StatusInternalServerError, `{"reason":"ledger"}`))
	client, id := newClient(t, webclient.Options{}, f.URL), strings.TrimPrefix(f.URL, "http://")
	want := cluster.TopicCounters{Totals: cluster.Rates{10, 30, 4}, Producers: 1}
	if got, err := client.TopicCounters(t.Context(), id, "persistent://t/ns/a"); err != nil || *got != want {
		t.Errorf("%+v, %v", got, err)
	}
	for name, fails := range map[string]bool{"uncounted": false, "deleted": false, "moving": false, "broken": true} {
		if got, err := client.TopicCounters(t.Context(), id, "persistent://t/ns/"+name); got != nil || (err != nil) != fails {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}
