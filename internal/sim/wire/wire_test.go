package wire

import (
	"net/http/httptest"
	"testing"

	"go.uber.org/goleak"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/logtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// serve serves the demonstration's cluster.
func serve(t *testing.T) (*simulate.Embedded, *httptest.Server) {
	t.Helper()
	c, err := simulate.New(simulate.DemoCluster(1))
	if err != nil {
		t.Fatal(err)
	}
	e, err := simulate.NewEmbedded(t.Context(), c, simulate.EmbeddedOptions{SelfDriven: true})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(Handler(e))
	t.Cleanup(func() {
		server.CloseClientConnections()
		if err := e.Close(); err != nil {
			t.Error(err)
		}
		server.Close()
	})
	return e, server
}

// The log behaves over HTTP as all logs do.
func TestLog(t *testing.T) {
	_, server := serve(t)
	logtest.Run(t, func(t *testing.T) topics.Log {
		log := Open(server.URL)
		t.Cleanup(func() {
			if err := log.Close(); err != nil {
				t.Error(err)
			}
		})
		return log
	})
}
