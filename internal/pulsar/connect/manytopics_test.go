package connect_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
)

// crowded is a cluster of three brokers. The first has many topics in some namespaces, and the second has a namespace
// that uses transactions.
type crowded struct {
	*mockCluster
	large       []*mockNamespace
	list        []byte          // the first broker's topics
	transacting map[string]bool // topics
	snapshots   int             // written in each large namespace
	marks       bool            // the namespaces' topics can be listed
	hangs       bool            // the first broker's list and its topics' statistics

	lists, scrapes []time.Time // of the first broker
	questions      int
	unloads        []time.Time
	unloaded       []string
}

func newCrowded(topics, bundles int) *crowded {
	m := &crowded{mockCluster: newMock(3, bundles+2, bundles+2), marks: true, transacting: map[string]bool{}}
	m.latency, m.large = 2*time.Millisecond, m.namespaces[2:]
	m.namespaces[0].owner, m.namespaces[1].owner = 1, 2
	m.namespaces[0].rate, m.namespaces[1].rate = 40_000, 40_000
	m.transacting["persistent://"+m.namespaces[0].name+"/t"] = true
	all := object{}
	for _, ns := range m.large {
		ns.owner, ns.topics, ns.rate = 0, topics/bundles, 40_000/float64(bundles)
		listed := object{}
		for i := range ns.topics {
			rate := ns.rate / float64(ns.topics)
			listed[fmt.Sprintf("persistent://%s/t%04d", ns.name, i)] = object{"producerCount": 1, "msgRateIn": rate,
				"msgThroughputIn": 1000 * rate, "subscriptions": object{"s": object{}}}
		}
		all[ns.name] = object{wholeRange[1:]: object{"persistent": listed}}
	}
	m.list, _ = json.Marshal(all)
	coordinator := &mockNamespace{name: system, owner: 1}
	m.namespaces, m.byName[system] = append(m.namespaces, coordinator), coordinator
	m.around = func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		var hangs bool
		m.with(func() { hangs = m.hangs && r.URL.Host == m.brokers[0] })
		if hangs && (strings.HasSuffix(r.URL.Path, "broker-stats/topics") || r.URL.Query().Has("excludeConsumers")) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		}
		body := m.answer(r)
		if body == nil {
			return next.RoundTrip(r)
		}
		time.Sleep(m.latency)
		return &http.Response{StatusCode: http.StatusOK, Request: r, Body: io.NopCloser(bytes.NewReader(body))}, nil
	}
	return m
}

// answer returns nil for a request that the plain mock serves.
func (m *crowded) answer(r *http.Request) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	parts, first := strings.Split(strings.Trim(r.URL.Path, "/"), "/"), r.URL.Host == m.brokers[0]
	switch kind := path.Base(r.URL.Path); {
	case kind == "runtime":
		config := m.document(kind, 0).(object)
		config["transactionCoordinatorEnabled"] = "true"
		body, _ := json.Marshal(config)
		return body
	case kind == "topics" && parts[2] == "namespaces" && m.marks:
		return fmt.Appendf(nil, `["persistent://%s/%s/__transaction_buffer_snapshot"]`, parts[3], parts[4])
	case kind == "topics" && parts[2] == "namespaces":
		return []byte("forbidden")
	case kind == "topics" && first:
		m.lists = append(m.lists, time.Now())
		return m.list
	case kind == "metrics" && first:
		m.scrapes = append(m.scrapes, time.Now())
	case kind == "unload":
		m.unloads, m.unloaded = append(m.unloads, time.Now()), append(m.unloaded, parts[3]+"/"+parts[4])
	case kind == "lastMessageId":
		return fmt.Appendf(nil, `{"ledgerId":1,"entryId":%d}`, m.snapshots)
	case kind == "partitions":
		return []byte(`{"partitions":1}`)
	case kind == "bundle":
		return []byte(wholeRange[1:])
	case kind == "coordinatorStats":
		return []byte(`{"leastSigBits":7}`)
	case len(parts) > 6 && parts[2] == "transactions":
		m.questions++
		state := map[string]string{"transactionBufferStats": "NoSnapshot", "pendingAckStats": "None"}[parts[3]]
		if m.transacting["persistent://"+strings.Join(parts[4:7], "/")] {
			state = "Ready"
		}
		return fmt.Appendf(nil, `{"state":%q}`, state)
	}
	return nil
}

// overload raises the first broker's CPU from 36% to over 100%.
func (m *crowded) overload() {
	m.with(func() {
		for _, ns := range m.large {
			ns.rate *= 3
		}
		m.questions = 0
	})
}

func since(times []time.Time, from time.Time) int {
	return len(slices.DeleteFunc(slices.Clone(times), func(at time.Time) bool { return at.Before(from) }))
}

func TestReliefOfALargeBrokerStartsAtOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		bundles   int
		calm      time.Duration // before the overload
		listEvery time.Duration // at most, during the relief
	}{
		"checked ahead": {20, 5 * time.Minute, time.Hour},
		// Until a mark is as old as the statistics, it does not vouch for the topics that a list lacks.
		"overloaded from start": {64, 0, 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newCrowded(20_000, tc.bundles)
				if tc.calm == 0 {
					m.overload()
				}
				p := m.govern(t, "leader")
				if time.Sleep(tc.calm); tc.calm > 0 {
					m.overload()
				}
				for range 180 {
					if time.Sleep(time.Second); m.owned(0) <= tc.bundles*3/4 {
						break
					}
				}
				must(t, p.stop())
				planned := p.firstPlan
				if m.owned(0) > tc.bundles*3/4 {
					t.Fatalf("the broker still owns %d bundles", m.owned(0))
				}
				began, lists := m.unloads[0].Sub(planned), since(m.lists, planned)
				took := m.unloads[len(m.unloads)-1].Sub(planned)
				t.Logf("first unload %v after the plan, %d unloads within %v, %d lists, %d questions", began,
					len(m.unloads), took, lists, m.questions)
				if began > 5*time.Second || lists > max(1, int(took/tc.listEvery)) || since(m.scrapes, planned) > 0 {
					t.Errorf("want relief within 5s, fewer lists and no scrape; scraped at %v", m.scrapes)
				}
			})
		})
	}
}

// The quietest topic of each namespace is first used after its check, so that only a complete new check finds it.
func TestKeptAnswersDoNotHideNewTransactions(t *testing.T) {
	for _, marks := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			m := newCrowded(800, 8)
			p := m.govern(t, "leader")
			time.Sleep(5 * time.Minute)
			m.with(func() {
				if m.questions != 1600 {
					t.Errorf("%d questions ahead of need, want one for each topic and subscription", m.questions)
				}
				for _, ns := range m.large[2:] {
					m.transacting["persistent://"+ns.name+"/t0099"] = true
				}
				m.snapshots, m.marks = 1, marks
			})
			m.overload()
			time.Sleep(5 * time.Minute)
			must(t, p.stop())
			slices.Sort(m.unloaded)
			if want := []string{m.large[0].name, m.large[1].name}; !slices.Equal(m.unloaded, want) {
				t.Errorf("with readable marks = %v: unloaded %v, want %v", marks, m.unloaded, want)
			}
		})
	}
}

func TestTransactionsInLargeBundlesArePinnedAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCrowded(800, 8)
		used := m.large[3].name
		m.transacting["persistent://"+used+"/t0099"] = true
		p := m.govern(t, "leader")
		time.Sleep(time.Minute)
		var asked int
		m.with(func() { asked = m.questions })
		time.Sleep(40 * time.Minute)
		must(t, p.stop())
		if pinned := p.latest.Snapshot.Pinned; len(pinned) != 1 || pinned[used].IsZero() ||
			m.questions != asked {
			t.Errorf("pinned %v; %d questions were repeated", pinned, m.questions-asked)
		}
	})
}

// A fallback excludes only what is pinned by then. No transaction is open here, and no move is planned.
func TestATakeOverPinsSmallBundlesAhead(t *testing.T) {
	for _, takeOver := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := newCrowded(800, 8)
			p := m.govern(t, "leader", "ballastMode=govern", fmt.Sprint("ballastTakeOver=", takeOver))
			time.Sleep(time.Minute)
			must(t, p.stop())
			if _, pinned := p.latest.Snapshot.Pinned[m.namespaces[0].name]; pinned != takeOver {
				t.Errorf("take-over %v: pinned %v", takeOver, p.latest.Snapshot.Pinned)
			}
		})
	}
}

func TestAFailedCheckHidesNoOtherTransactionsFromATakeOver(t *testing.T) {
	for name, marks := range map[string]bool{"a broken topic": true, "also without marks": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newCrowded(16, 4)
				busiest, last, around := m.large[0], m.large[3], m.around
				busiest.rate++
				m.marks, m.transacting["persistent://"+last.name+"/t0003"] = marks, true
				var repaired atomic.Bool
				m.around = func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
					if repaired.Load() || !strings.HasSuffix(r.URL.Path, "transactionBufferStats/"+busiest.name+"/t0001") {
						return around(r, next)
					}
					body := io.NopCloser(strings.NewReader(`{"state":"Close"}`))
					return &http.Response{StatusCode: http.StatusOK, Request: r, Body: body}, nil
				}
				p := m.govern(t, "leader", "ballastMode=govern", "ballastTakeOver=true")
				pins := func() map[string]plan.Reason {
					p.mu.Lock()
					defer p.mu.Unlock()
					return p.latest.Snapshot.Pinned
				}
				if time.Sleep(time.Minute); pins()[last.name].IsZero() || !pins()[busiest.name].IsZero() {
					t.Errorf("pinned %v, want %s alone", pins(), last.name)
				}
				time.Sleep(5 * time.Minute)
				for range 120 { // a fallback can come at any time
					if time.Sleep(10 * time.Second); pins()[busiest.name].Code != "PINNED_NOT_CHECKED" {
						t.Fatalf("pinned %v, but not %s, whose check keeps failing", pins(), busiest.name)
					}
				}
				repaired.Store(true)
				if time.Sleep(12 * time.Minute); !pins()[busiest.name].IsZero() {
					t.Errorf("%s is still pinned", busiest.name)
				}
				must(t, p.stop())
			})
		})
	}
}

func TestReliefDoesNotWaitForAdvisoryRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCrowded(800, 8)
		m.hangs = true
		m.overload()
		p := m.govern(t, "leader", "ballastProtectTransactions=off")
		time.Sleep(2 * time.Minute)
		must(t, p.stop())
		if planned := p.firstPlan; len(m.unloads) == 0 || m.unloads[0].Sub(planned) > 5*time.Second {
			t.Errorf("planned at %v, unloaded at %v", planned, m.unloads)
		}
	})
}
