package promimport

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/promimport/promtest"
)

const secret = "s3cr3t-value"

func file(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func answering(code int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "/login?token="+secret)
		w.WriteHeader(code)
		fmt.Fprint(w, strings.ReplaceAll(body, "ECHO", r.Header.Get("Authorization")))
	}
}

func expectFailure(t *testing.T, a Access, want string) {
	t.Helper()
	_, err := tryImport(t.Context(), t, a, halfHour())
	if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, secret) {
		t.Errorf("error = %v, want %q and no secret", err, want)
	}
}

func TestFailuresNameCauseAndFix(t *testing.T) {
	const success, empty = `{"status":"success",`, `"data":{"resultType":"matrix","result":[]}`
	noTraffic, tiny := &promtest.Server{Scrape: 60}, twoBrokers()
	noTraffic.Broker(at(1), "b1", constant(1))
	tiny.MaxValues = 1
	for want, h := range map[string]http.Handler{
		"refused the credentials (HTTP 401): check":     answering(401, "ECHO"),
		"refused the credentials (HTTP 403)":            answering(403, ""),
		"API (HTTP 404, no Bearer ***): use":            answering(404, "no ECHO"),
		"not a Prometheus query API (HTTP 200, OK)":     answering(200, "<html>Grafana</html>"),
		"(HTTP 400, unsupported path): use":             answering(400, `remoteAddr: "a"; requestURI: /x?y; unsupported path`),
		"/login: use the final address":                 answering(302, ""),
		"busy or failing (HTTP 502, Bad Gateway): try":  answering(502, ""),
		"partial answer (store down): import again":     answering(200, success+empty+`,"warnings":["store down"]}`),
		"partial answer (a storage node":                answering(200, success+`"isPartial":true,`+empty+`}`),
		"malformed answer":                              answering(200, success+`"data":{"result":[{"values":[[1,"`),
		"no series of Pulsar brokers":                   answering(200, success+empty+`,"warnings":["PromQL info"]}`),
		"set exposeBundlesMetricsInPrometheus":          noTraffic,
		"let them collect for ten minutes":              noTraffic,
		"query limit (HTTP 422, query processing would": tiny,
	} {
		expectFailure(t, Access{URL: serve(t, h) + "?key=" + secret, TokenFile: file(t, secret)}, want)
	}
	expectFailure(t, Access{URL: serve(t, answering(401, ""))},
		"needs credentials (HTTP 401): add --prometheus-token-file")
	expectFailure(t, Access{URL: strings.Replace(serve(t, tiny), "http:", "https:", 1)}, "does not use TLS")
	for _, cookie := range []string{"session=" + secret + "; theme=dark", "theme=dark; session=" + secret} {
		expectFailure(t, Access{URL: serve(t, answering(404, "bad session "+secret)), Headers: []string{"Cookie: " + cookie}},
			"bad session ***")
	}
	closed := httptest.NewServer(nil)
	closed.Close()
	expectFailure(t, Access{URL: strings.Replace(closed.URL, "//", "//me:"+secret+"@", 1)}, "does not answer")
}

func TestBadAccessIsRefusedBeforeAnyRequest(t *testing.T) {
	address := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") }))
	for _, c := range []struct {
		Access
		want string
	}{
		{Access{URL: "prometheus:9090"}, "not an HTTP address"},
		{Access{URL: "http://me:" + secret + "%@host"}, "not an HTTP address"},
		{Access{URL: address + "/" + secret + "@host"}, "not an HTTP address"},
		{Access{URL: address, TokenFile: secret}, "no such file"},
		{Access{URL: address, TokenFile: file(t, "\n")}, "exactly one line"},
		{Access{URL: address, User: "me"}, "needs both"},
		{Access{URL: address, Headers: []string{"Bearer " + secret}}, "header number 1"},
		{Access{URL: address, Headers: []string{"Authorization: x"}, TokenFile: file(t, secret)}, "several credentials"},
		{Access{URL: address, CAFile: file(t, secret)}, "no PEM certificate"},
	} {
		expectFailure(t, c.Access, c.want)
	}
}

func TestCredentialsAreSentAndNotStored(t *testing.T) {
	cluster := twoBrokers()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		if password != secret && r.Header.Get("Authorization") != "Bearer "+secret ||
			r.Header.Get("X-Scope-OrgID") != "a b" || r.Method != http.MethodGet { // as behind a read-only proxy
			w.WriteHeader(http.StatusForbidden)
			return
		}
		http.StripPrefix("/prefix", cluster).ServeHTTP(w, r)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	address := server.URL + "/prefix/"
	expectFailure(t, Access{URL: address}, "name its CA with --prometheus-ca-file")
	for _, a := range []Access{
		{URL: address, TokenFile: file(t, secret+"\r\n")},
		{URL: address + "api/v1/", User: "me", PasswordFile: file(t, secret)},
		{URL: strings.Replace(address, "//", "//me:"+secret+"@", 1)},
	} {
		a.Headers = []string{"X-Scope-OrgID: a b"}
		a.CAFile = file(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
		r, err := tryImport(t.Context(), t, a, halfHour())
		check(t, err)
		r.expect(t, "0: "+steady)
		if stored := fmt.Sprint(*r.open(t).Files[1]); strings.Contains(stored, secret) || strings.Contains(stored, "127.0") {
			t.Errorf("the recording has %s", stored)
		}
	}
}

func TestQueriesAreDividedAndRepeated(t *testing.T) {
	cluster := twoBrokers()
	cluster.Bundle(at(1), "t/x"+whole, constant(40).Between(minute(17), forever))
	cluster.MaxValues = 12
	var requests atomic.Int64
	r := mustImport(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1, 30:
			w.WriteHeader(http.StatusTooManyRequests)
		case 40:
			w.WriteHeader(http.StatusServiceUnavailable)
		case 50:
			panic(http.ErrAbortHandler)
		default:
			cluster.ServeHTTP(w, r)
		}
	}), halfHour())
	r.expect(t, "0: "+steady, "17: "+steady+" t/x=b1:40")
}

func TestRetryAfterIsHonored(t *testing.T) {
	response := &http.Response{StatusCode: http.StatusTooManyRequests, Header: http.Header{"Retry-After": {"7"}}}
	if f := new(Server).explain(response, nil, nil); !f.temporary || f.retryAfter != 7*time.Second {
		t.Errorf("failure = %+v", f)
	}
}

func TestInterruptedImportIsReadable(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cluster := twoBrokers()
	r, err := tryImport(ctx, t, Access{URL: serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if parameter(r, "start") >= minute(10) && parameter(r, "step") == 60 {
			cancel()
		}
		cluster.ServeHTTP(w, r)
	}))}, halfHour())
	if !errors.Is(err, context.Canceled) || r.Samples != 10 || r.compare(t).Seconds != 9*60 {
		t.Errorf("%d samples, error %v", r.Samples, err)
	}
	r.says(t, "did not finish")
}

func FuzzDecodeMatrix(f *testing.F) {
	f.Add(`{"data":{"result":[{"metric":{"a":"b"},"values":[[60,"1"],[120.001,"NaN"],[180,"-1"],[1e99,"+Inf"]]}]}}`)
	f.Fuzz(func(t *testing.T, text string) {
		found, _ := decodeMatrix([]byte(text), grid{step: 60_000, n: 5})
		for _, x := range found {
			for i := range x.values {
				if v := x.values.or0(i); v < 0 || v > 1e308 || len(x.values) != 5 {
					t.Errorf("values = %v", x.values)
				}
			}
		}
	})
}

func TestPlainAddressOfATLSServerIsExplained(t *testing.T) {
	server := httptest.NewTLSServer(twoBrokers())
	defer server.Close()
	_, err := tryImport(t.Context(), t, Access{URL: strings.Replace(server.URL, "https", "http", 1)}, halfHour())
	if !strings.Contains(fmt.Sprint(err), "expects TLS: use https://") {
		t.Errorf("error = %v", err)
	}
}
