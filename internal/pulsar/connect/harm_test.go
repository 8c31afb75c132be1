package connect_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/status"
)

// scaleOut is a cluster whose fourth broker is empty. A topic's producer is connected if connects says so, given the
// topic's broker and the time since its unload.
type scaleOut struct {
	*mockCluster
	unloads []string // "namespace>broker index"
}

func newScaleOut(connects func(broker int, since time.Duration) bool) *scaleOut {
	m := &scaleOut{mockCluster: newMock(4, 36, 36)}
	for i, ns := range m.namespaces {
		ns.owner, ns.reportedBy = i%3, i%3
	}
	unloaded := map[string]time.Time{}
	m.around = func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		parts, gone := strings.Split(r.URL.Path, "/"), false
		m.with(func() {
			switch path.Base(r.URL.Path) {
			case "unload":
				name := parts[4] + "/" + parts[5]
				unloaded[name] = time.Now()
				to := slices.Index(m.brokers, r.URL.Query().Get("destinationBroker"))
				m.unloads = append(m.unloads, fmt.Sprint(name, ">", to))
			case "stats":
				name := parts[4] + "/" + parts[5]
				at, moved := unloaded[name]
				gone = moved && !connects(m.byName[name].owner, time.Since(at))
			}
		})
		if !gone {
			return next.RoundTrip(r)
		}
		w := httptest.NewRecorder()
		_ = json.NewEncoder(w).Encode(object{"publishers": []object{}})
		response := w.Result()
		response.Request = r
		return response, nil
	}
	return m
}

func (m *scaleOut) movesToNew() (n int) {
	m.with(func() {
		for _, unload := range m.unloads {
			if strings.HasSuffix(unload, ">3") {
				n++
			}
		}
	})
	return n
}

func (m *scaleOut) gateIsOpen(t *testing.T) bool {
	p, err := m.connect(t.Context())
	must(t, err)
	l, err := operate.On(p.conn).Live(t.Context())
	must(t, err)
	defer l.End()
	g, err := inspect.NewGatekeeper(l.Cluster, l.Views).Judge(t.Context(),
		func() (*cluster.Look, error) { return l.Look, nil }, inspect.Question{Want: 4, Full: true})
	must(t, err)
	return g.Open
}

func (m *scaleOut) verdict(t *testing.T) string {
	p, err := m.connect(t.Context())
	must(t, err)
	_, cy, err := operate.On(p.conn).Present(t.Context())
	must(t, err)
	return strings.Join(status.LoadOf(cy).Summary().Lines(true), " ")
}

func TestAnUnreachableBrokerReceivesOneCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closed := true
		m := newScaleOut(func(broker int, _ time.Duration) bool { return broker != 3 || !closed })
		first := m.govern(t, "first")
		time.Sleep(4 * time.Minute)
		must(t, first.stop())
		p := m.govern(t, "second")
		time.Sleep(10 * time.Second)
		p.command(t, engine.CommandDrain, m.brokers[0])
		time.Sleep(3 * time.Minute)
		if m.movesToNew() != 1 || m.owned(3) != 0 || m.owned(0) != 0 {
			t.Fatalf("unloads %v; the drained broker owns %d bundles", m.unloads, m.owned(0))
		}
		if verdict := m.verdict(t); m.gateIsOpen(t) || !strings.Contains(verdict, "clients cannot reach broker-03") {
			t.Errorf("the gate is open, or the verdict is %q", verdict)
		}
		p.command(t, engine.CommandUndrain, m.brokers[0])
		time.Sleep(20 * time.Minute)
		if m.movesToNew() != 2 {
			t.Fatalf("%d canaries within the second backoff", m.movesToNew())
		}
		m.with(func() { closed = false })
		p.command(t, engine.CommandResume, "")
		time.Sleep(3 * time.Minute)
		if m.owned(3) < 8 || !m.gateIsOpen(t) {
			t.Errorf("after the fix, it owns %d bundles, or the gate is closed", m.owned(3))
		}
	})
}

func TestSlowClientsDoNotStopAScaleOut(t *testing.T) {
	for _, delay := range []time.Duration{0, 15 * time.Second, 50 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			m := newScaleOut(func(_ int, since time.Duration) bool { return since >= delay })
			p := m.govern(t, "leader")
			time.Sleep(3*time.Minute + 30*delay)
			if m.owned(3) < 7 || strings.Contains(p.logged(), "cannot reach") {
				t.Errorf("with clients that take %v, the new broker owns %d bundles after %v", delay, m.owned(3), m.unloads)
			}
		})
	}
}
