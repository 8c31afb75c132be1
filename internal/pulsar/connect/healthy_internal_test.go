package connect

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

func TestWhichAnswersFailAHealthCheck(t *testing.T) {
	type answer struct {
		status int
		body   string
	}
	ok, noTenant := answer{200, "ok"}, answer{404, `{"reason":"Tenant does not exist"}`}
	for name, tc := range map[string]struct {
		health, tenant answer
		want           string // in the error; "" = none
	}{
		"healthy":             {ok, noTenant, ""},
		"no topic on 3.0":     {answer{404, `{"reason":"Topic not found after create."}`}, noTenant, "after create"},
		"hidden by a proxy":   {answer{404, "<html>Not Found</html>"}, noTenant, ""},
		"denied":              {answer{403, `{"reason":"no"}`}, answer{403, `{"reason":"no"}`}, ""},
		"metadata is failing": {ok, answer{500, `{"reason":"ConnectionLoss"}`}, "metadata store"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			a := tc.tenant
			if strings.HasSuffix(r.URL.Path, "/health") {
				a = tc.health
			}
			w.WriteHeader(a.status)
			_, _ = io.WriteString(w, a.body)
		}))
		defer server.Close()
		c := &Cluster{Logger: slog.New(slog.DiscardHandler)}
		var err error
		if c.Admin, err = admin.New(webclient.Options{URLs: []string{server.URL}, Logger: c.Logger}); err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if c.Settings, err = Resolve("4.2.4"); err != nil {
			t.Fatal(err)
		}
		err = c.healthy(t.Context(), server.Listener.Addr().String())
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want %q", name, err, tc.want)
		}
	}
}
