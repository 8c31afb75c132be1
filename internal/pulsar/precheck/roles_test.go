package precheck

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

func TestDrainNamesElectedRoles(t *testing.T) {
	const scalable, classic, v5 = "scalableTopicsEnabled ", "transactionCoordinatorEnabled ",
		"transactionCoordinatorScalableTopicsEnabled "
	controls := func(n string) http.HandlerFunc {
		return fake.Text(http.StatusOK, "# TYPE pulsar_scalable_topic_controller_count gauge\n"+
			`pulsar_scalable_topic_controller_count{cluster="local"} `+n+"\n"+
			`pulsar_scalable_topic_segment_count{cluster="local",segment_state="active"} 7.0`+"\n")
	}
	for name, x := range map[string]struct {
		enabled string
		metrics http.HandlerFunc // nil = they must not be read
		others  []string
		want    []string // beginnings of the warnings
	}{
		"Pulsar 4":                {enabled: classic},
		"without scalable topics": {enabled: classic + v5},
		"no roles":                {enabled: scalable + v5, metrics: controls("0.0")},
		"classic transactions":    {enabled: scalable + classic, metrics: controls("0.0")},
		"both roles": {enabled: scalable + classic + v5, metrics: controls("2.0"),
			want: []string{"ELECTED_COORDINATORS_STAY", "TOPIC_CONTROLLERS_STAY it controls 2 scalable topics"}},
		"rollout": {enabled: scalable + classic + v5, others: []string{"b:1"},
			want: []string{"ELECTED_COORDINATORS_STAY"}},
		"denied metrics": {enabled: scalable, metrics: fake.Reason(http.StatusUnauthorized, "no"),
			want: []string{"MOVE_EFFECTS_UNKNOWN"}},
		"missing gauge": {enabled: scalable, metrics: fake.Text(http.StatusOK, "jvm_threads_current 9.0\n"),
			want: []string{"MOVE_EFFECTS_UNKNOWN"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := fake.New(t)
			if x.metrics != nil {
				f.On("GET /metrics/", x.metrics)
			}
			client, err := admin.New(webclient.Options{URLs: []string{f.URL}})
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			c := &Cluster{Admin: client, Runtime: map[string]string{}}
			for key := range strings.FieldsSeq(x.enabled) {
				c.Runtime[key] = "true"
			}
			var got []string
			for _, l := range c.roles(t.Context(), append(x.others, f.ID())) {
				got = append(got, l.Why.Code+" "+l.Why.Readable())
			}
			if !slices.EqualFunc(got, x.want, strings.HasPrefix) {
				t.Errorf("the warnings are %q, want %q", got, x.want)
			}
			if requests := f.Requests(); len(requests) > 1 || len(requests) == 1 && x.metrics == nil {
				t.Errorf("needless requests: %q", requests)
			}
		})
	}
}
