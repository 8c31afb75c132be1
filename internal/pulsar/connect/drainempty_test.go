package connect_test

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

func TestDrainFindsANamespaceThatNoBrokerHasReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(3, 300, 6)
		m.around = func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			if err != nil || path.Base(r.URL.Path) != "metrics" {
				return response, err
			}
			page := "# TYPE pulsar_topics_count gauge\n"
			m.with(func() {
				for _, ns := range m.namespaces {
					if ns.owner >= 0 && m.brokers[ns.owner] == r.URL.Host {
						page += fmt.Sprintf("pulsar_topics_count{cluster=\"c\",namespace=%q} 1\n", ns.name)
					}
				}
			})
			response.Body = io.NopCloser(strings.NewReader(page))
			return response, nil
		}
		for _, ns := range m.namespaces {
			ns.reportedBy = ns.owner
		}
		p := m.govern(t, "leader")
		time.Sleep(10 * time.Second)
		m.with(func() { m.namespaces[299].owner = 0 }) // the next statistics are 50s away
		p.take()
		p.command(t, engine.CommandDrain, m.brokers[0])
		time.Sleep(20 * time.Second)
		if listed := p.take()["bundles"]; m.owned(0) > 0 || listed > 5 {
			t.Errorf("it still owns %d bundles; those of %d namespaces were listed", m.owned(0), listed)
		}
	})
}
