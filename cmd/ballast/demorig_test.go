package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/topics"
)

// pipes is a listener without sockets, so that it works in a synctest bubble.
type pipes struct {
	conns  chan net.Conn
	open   context.Context
	cancel context.CancelFunc
}

var pipeAddress = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}

type localConn struct{ net.Conn }

func (localConn) RemoteAddr() net.Addr { return pipeAddress }

func newPipes() *pipes {
	open, cancel := context.WithCancel(context.Background())
	return &pipes{make(chan net.Conn), open, cancel}
}

func (p *pipes) Addr() net.Addr { return pipeAddress }

func (p *pipes) Close() error {
	p.cancel()
	return nil
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.open.Done():
		return nil, net.ErrClosed
	}
}

func (p *pipes) transport() *http.Transport {
	return &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		select {
		case p.conns <- localConn{server}:
			return client, nil
		case <-p.open.Done():
			return nil, net.ErrClosed
		}
	}}
}

// sharedLog outlives the commands that close it.
type sharedLog struct{ topics.Log }

func (sharedLog) Close() error { return nil }

// demoRig is the demo's cluster in a synctest bubble.
type demoRig struct {
	*testing.T
	cluster *simulate.Embedded
	admin   *pipes
}

func newDemoRig(t *testing.T, seed uint64) *demoRig {
	e, err := startDemoCluster(t.Context(), seed)
	if err != nil {
		t.Fatal(err)
	}
	r := &demoRig{t, e, newPipes()}
	end := connect.Background(context.Background(), (&demo{cluster: e}).drive,
		func(ctx context.Context) error { return serve(ctx, r.admin, wire.Handler(e)) })
	t.Cleanup(func() {
		if err := errors.Join(end(), e.Close()); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute) // until abandoned requests have ended
	})
	return r
}

func (r *demoRig) app(out io.Writer) *app {
	return &app{stdout: out, stderr: out, environ: []string{"BALLAST_SERVICE_URL=simulated://" + pipeAddress.String()},
		embedded: func(string) (http.RoundTripper, topics.Log) { return r.admin.transport(), sharedLog{r.cluster.Log()} }}
}

// command runs a command as from a second terminal, and returns all that it prints.
func (r *demoRig) command(args ...string) string {
	var out bytes.Buffer
	r.app(&out).execute(r.Context(), args)
	return out.String()
}

// truth returns the highest utilization, the longest wait and the moves so far, as the simulator knows them.
func (r *demoRig) truth() (peak float64, wait time.Duration, moves []simulate.Move) {
	if err := r.cluster.With(r.Context(), func(c *simulate.Cluster) {
		peak, wait, moves = c.Sample(simulate.Usage).Peak, c.Wait(), c.Moves()
	}); err != nil {
		r.Fatal(err)
	}
	return peak, wait, moves
}

// demoInstance is one Ballast on a demoRig, seen through its API.
type demoInstance struct {
	*demoRig
	client *http.Client
	stop   func()
}

// start runs an instance with some settings (key=value) until the test ends, and gives it time to balance.
func (r *demoRig) start(set ...string) *demoInstance {
	d := r.launch(set...)
	time.Sleep(30 * time.Second)
	return d
}

// launch is start without that time.
func (r *demoRig) launch(set ...string) *demoInstance {
	a, pages := r.app(io.Discard), newPipes()
	newRoot(a)
	a.instance = "ballast-" + time.Now().Format("150405")
	for _, s := range set {
		key, value, _ := strings.Cut(s, "=")
		a.named = append(a.named, settings.Entry{Key: key, Text: value, Where: "test"})
	}
	d := &demo{cluster: r.cluster, options: demoOptions{stay: true}, out: io.Discard, pages: door{Listener: pages}}
	end := connect.Background(r.Context(),
		func(ctx context.Context) error { return a.governDemo(ctx, d, pipeAddress.String()) })
	stop := sync.OnceFunc(func() {
		if err := end(); err != nil {
			r.Error(err)
		}
	})
	r.Cleanup(stop)
	return &demoInstance{r, &http.Client{Transport: pages.transport(), Timeout: time.Minute}, stop}
}

// request calls the API, with a token unless that is empty.
func (d *demoInstance) request(token, method, path, body string) (code int, answer []byte) {
	d.Helper()
	r, err := http.NewRequestWithContext(d.Context(), method, "http://localhost"+path, strings.NewReader(body))
	if err != nil {
		d.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := d.client.Do(r)
	if err != nil {
		d.Fatal(err)
	}
	defer response.Body.Close()
	if answer, err = io.ReadAll(response.Body); err != nil {
		d.Fatal(err)
	}
	return response.StatusCode, answer
}

func (d *demoInstance) get(token, path string, into any) {
	d.Helper()
	code, answer := d.request(token, http.MethodGet, "/api/v1/"+path, "")
	if err := json.Unmarshal(answer, into); err != nil || code != http.StatusOK {
		d.Fatalf("%s: status %d, %v: %s", path, code, err, answer)
	}
}

func (d *demoInstance) press(button string) {
	d.Helper()
	if code, answer := d.request("", http.MethodPost, "/api/v1/stage/"+url.PathEscape(button), ""); code != http.StatusOK {
		d.Fatalf("%s: status %d: %s", button, code, answer)
	}
}

var anyFigure = regexp.MustCompile(` \d[\w.%]*`)

// wording returns what a status shows at first sight, with N for each figure.
func wording(n *status.Now) string {
	return anyFigure.ReplaceAllString(n.Verdict+" "+n.Detail+" "+strings.Join(n.Also, " "), " N")
}

// watch returns the status in each second of a period, and logs its changes.
func (d *demoInstance) watch(period time.Duration) []status.Now {
	seen := make([]status.Now, period/time.Second)
	for i := range seen {
		time.Sleep(time.Second)
		n := &seen[i]
		d.get("", "now", n)
		if i == 0 || wording(n) != wording(&seen[i-1]) {
			peak, wait, moves := d.truth()
			d.Logf("%ds (peak %.2f, wait %.0fs, %d moves): %s | %s %v %v", i+1, peak, wait.Seconds(), len(moves), n.Verdict,
				n.Detail, n.Also, n.Findings)
		}
	}
	return seen
}
