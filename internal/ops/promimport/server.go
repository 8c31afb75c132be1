package promimport

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v4"
	"github.com/prometheus/client_golang/api"

	"github.com/ballast-lb/ballast/internal/util/textfile"
)

const (
	requestTimeout = 150 * time.Second // above Prometheus's own limit of 2m
	maxAnswerBytes = 512 << 20
	maxRetries     = 6
	maxRetryAfter  = 2 * time.Minute
	maxRetryTime   = 15 * time.Minute // for one request
)

// Access says how to reach a Prometheus-compatible server. Errors name its fields by their flags.
type Access struct {
	URL          string
	TokenFile    string
	User         string
	PasswordFile string
	CAFile       string
	Headers      []string // "Name: value"
}

// Server is an api.Client that authenticates, retries, and explains failures without revealing credentials.
type Server struct {
	api.Client
	// Retrying, if set, is told the first failure of a request that is then repeated. It can be called concurrently.
	Retrying func(error)

	address    string // without credentials
	header     http.Header
	secrets    []string
	firstRetry time.Duration
	answered   atomic.Bool // a request has succeeded, so the address is right
	size       querySize
}

// Open checks the address and reads the credentials. It sends no request.
func Open(a Access) (*Server, error) {
	u, err := url.Parse(strings.TrimSpace(a.URL))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" ||
		strings.Contains(u.EscapedPath()+u.Fragment, "@") { // a password with / or # ends up there
		return nil, errors.New("--from-prometheus is not an HTTP address: it must be like http://prometheus:9090")
	}
	s := &Server{header: http.Header{}, firstRetry: 500 * time.Millisecond}
	if err := s.authenticate(a, u.User); err != nil {
		return nil, err
	}
	for _, values := range u.Query() {
		s.secrets = append(s.secrets, values...)
	}
	u.Path, _, _ = strings.Cut(u.Path, "/api/v1/query")
	u.Path, u.RawPath = strings.TrimSuffix(strings.TrimRight(u.Path, "/"), "/api/v1"), ""
	u.User, u.Fragment = nil, ""
	s.address = u.Scheme + "://" + u.Host + u.EscapedPath()

	transport := api.DefaultRoundTripper.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost = parallelQueries
	if a.CAFile != "" {
		pem, err := os.ReadFile(a.CAFile)
		if err != nil {
			return nil, fmt.Errorf("--prometheus-ca-file: %w", err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("--prometheus-ca-file %s holds no PEM certificate", a.CAFile)
		}
	}
	s.Client, err = api.NewClient(api.Config{Address: u.String(), Client: &http.Client{Timeout: requestTimeout,
		Transport:     bounded{transport}, // a redirect would carry the headers to another address
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}})
	return s, err
}

// Close drops the idle connections.
func (s *Server) Close() { s.Client.(api.CloseIdler).CloseIdleConnections() }

var headerLine = regexp.MustCompile(`^\s*([\w-]+)\s*:\s*([^\x00-\x1f\x7f]+?)\s*$`)

func (s *Server) authenticate(a Access, inURL *url.Userinfo) error {
	for i, line := range a.Headers {
		m := headerLine.FindStringSubmatch(line)
		if m == nil {
			return fmt.Errorf(`--prometheus-header number %d must be "Name: value", such as "X-Scope-OrgID: team"`, i+1)
		}
		s.header.Add(m[1], m[2])
	}
	r := http.Request{Header: http.Header{}}
	basic := func(user, password string) {
		r.SetBasicAuth(user, password)
		s.header.Add("Authorization", r.Header.Get("Authorization"))
		s.secrets = append(s.secrets, password)
	}
	if inURL != nil {
		password, _ := inURL.Password()
		basic(inURL.Username(), password)
	}
	if (a.User == "") != (a.PasswordFile == "") {
		return errors.New("basic authentication needs both --prometheus-user and --prometheus-password-file")
	}
	if a.User != "" {
		password, err := readSecret("--prometheus-password-file", a.PasswordFile)
		if err != nil {
			return err
		}
		basic(a.User, password)
	}
	if a.TokenFile != "" {
		token, err := readSecret("--prometheus-token-file", a.TokenFile)
		if err != nil {
			return err
		}
		s.header.Add("Authorization", "Bearer "+strings.TrimPrefix(token, "Bearer "))
	}
	if len(s.header["Authorization"]) > 1 {
		return errors.New("several credentials for Prometheus are given: use one of --prometheus-token-file, " +
			"--prometheus-user, an Authorization header or a user in the address")
	}
	for _, values := range s.header {
		for _, value := range values {
			_, credentials, _ := strings.Cut(value, " ") // the first word can be a scheme, such as Bearer
			s.secrets = append(s.secrets, cmp.Or(credentials, value))
			for part := range strings.FieldsSeq(strings.ReplaceAll(value, ";", " ")) {
				if _, secret, ok := strings.Cut(part, "="); ok { // as in a cookie
					s.secrets = append(s.secrets, secret)
				}
			}
		}
	}
	return nil
}

func readSecret(flag, path string) (string, error) {
	text, err := textfile.Read(path)
	if errors.Is(err, os.ErrNotExist) { // the path may be the secret itself
		return "", fmt.Errorf("%s: no such file; the flag takes the path of a file that holds the secret", flag)
	} else if err != nil {
		return "", fmt.Errorf("%s: %w", flag, withoutPath(err))
	}
	if text = strings.TrimSpace(text); text == "" || strings.Contains(text, "\n") {
		return "", fmt.Errorf("%s %s must hold exactly one line", flag, path)
	}
	return text, nil
}

func withoutPath(err error) error {
	if e, ok := errors.AsType[*os.PathError](err); ok {
		return e.Err
	}
	return err
}

// Do sends a request, and repeats it with growing pauses while the failure is temporary. The error is a *failure
// unless ctx has ended.
func (s *Server) Do(ctx context.Context, r *http.Request) (*http.Response, []byte, error) {
	return s.do(ctx, r, false)
}

// do does not repeat a divisible request that may be too large.
func (s *Server) do(ctx context.Context, r *http.Request, divisible bool) (*http.Response, []byte, error) {
	for name, values := range s.header {
		r.Header[name] = values
	}
	if host := s.header.Get("Host"); host != "" {
		r.Host = host
	}
	pauses := backoff.NewExponentialBackOff(backoff.WithInitialInterval(s.firstRetry), backoff.WithMultiplier(2),
		backoff.WithMaxElapsedTime(0))
	for retries := 0; ; retries++ {
		if r.GetBody != nil {
			r.Body, _ = r.GetBody() // it is in memory
		}
		response, body, err := s.Client.Do(ctx, r)
		if ctx.Err() != nil {
			return nil, nil, ctx.Err()
		}
		f := s.explain(response, body, err)
		if f == nil {
			s.answered.Store(true)
			return response, body, nil
		}
		if !f.temporary || f.tooLarge && divisible || retries == maxRetries || pauses.GetElapsedTime() > maxRetryTime {
			return response, nil, f
		}
		if retries == 0 && s.Retrying != nil {
			s.Retrying(f)
		}
		select {
		case <-time.After(max(pauses.NextBackOff(), min(f.retryAfter, maxRetryAfter))):
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}

// bounded limits the size of answers.
type bounded struct{ *http.Transport }

func (b bounded) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := b.Transport.RoundTrip(r)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxAnswerBytes)
	}
	return response, err
}

// isJSONObject looks at the first byte only.
func isJSONObject(body []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) }
