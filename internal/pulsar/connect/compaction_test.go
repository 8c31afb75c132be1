package connect_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

func TestCompactionThreshold(t *testing.T) {
	for name, tc := range map[string]struct {
		status        int    // of the namespace's threshold
		found, broker string // thresholds
		observes      bool
		want, logs    string
	}{
		"none is set":         {status: http.StatusNoContent, broker: "0", want: "1048576", logs: "set a compaction"},
		"the namespace has 0": {status: http.StatusOK, found: "0"},
		"the brokers have it": {status: http.StatusNoContent, broker: "5000000"},
		"observe mode":        {status: http.StatusNoContent, observes: true},
		"no permission":       {status: http.StatusForbidden, logs: "cannot set a compaction threshold"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, written := newMock(3, 3, 3), ""
				m.around = func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
					if r.URL.Path != "/admin/v2/namespaces/pulsar/system/compactionThreshold" {
						return next.RoundTrip(r)
					}
					w := httptest.NewRecorder()
					if r.Method == http.MethodPut {
						body, _ := io.ReadAll(r.Body)
						m.with(func() { written += strings.TrimSpace(string(body)) })
					}
					w.WriteHeader(tc.status)
					_, _ = w.WriteString(tc.found)
					response := w.Result()
					response.Request = r
					return response, nil
				}
				p, err := m.connect(t.Context())
				must(t, err)
				p.conn.Runtime["brokerServiceCompactionThresholdInBytes"] = tc.broker
				views, stop, err := p.conn.Follow(t.Context(), connect.Following{Keep: !tc.observes, Continuous: true})
				must(t, err)
				defer stop()
				time.Sleep(2 * time.Minute)
				look, err := views.Look(t.Context(), time.Now())
				if must(t, err); len(look.Frozen)+len(look.Blind) > 0 {
					t.Errorf("the cluster is no longer followed: %v, %v", look.Frozen, look.Blind)
				}
				m.with(func() {
					if written != tc.want || !strings.Contains(p.logged(), tc.logs) {
						t.Errorf("wrote %q, want %q and %q in the log:\n%s", written, tc.want, tc.logs, p.logged())
					}
				})
			})
		})
	}
}
