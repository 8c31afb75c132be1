package promimport

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// failure is a failed request, with its cause and its fix.
type failure struct {
	text       string
	temporary  bool          // the same request may succeed later
	retryAfter time.Duration // as the server asks
	tooLarge   bool          // a shorter query may succeed; a timeout is both this and temporary
}

func (f *failure) Error() string { return f.text }

// limitWords match the refusals of large queries by Prometheus, VictoriaMetrics, Thanos and Mimir.
var limitWords = regexp.MustCompile(`(?i)too many (samples|points|chunks)|exceed|timed? ?out|-search\.max|` +
	`not enough memory|limit.*violated`)

// busyWords match refusals that are about the number of queries.
var busyWords = regexp.MustCompile(`(?i)concurren|outstanding|rate.limit`)

// tlsWords match what Go's servers and nginx answer to plain HTTP on a TLS port.
var tlsWords = regexp.MustCompile(`HTTP request (to an|was sent to) HTTPS`)

const pathAdvice = "use the address that Grafana's data source has, such as http://prometheus:9090, " +
	"http://vmsingle:8428 or http://vmselect:8481/select/0/prometheus"

// envelope is an answer without its data.
type envelope struct {
	Status    string   `json:"status"`
	Error     string   `json:"error"`
	Warnings  []string `json:"warnings"`
	IsPartial bool     `json:"isPartial"` // VictoriaMetrics
}

// explain returns nil for a complete answer.
func (s *Server) explain(response *http.Response, body []byte, err error) *failure {
	if err != nil {
		return s.explainTransport(err)
	}
	var e envelope
	code, said := response.StatusCode, string(body[:min(len(body), 8<<10)])
	if code == http.StatusOK && plainSuccess(body) {
		return nil
	}
	if !isJSONObject(body) || json.Unmarshal(body, &e) != nil {
		e = envelope{}
	}
	if said = cmp.Or(e.Error, said); strings.HasPrefix(strings.TrimSpace(said), "<") || said == "" {
		said = http.StatusText(code)
	}
	answer := fmt.Sprintf("HTTP %d, %s", code, s.quote(said))
	switch {
	case code == http.StatusOK && e.Status == "success":
		return s.explainPartial(e)
	case code == http.StatusUnauthorized || code == http.StatusForbidden:
		if len(s.header) > 0 {
			return s.fail("refused the credentials (HTTP %d): check that they are valid and may run queries", code)
		}
		return s.fail("needs credentials (HTTP %d): add --prometheus-token-file, --prometheus-user with "+
			"--prometheus-password-file, or --prometheus-header", code)
	case code == http.StatusBadRequest && tlsWords.Match(body[:min(len(body), 8<<10)]):
		return s.fail("expects TLS: use https://")
	case code/100 == 3:
		target := "another address"
		if to, err := response.Location(); err == nil {
			target = s.quote(to.Scheme + "://" + to.Host + to.EscapedPath())
		}
		return s.fail("redirects to %s: use the final address, or add credentials if that is a login page", target)
	case code == http.StatusTooManyRequests || busyWords.MatchString(said):
	case code == http.StatusGatewayTimeout || code >= 500 && limitWords.MatchString(said):
		return s.timedOut(answer)
	case code == http.StatusRequestEntityTooLarge || code >= 400 && limitWords.MatchString(said):
		return s.tooLarge(answer)
	case code >= 500:
	case e.Status == "error" && !strings.Contains(said, "unsupported path"):
		return s.fail("refused a query (%s): check --selector", answer)
	default:
		return s.fail("is not a Prometheus query API (%s): %s", answer, pathAdvice)
	}
	f := s.fail("is busy or failing (%s): try again later", answer)
	f.temporary = true
	after := response.Header.Get("Retry-After")
	if seconds, err := strconv.ParseInt(after, 10, 32); err == nil {
		f.retryAfter = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(after); err == nil {
		f.retryAfter = time.Until(at)
	}
	return f
}

// plainSuccess recognizes the usual answer without parsing its megabytes twice. Within a JSON string the quotes would
// be escaped.
func plainSuccess(body []byte) bool {
	rest, ok := bytes.CutPrefix(body, []byte(`{"status":"success",`))
	rest = bytes.TrimPrefix(rest, []byte(`"isPartial":false,`))
	return ok && !bytes.Contains(rest, []byte(`warnings"`)) && !bytes.Contains(rest, []byte(`isPartial"`))
}

// harmlessWarning matches remarks on the query, and what Thanos says about a range that no store covers.
var harmlessWarning = regexp.MustCompile(`^PromQL |No StoreAPIs matched`)

// explainPartial refuses an answer that lacks series: they would look like bundles without traffic.
func (s *Server) explainPartial(e envelope) *failure {
	cause := "a storage node did not answer"
	for _, warning := range e.Warnings {
		if !harmlessWarning.MatchString(warning) {
			cause, e.IsPartial = s.quote(warning), true
		}
	}
	if !e.IsPartial {
		return nil
	}
	f := s.fail("gave a partial answer (%s): import again when all its storage is available, or choose another "+
		"period with --last and --until", cause)
	f.temporary = true
	return f
}

func (s *Server) explainTransport(err error) *failure {
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // its text has the whole URL
	}
	cause := s.quote(err.Error())
	op, _ := errors.AsType[*net.OpError](err)
	timeout, _ := errors.AsType[net.Error](err)
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		return s.tooLarge(fmt.Sprintf("the answer exceeds %d MiB", maxAnswerBytes>>20))
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return s.fail("has a certificate that is not trusted (%s): name its CA with --prometheus-ca-file, and use "+
			"a host name that the certificate has", cause)
	case errors.Is(err, http.ErrSchemeMismatch), errors.As(err, new(tls.RecordHeaderError)):
		return s.fail("does not use TLS: begin the address with http://")
	case timeout != nil && timeout.Timeout() && (op == nil || op.Op != "dial") && s.answered.Load():
		return s.timedOut(cause)
	}
	f := s.fail("does not answer (%s): check the address, and any proxy or port forwarding", cause)
	f.temporary = s.answered.Load()
	return f
}

func (s *Server) tooLarge(cause string) *failure {
	f := s.fail("hit a query limit (%s): raise that limit, or narrow the series with --selector", cause)
	f.tooLarge = true
	return f
}

// timedOut is a failure that a large query can cause, but also a proxy whose backend is restarting.
func (s *Server) timedOut(cause string) *failure {
	f := s.fail("is failing or hit a query limit (%s): try again later, raise that limit, or narrow the series with "+
		"--selector", cause)
	f.tooLarge, f.temporary = true, true
	return f
}

func (s *Server) fail(format string, args ...any) *failure {
	return &failure{text: "the server at " + s.address + " " + fmt.Sprintf(format, args...)}
}

// quote makes a server's text safe to print. Proxies echo requests in their errors.
func (s *Server) quote(text string) string {
	for _, secret := range s.secrets {
		if len(secret) >= 4 { // a shorter one is part of any text
			text = strings.NewReplacer(secret, "***", url.QueryEscape(secret), "***").Replace(text)
		}
	}
	return webclient.OneLine(repeatedRequest.ReplaceAllString(text, ""))
}

// repeatedRequest is what VictoriaMetrics writes before the cause of an error.
var repeatedRequest = regexp.MustCompile(`^remoteAddr: .*?requestURI: \S+; |^error when executing query.*?step=\d+\): `)
